#include "base/template/value.h"

#include <algorithm>

#include "base/codec/unicode.h"
#include "base/template/characters.h"
#include "base/types/check.h"
#include "base/types/format.h"

namespace shoal::gotemplate {
namespace {

void write_string(std::string& out, std::string_view text) {
  out += '"';
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  const auto plain = static_cast<size_t>(std::ranges::find_if_not(text, is_plain) - text.begin());
  out.append(text.substr(0, plain));
  text.remove_prefix(plain);
  while (!text.empty()) {
    const char c = text[0];
    size_t length = 1;
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (c == '\n') {
      out += "\\n";
    } else if (c == '\t') {
      out += "\\t";
    } else if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) {
      out += format("\\u{:04x}", static_cast<unsigned>(c));
    } else if ((length = utf8_length(text)) > 0) {
      const std::string_view character = text.substr(0, length);
      out += length == 2 ? escape_controls(character) : std::string(character);
    } else {
      out += "\\ufffd";
      length = 1;
    }
    text.remove_prefix(length);
  }
  out += '"';
}

void new_line(std::string& out, int indent, int depth) {
  if (indent < 0) return;
  out += '\n';
  out.append(static_cast<size_t>(indent) * static_cast<size_t>(depth), ' ');
}

}  // namespace

void Value::set(std::string key, Value value) {
  if (std::holds_alternative<std::monostate>(data_)) data_ = Object{};
  auto* object = std::get_if<Object>(&data_);
  SHOAL_CHECK(object != nullptr, "set() on a value that is not an object");
  object->emplace_back(std::move(key), std::move(value));
}

void Value::push(Value value) {
  if (std::holds_alternative<std::monostate>(data_)) data_ = Array{};
  auto* array = std::get_if<Array>(&data_);
  SHOAL_CHECK(array != nullptr, "push() on a value that is not an array");
  array->push_back(std::move(value));
}

const Value* Value::find(std::string_view key) const {
  const Object* object = as_object();
  if (object == nullptr) return nullptr;
  for (const auto& [name, value] : *object) {
    if (name == key) return &value;
  }
  return nullptr;
}

std::string Value::json(int indent) const {
  std::string out;
  write(out, indent, 0);
  return out;
}

std::string Value::text() const {
  if (const auto* text = std::get_if<std::string>(&data_)) return *text;
  return json();
}

void Value::write(std::string& out, int indent, int depth) const {
  if (const auto* boolean = std::get_if<bool>(&data_)) {
    out += *boolean ? "true" : "false";
  } else if (const auto* number = std::get_if<int64_t>(&data_)) {
    out += std::to_string(*number);
  } else if (const auto* unsigned_number = std::get_if<uint64_t>(&data_)) {
    out += std::to_string(*unsigned_number);
  } else if (const auto* real = std::get_if<double>(&data_)) {
    out += format("{:.15g}", *real);
  } else if (const auto* text = std::get_if<std::string>(&data_)) {
    write_string(out, *text);
  } else if (const auto* array = as_array()) {
    out += '[';
    for (size_t i = 0; i < array->size(); ++i) {
      if (i > 0) out += ',';
      new_line(out, indent, depth + 1);
      (*array)[i].write(out, indent, depth + 1);
    }
    if (!array->empty()) new_line(out, indent, depth);
    out += ']';
  } else if (const auto* object = as_object()) {
    out += '{';
    for (size_t i = 0; i < object->size(); ++i) {
      if (i > 0) out += ',';
      new_line(out, indent, depth + 1);
      write_string(out, (*object)[i].first);
      out += indent < 0 ? ":" : ": ";
      (*object)[i].second.write(out, indent, depth + 1);
    }
    if (!object->empty()) new_line(out, indent, depth);
    out += '}';
  } else {
    out += "null";
  }
}

}  // namespace shoal::gotemplate
