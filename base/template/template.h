// Go's text/template language with Docker's functions. It serves --format, the templates in a
// service's tasks, and templated secrets and configs. docs/reference/templates.md describes the
// language and where it differs from Go.
//
// Templates come from users and run inside the daemon, so their size, depth, work and output are
// bounded. Every failure is a kInvalidArgument that quotes the offending action. A parsed template
// is immutable, and threads may share it. Pure.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/template/value.h"
#include "base/types/result.h"

namespace shoal::gotemplate {

// Linux allows no longer command-line argument or environment variable. In Dialect::kFile, the
// text between the actions does not count.
inline constexpr size_t kMaxSourceBytes = size_t{128} * 1024;
// For blocks and parentheses together. The parser and the evaluator recurse this deep.
inline constexpr size_t kMaxDepth = 64;

enum class Dialect {
  // --format: \t and \n in the text mean a tab and a newline, and a plain field prints a list or
  // an object as JSON. Docker's .ID and .Label are available.
  kFormat,
  // A task's template: `join` also takes swarmkit's arguments, a separator followed by strings.
  kTask,
  // A secret or config: as kTask, with the functions `env`, `secret` and `config`.
  kFile,
  // As kTask, with the method `.ExtraAttributes nil`. A missing key of a map is "<no value>".
  kLogTag,
};

// The work that executions may still do. Several executions can share one budget.
struct Budget {
  size_t steps = 1'000'000;         // well under a second of CPU time
  size_t bytes = size_t{64} << 20;  // of output, and of the arguments and results of functions
};

enum class Controls {
  kKeep,
  // Control characters from the data are printed as escape sequences. Those in the template's own
  // text and string constants stay as they are.
  kEscape,
};

// Returns the result of `env`, `secret` or `config`, which is `function`, for the argument `name`.
using Lookup =
    std::function<Result<std::string>(std::string_view function, const std::string& name)>;

struct Tree;

class Template {
 public:
  static Result<Template> parse(std::string_view source, Dialect dialect);

  // Dialect::kFile needs `lookup`.
  Result<std::string> execute(const Value& data, Budget& budget,
                              Controls controls = Controls::kKeep, const Lookup& lookup = {}) const;

  // Returns the template's text with each action replaced by the field that it shows. Table
  // headings are made from it: "{{.ID}}\t{{upper .Name}}" gives ".ID\t.Name".
  std::string outline() const;

 private:
  explicit Template(std::shared_ptr<const Tree> tree) : tree_(std::move(tree)) {}

  std::shared_ptr<const Tree> tree_;
};

}  // namespace shoal::gotemplate
