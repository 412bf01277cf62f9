// The syntax tree of a template, and its parser. Private to this folder.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/template/functions.h"
#include "base/template/template.h"

namespace shoal::gotemplate {

struct Pipeline;

// An operand, with the fields that are selected from it: `$x.A.B`, `(index . 0).Name`.
struct Term {
  enum class Kind { kDot, kConstant, kVariable, kFunction, kPipeline };

  Kind kind = Kind::kDot;
  Value constant;
  size_t variable = 0;
  const Function* function = nullptr;
  std::vector<Pipeline> inner;  // one element, for kPipeline
  std::vector<std::string> fields;
};

// A function or a value, followed by its arguments. It is never empty.
using Command = std::vector<Term>;

struct Pipeline {
  std::vector<size_t> variables;  // that receive the result; a range may have two
  std::vector<Command> commands;
};

struct Node {
  enum class Kind { kText, kAction, kIf, kWith, kRange, kBreak, kContinue };

  Kind kind = Kind::kText;
  std::string text;  // the text to print, or the action's source including its delimiters
  Pipeline pipeline;
  std::vector<Node> body;
  std::vector<Node> otherwise;
  // The action is `{{.A.B}}` or `{{json .A.B}}`, outside of any block.
  bool plain = false;
  // A plain action may name keys that Go's syntax forbids, as in {{.Labels.my-key}}. If there is no
  // such key, this syntax error is reported.
  std::optional<Error> syntax_error;
};

struct Tree {
  Dialect dialect = Dialect::kFormat;
  std::vector<Node> nodes;
  size_t variables = 1;  // each declaration has its own number; $ is 0
};

Result<Tree> parse_tree(std::string_view source, Dialect dialect);

// Names the action in which `error` happened.
Error action_error(std::string_view action, const Error& error);

}  // namespace shoal::gotemplate
