// The functions that a template can call: Go's builtins and Docker's additions. Private to this
// folder.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "base/template/template.h"

namespace shoal::gotemplate {

struct Call {
  std::span<const Value* const> arguments;
  Dialect dialect;
  // A function may stop early once its result exceeds this size. The caller then fails.
  size_t max_bytes;
};

struct Function {
  enum class Kind {
    kOrdinary,
    kFormats,  // it combines its arguments into text, so their control characters are escaped first
    // The evaluator implements the next three, because they return a part of an argument.
    kAnd,
    kOr,
    kIndex,
    kLookup,  // The caller of the template implements it. Only Dialect::kFile has such functions.
  };

  std::string_view name;
  size_t min_arguments;
  size_t max_arguments;
  Kind kind;
  Result<Value> (*call)(const Call&);
};

// Takes a row's labels and a key. The labels are an object, or a string such as "a=1,b=2".
extern const Function kLabelMethod;

// Returns nullptr for an unknown name.
const Function* find_function(std::string_view name);
Status check_argument_count(const Function& function, size_t count);

// False, zero, null and empty values are false.
bool is_true(const Value& value);

// Returns nothing unless `value` is an integer that fits.
std::optional<int64_t> integer_of(const Value& value);

// Returns "string", "list" and so on, for an error message.
std::string type_name(const Value& value);

}  // namespace shoal::gotemplate
