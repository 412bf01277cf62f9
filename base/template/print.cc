#include "base/template/print.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <optional>
#include <utility>

#include "base/codec/unicode.h"
#include "base/template/characters.h"
#include "base/template/functions.h"
#include "base/types/strings.h"

namespace shoal::gotemplate {
namespace {

// Wider than any terminal. It also bounds the buffer for a floating-point number.
constexpr size_t kMaxWidth = 1000;

struct Verb {
  char letter = 'v';
  std::string_view flags;
  size_t width = 0;
  std::optional<size_t> precision;

  bool has(char flag) const { return flags.find(flag) != std::string_view::npos; }
  bool is(std::string_view letters) const { return letters.find(letter) != std::string_view::npos; }
};

// `prefix` is a number's sign and base. Padding with zeros goes between the prefix and the body.
std::string padded(const Verb& verb, const std::string& prefix, const std::string& body) {
  if (verb.width == 0) return prefix + body;
  const size_t fill = verb.width - std::min(verb.width, prefix.size() + count_characters(body));
  if (verb.has('-')) return prefix + body + std::string(fill, ' ');
  if (verb.has('0')) return prefix + std::string(fill, '0') + body;
  return std::string(fill, ' ') + prefix + body;
}

std::string sign_of(const Verb& verb, bool negative) {
  if (negative) return "-";
  if (verb.has('+') && verb.letter != 'v') return "+";
  return verb.has(' ') ? " " : "";
}

std::string in_case_of(const Verb& verb, const std::string& text) {
  return verb.is("XEG") ? to_uppercase(text) : text;
}

std::string digits_of(uint64_t number, int base, size_t at_least) {
  std::array<char, 64> buffer{};
  char* end = std::to_chars(buffer.data(), buffer.data() + buffer.size(), number, base).ptr;
  const std::string digits(buffer.data(), end);
  return std::string(at_least - std::min(at_least, digits.size()), '0') + digits;
}

std::string go_quote(std::string_view text, char quote) {
  std::string out;
  for (const char c : text) {
    if (c == quote || c == '\\') out += '\\';
    out += c;
  }
  return quote + escape_controls(out) + quote;
}

std::optional<std::string> format_integer(const Verb& verb, bool negative, uint64_t magnitude) {
  if (verb.is("cq")) {
    const std::string character = encode_utf8(negative ? UINT64_MAX : magnitude);
    return padded(verb, "", verb.letter == 'c' ? character : go_quote(character, '\''));
  }
  if (!verb.is("vdxXob")) return std::nullopt;
  int base = 10;
  std::string prefix;
  if (verb.is("xXb")) {
    base = verb.letter == 'b' ? 2 : 16;
    prefix = {'0', verb.letter};
  } else if (verb.letter == 'o') {
    base = 8;
    prefix = "0";
  }
  return padded(verb, sign_of(verb, negative) + (verb.has('#') ? prefix : ""),
                in_case_of(verb, digits_of(magnitude, base, verb.precision.value_or(0))));
}

std::optional<std::string> format_real(const Verb& verb, double number) {
  if (!verb.is("vfFeEgG")) return std::nullopt;
  std::array<char, 2 * kMaxWidth> buffer{};
  char* const first = buffer.data();
  char* const last = first + buffer.size();
  const double size = std::fabs(number);
  auto format = std::chars_format::general;
  if (verb.is("fF")) format = std::chars_format::fixed;
  if (verb.is("eE")) format = std::chars_format::scientific;
  char* end = nullptr;
  if (verb.precision || format != std::chars_format::general) {
    const auto precision = static_cast<int>(verb.precision.value_or(6));
    end = std::to_chars(first, last, size, format, precision).ptr;
  } else {
    // Go's shortest form uses an exponent outside of this range.
    const bool exponent = size != 0 && (size < 1e-4 || size >= 1e6);
    format = exponent ? std::chars_format::scientific : std::chars_format::fixed;
    end = std::to_chars(first, last, size, format).ptr;
  }
  return padded(verb, sign_of(verb, std::signbit(number)), in_case_of(verb, {first, end}));
}

std::optional<std::string> format_string(const Verb& verb, std::string_view text) {
  if (verb.precision) text = first_characters(text, *verb.precision);
  if (verb.is("vs")) return padded(verb, "", std::string(text));
  if (verb.letter == 'q') return padded(verb, "", go_quote(text, '"'));
  if (!verb.is("xX")) return std::nullopt;
  std::string digits;
  for (const char c : text) digits += digits_of(static_cast<unsigned char>(c), 16, 2);
  return padded(verb, "", in_case_of(verb, digits));
}

// Returns nothing if the verb does not fit the value.
std::optional<std::string> format_scalar(const Verb& verb, const Value& value) {
  if (const auto* text = value.as<std::string>()) return format_string(verb, *text);
  if (const auto* number = value.as<uint64_t>()) return format_integer(verb, false, *number);
  if (const auto* number = value.as<int64_t>()) {
    const auto bits = static_cast<uint64_t>(*number);
    return format_integer(verb, *number < 0, *number < 0 ? 0 - bits : bits);
  }
  if (const auto* number = value.as<double>()) return format_real(verb, *number);
  if (const auto* boolean = value.as<bool>()) {
    if (verb.is("vt")) return padded(verb, "", *boolean ? "true" : "false");
  } else if (verb.letter == 'v') {
    return padded(verb, "", "<nil>");
  }
  return std::nullopt;
}

std::string with_type(const Value& value) {
  return value.is_null() ? "<nil>" : type_name(value) + "=" + go_print(value);
}

// The verb applies to each element of a list, and to each key and value of an object.
void format_value(const Verb& verb, const Value& value, size_t max_bytes, std::string& out) {
  if (out.size() > max_bytes) return;
  const char* separator = "";
  if (const auto* array = value.as_array()) {
    out += '[';
    for (const Value& item : *array) {
      out += std::exchange(separator, " ");
      format_value(verb, item, max_bytes, out);
    }
    out += ']';
  } else if (const auto* object = value.as_object()) {
    out += "map[";
    for (const auto* member : sorted_members(*object)) {
      out += std::exchange(separator, " ");
      format_value(verb, member->first, max_bytes, out);
      out += ':';
      format_value(verb, member->second, max_bytes, out);
    }
    out += ']';
  } else if (const std::optional<std::string> text = format_scalar(verb, value)) {
    out += *text;
  } else {
    out += std::string("%!") + verb.letter + "(" + with_type(value) + ")";
  }
}

Result<size_t> take_width(std::string_view& format) {
  size_t number = 0;
  for (; !format.empty() && format[0] >= '0' && format[0] <= '9'; format.remove_prefix(1)) {
    number = number * 10 + static_cast<size_t>(format[0] - '0');
    if (number > kMaxWidth) {
      return invalid_argument("a width or precision is above " + std::to_string(kMaxWidth));
    }
  }
  return number;
}

// Removes the verb from `format`, which starts after the percent sign.
Result<Verb> take_verb(std::string_view& format) {
  Verb verb;
  constexpr size_t kMaxFlags = 8;
  verb.flags = format.substr(0, std::min(format.find_first_not_of("+-# 0"), kMaxFlags));
  format.remove_prefix(verb.flags.size());
  verb.width = SHOAL_TRY(take_width(format));
  if (format.starts_with('.')) {
    format.remove_prefix(1);
    verb.precision = SHOAL_TRY(take_width(format));
  }
  verb.letter = format.empty() ? ' ' : format[0];
  if (!verb.is("%vtdxXobcqsfFeEgG")) {
    return invalid_argument("the verb " + excerpt("%" + std::string(format.substr(0, 1))) +
                            " is not supported");
  }
  format.remove_prefix(1);
  return verb;
}

}  // namespace

std::vector<const Value::Object::value_type*> sorted_members(const Value::Object& object) {
  std::vector<const Value::Object::value_type*> members;
  members.reserve(object.size());
  for (const auto& member : object) members.push_back(&member);
  std::ranges::sort(members, [](const auto* a, const auto* b) { return a->first < b->first; });
  return members;
}

std::string go_print(const Value& value) {
  std::string out;
  format_value(Verb(), value, SIZE_MAX, out);
  return out;
}

Result<std::string> go_printf(std::string_view format, std::span<const Value* const> arguments,
                              size_t max_bytes) {
  std::string out;
  size_t used = 0;
  while (true) {
    const size_t percent = format.find('%');
    out += format.substr(0, percent);
    if (percent == std::string_view::npos) break;
    format.remove_prefix(percent + 1);
    const Verb verb = SHOAL_TRY(take_verb(format));
    if (verb.letter == '%') {
      out += '%';
    } else if (used == arguments.size()) {
      out += std::string("%!") + verb.letter + "(MISSING)";
    } else {
      format_value(verb, *arguments[used++], max_bytes, out);
    }
  }
  if (used == arguments.size()) return out;
  const char* separator = "%!(EXTRA ";
  for (const Value* extra : arguments.subspan(used)) {
    out += std::exchange(separator, ", ") + with_type(*extra);
  }
  return out + ")";
}

}  // namespace shoal::gotemplate
