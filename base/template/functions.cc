#include "base/template/functions.h"

#include <algorithm>
#include <compare>
#include <span>
#include <string>
#include <utility>

#include "base/template/characters.h"
#include "base/template/print.h"
#include "base/types/strings.h"

namespace shoal::gotemplate {
namespace {

constexpr size_t kAnyNumber = SIZE_MAX;

Error wrong_type(const Call& call, size_t index, const std::string& expected) {
  return invalid_argument("argument " + std::to_string(index + 1) + " has type " +
                          type_name(*call.arguments[index]) + ", expected " + expected);
}

Result<std::string_view> string_argument(const Call& call, size_t index) {
  if (const auto* text = call.arguments[index]->as<std::string>()) return std::string_view(*text);
  return wrong_type(call, index, "string");
}

Result<size_t> size_argument(const Call& call, size_t index) {
  const std::optional<int64_t> number = integer_of(*call.arguments[index]);
  if (!number) return wrong_type(call, index, "integer");
  if (*number >= 0) return static_cast<size_t>(*number);
  return invalid_argument("argument " + std::to_string(index + 1) + " must not be negative");
}

std::optional<size_t> length_of(const Value& value) {
  if (const auto* text = value.as<std::string>()) return text->size();
  if (const auto* array = value.as_array()) return array->size();
  if (const auto* object = value.as_object()) return object->size();
  return std::nullopt;
}

// A long double holds every 64-bit integer exactly on amd64 and arm64.
std::optional<long double> number_of(const Value& value) {
  if (const auto* number = value.as<int64_t>()) return static_cast<long double>(*number);
  if (const auto* number = value.as<uint64_t>()) return static_cast<long double>(*number);
  if (const auto* number = value.as<double>()) return *number;
  return std::nullopt;
}

Result<std::partial_ordering> compare_values(const Value& a, const Value& b) {
  if (const auto x = number_of(a), y = number_of(b); x && y) return *x <=> *y;
  if (const auto *x = a.as<std::string>(), *y = b.as<std::string>(); x != nullptr && y != nullptr) {
    return std::partial_ordering(*x <=> *y);
  }
  return invalid_argument("cannot compare " + type_name(a) + " with " + type_name(b));
}

Result<bool> equal_values(const Value& a, const Value& b) {
  if (a.is_null() || b.is_null()) return a.is_null() == b.is_null();
  if (const auto *x = a.as<bool>(), *y = b.as<bool>(); x != nullptr && y != nullptr) {
    return *x == *y;
  }
  return std::is_eq(SHOAL_TRY(compare_values(a, b)));
}

Result<Value> call_eq(const Call& call) {
  for (const Value* other : call.arguments.subspan(1)) {
    if (SHOAL_TRY(equal_values(*call.arguments[0], *other))) return Value(true);
  }
  return Value(false);
}

Result<Value> call_ne(const Call& call) {
  return Value(!SHOAL_TRY(equal_values(*call.arguments[0], *call.arguments[1])));
}

template <bool kIfLess, bool kIfEqual>
Result<Value> call_order(const Call& call) {
  const auto order = SHOAL_TRY(compare_values(*call.arguments[0], *call.arguments[1]));
  return Value(std::is_eq(order) ? kIfEqual : std::is_lt(order) == kIfLess);
}

Result<Value> call_not(const Call& call) { return Value(!is_true(*call.arguments[0])); }

Result<Value> call_len(const Call& call) {
  // Docker's nil lists and maps are null here.
  if (call.arguments[0]->is_null()) return Value(0);
  if (const auto length = length_of(*call.arguments[0])) {
    return Value(static_cast<int64_t>(*length));
  }
  return wrong_type(call, 0, "string, list or map");
}

Result<Value> call_slice(const Call& call) {
  const auto* text = call.arguments[0]->as<std::string>();
  const auto* array = call.arguments[0]->as_array();
  if (text == nullptr && array == nullptr) return wrong_type(call, 0, "string or list");
  const size_t size = text != nullptr ? text->size() : array->size();
  size_t from = 0;
  size_t to = size;
  if (call.arguments.size() > 1) from = SHOAL_TRY(size_argument(call, 1));
  if (call.arguments.size() > 2) to = SHOAL_TRY(size_argument(call, 2));
  if (from > to || to > size) {
    return invalid_argument("the range " + std::to_string(from) + ":" + std::to_string(to) +
                            " is invalid for length " + std::to_string(size));
  }
  if (text != nullptr) return Value(text->substr(from, to - from));
  const auto part = std::span(*array).subspan(from, to - from);
  return Value(Value::Array(part.begin(), part.end()));
}

template <bool kLine>
Result<Value> call_print(const Call& call) {
  std::string out;
  const Value* previous = nullptr;
  for (const Value* value : call.arguments) {
    // print puts a space only between two operands that are not strings.
    const bool space =
        previous != nullptr &&
        (kLine || (previous->as<std::string>() == nullptr && value->as<std::string>() == nullptr));
    if (space) out += ' ';
    out += go_print(*value);
    previous = value;
  }
  if (kLine) out += '\n';
  return Value(std::move(out));
}

Result<Value> call_printf(const Call& call) {
  const std::string_view format = SHOAL_TRY(string_argument(call, 0));
  return Value(SHOAL_TRY(go_printf(format, call.arguments.subspan(1), call.max_bytes)));
}

Result<Value> call_json(const Call& call) { return Value(call.arguments[0]->json()); }

Result<Value> call_join(const Call& call) {
  std::vector<const Value*> parts;
  const bool swarmkit =
      call.dialect != Dialect::kFormat && call.arguments[0]->as<std::string>() != nullptr;
  if (swarmkit) {
    parts.assign(call.arguments.begin() + 1, call.arguments.end());
  } else if (call.arguments.size() != 2) {
    return invalid_argument("expected a list and a separator");
  } else if (const auto* array = call.arguments[0]->as_array()) {
    for (const Value& item : *array) parts.push_back(&item);
  } else if (!call.arguments[0]->is_null()) {
    return wrong_type(call, 0, "list");
  }
  const std::string_view separator = SHOAL_TRY(string_argument(call, swarmkit ? 0 : 1));
  std::string out;
  for (size_t i = 0; i < parts.size() && out.size() <= call.max_bytes; ++i) {
    if (i > 0) out += separator;
    out += go_print(*parts[i]);
  }
  return Value(std::move(out));
}

Result<Value> call_split(const Call& call) {
  std::string_view text = SHOAL_TRY(string_argument(call, 0));
  const std::string_view separator = SHOAL_TRY(string_argument(call, 1));
  // The search takes text.size() * separator.size() steps in the worst case.
  constexpr size_t kMaxSeparator = 256;
  if (separator.size() > kMaxSeparator) {
    return invalid_argument("the separator is longer than " + std::to_string(kMaxSeparator) +
                            " bytes");
  }
  Value::Array parts;
  while (!(separator.empty() && text.empty()) && parts.size() * sizeof(Value) <= call.max_bytes) {
    const size_t end = separator.empty() ? first_characters(text, 1).size() : text.find(separator);
    parts.emplace_back(std::string(text.substr(0, end)));
    if (end == std::string_view::npos) break;
    text.remove_prefix(end + separator.size());
  }
  return Value(std::move(parts));
}

template <std::string (*kConvert)(std::string_view)>
Result<Value> call_case(const Call& call) {
  return Value(kConvert(SHOAL_TRY(string_argument(call, 0))));
}

Result<Value> call_title(const Call& call) {
  std::string text(SHOAL_TRY(string_argument(call, 0)));
  bool in_word = false;
  for (char& c : text) {
    if (!in_word) c = to_uppercase(c);
    in_word = to_uppercase(c) != to_lowercase(c) || (c >= '0' && c <= '9') || c == '_' ||
              static_cast<unsigned char>(c) >= 0x80;
  }
  return Value(std::move(text));
}

Result<Value> call_pad(const Call& call) {
  const std::string_view text = SHOAL_TRY(string_argument(call, 0));
  const size_t before = std::min(SHOAL_TRY(size_argument(call, 1)), call.max_bytes);
  const size_t after = std::min(SHOAL_TRY(size_argument(call, 2)), call.max_bytes);
  if (text.empty()) return Value("");
  return Value(std::string(before, ' ').append(text).append(after, ' '));
}

Result<Value> call_truncate(const Call& call) {
  const std::string_view text = SHOAL_TRY(string_argument(call, 0));
  const size_t length = SHOAL_TRY(size_argument(call, 1));
  return Value(std::string(text.substr(0, length)));
}

Result<Value> call_label(const Call& call) {
  const std::string key(SHOAL_TRY(string_argument(call, 1)));
  if (const Value* value = call.arguments[0]->find(key)) return *value;
  const auto* text = call.arguments[0]->as<std::string>();
  if (text == nullptr) return Value("");
  const std::string labels = "," + *text + ",";
  const size_t found = labels.find("," + key + "=");
  if (found == std::string::npos) return Value("");
  const size_t start = found + key.size() + 2;
  return Value(labels.substr(start, labels.find(',', start) - start));
}

using enum Function::Kind;

constexpr Function kFunctions[] = {
    {"and", 1, kAnyNumber, kAnd, nullptr},
    {"or", 1, kAnyNumber, kOr, nullptr},
    {"index", 1, kAnyNumber, kIndex, nullptr},
    {"not", 1, 1, kOrdinary, call_not},
    {"eq", 2, kAnyNumber, kOrdinary, call_eq},
    {"ne", 2, 2, kOrdinary, call_ne},
    {"lt", 2, 2, kOrdinary, call_order<true, false>},
    {"le", 2, 2, kOrdinary, call_order<true, true>},
    {"gt", 2, 2, kOrdinary, call_order<false, false>},
    {"ge", 2, 2, kOrdinary, call_order<false, true>},
    {"len", 1, 1, kOrdinary, call_len},
    {"slice", 1, 3, kOrdinary, call_slice},
    {"print", 0, kAnyNumber, kFormats, call_print<false>},
    {"println", 0, kAnyNumber, kFormats, call_print<true>},
    {"printf", 1, kAnyNumber, kFormats, call_printf},
    {"json", 1, 1, kOrdinary, call_json},
    {"join", 1, kAnyNumber, kFormats, call_join},
    {"split", 2, 2, kOrdinary, call_split},
    {"lower", 1, 1, kOrdinary, call_case<to_lowercase>},
    {"upper", 1, 1, kOrdinary, call_case<to_uppercase>},
    {"title", 1, 1, kOrdinary, call_title},
    {"pad", 3, 3, kOrdinary, call_pad},
    {"truncate", 2, 2, kOrdinary, call_truncate},
    {"env", 1, 1, kLookup, nullptr},
    {"secret", 1, 1, kLookup, nullptr},
    {"config", 1, 1, kLookup, nullptr},
};

}  // namespace

const Function kLabelMethod = {"Label", 2, 2, Function::Kind::kOrdinary, call_label};

const Function* find_function(std::string_view name) {
  const auto* found = std::ranges::find(kFunctions, name, &Function::name);
  return found == std::end(kFunctions) ? nullptr : found;
}

Status check_argument_count(const Function& function, size_t count) {
  if (count >= function.min_arguments && count <= function.max_arguments) return ok_status();
  const bool too_few = count < function.min_arguments;
  std::string expected = std::to_string(too_few ? function.min_arguments : function.max_arguments);
  if (function.min_arguments != function.max_arguments) {
    expected = (too_few ? "at least " : "at most ") + expected;
  }
  return invalid_argument("wrong number of arguments for " + std::string(function.name) +
                          ": expected " + expected + ", got " + std::to_string(count));
}

bool is_true(const Value& value) {
  if (const auto* boolean = value.as<bool>()) return *boolean;
  if (const auto number = number_of(value)) return *number != 0;
  return length_of(value).value_or(0) != 0;
}

std::optional<int64_t> integer_of(const Value& value) {
  if (const auto* number = value.as<int64_t>()) return *number;
  const auto* number = value.as<uint64_t>();
  if (number == nullptr || !std::in_range<int64_t>(*number)) return std::nullopt;
  return static_cast<int64_t>(*number);
}

std::string type_name(const Value& value) {
  if (value.is_null()) return "nil";
  if (value.as<bool>() != nullptr) return "bool";
  if (value.as<double>() != nullptr) return "float64";
  if (value.as<std::string>() != nullptr) return "string";
  if (value.as_array() != nullptr) return "list";
  return value.as_object() != nullptr ? "map" : "int";
}

}  // namespace shoal::gotemplate
