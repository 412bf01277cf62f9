// Splits one action of a template, the text between {{ and }}, into tokens. Private to this folder.
#pragma once

#include <string_view>
#include <vector>

#include "base/template/value.h"
#include "base/types/result.h"

namespace shoal::gotemplate {

inline constexpr std::string_view kSpaces = " \t\r\n";

struct Token {
  enum class Kind {
    kEnd,
    kConstant,
    kDot,
    kField,     // ".Name"
    kVariable,  // "$" or "$name"
    kWord,      // a keyword or a function
    kSymbol,    // | ( ) , = :=
  };

  Kind kind = Kind::kEnd;
  std::string_view text;
  Value constant;
  bool after_space = false;
};

struct LexedAction {
  std::vector<Token> tokens;  // the last one is kEnd
  size_t length = 0;          // including both delimiters
  bool is_comment = false;
  bool trims_after = false;  // it ends with " -}}"
};

// Returns true if `source` starts with "{{- ".
bool trims_before(std::string_view source);

// `source` starts with "{{", and may continue after the action.
Result<LexedAction> lex_action(std::string_view source);

}  // namespace shoal::gotemplate
