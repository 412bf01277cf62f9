#include "model/settings/json_input.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <unordered_set>

#include "base/codec/json.h"
#include "base/codec/text.h"

namespace shoal {
namespace {

using Json = boost::json::value;

// A value takes two bytes of text but far more memory, so the size of a body is not bound enough.
constexpr size_t kMaxJsonValues = 100'000;
constexpr size_t kBytesPerJsonValue = 128;

const Json* non_null(const void* value) {
  const auto* json = static_cast<const Json*>(value);
  return json == nullptr || json->is_null() ? nullptr : json;
}

// Never counts too few: every value but the outermost follows one of three characters.
size_t count_json_values(std::string_view text) {
  size_t count = 1;
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') in_string = !in_string;
    if (in_string && c == '\\') ++i;
    if (!in_string && (c == ',' || c == '[' || c == '{')) ++count;
  }
  return count;
}

std::string expected_but_got(const char* expected, const Json& found) {
  const char* const kind = found.is_object()   ? "an object"
                           : found.is_array()  ? "an array"
                           : found.is_string() ? "a string"
                           : found.is_bool()   ? "a boolean"
                                               : "a number";
  return std::string("expected ") + expected + ", but got " + kind;
}

bool is_nonzero(const Json& json) {
  if (const auto* object = json.if_object()) {
    return std::ranges::any_of(*object,
                               [](const auto& member) { return is_nonzero(member.value()); });
  }
  if (const auto* array = json.if_array()) return !array->empty();
  if (const auto* text = json.if_string()) return !text->empty();
  if (const auto* flag = json.if_bool()) return *flag;
  return json.is_number() && json.to_number<double>() != 0;
}

gotemplate::Value copy_json(const Json& json) {
  if (const auto* object = json.if_object()) {
    gotemplate::Value::Object members;
    for (const auto& member : *object) {
      members.emplace_back(std::string(member.key()), copy_json(member.value()));
    }
    return members;
  }
  if (const auto* array = json.if_array()) {
    gotemplate::Value::Array items;
    for (const Json& item : *array) items.push_back(copy_json(item));
    return items;
  }
  if (const auto* text = json.if_string()) return std::string(text->data(), text->size());
  if (const auto* flag = json.if_bool()) return *flag;
  if (const auto* number = json.if_int64()) return *number;
  if (const auto* number = json.if_uint64()) return *number;
  if (const auto* number = json.if_double()) return *number;
  return {};
}

std::string member_path(const std::string& parent, std::string_view key) {
  return parent.empty() ? excerpt(key) : parent + "." + excerpt(key);
}

std::string item_path(const std::string& parent, size_t index) {
  return parent + "[" + std::to_string(index) + "]";
}

template <typename Integer>
Integer read_integer(const JsonInput& input, const Json* json) {
  if (json == nullptr) return 0;
  if (!json->is_number()) {
    input.reject(expected_but_got("a number", *json));
    return 0;
  }
  if (const auto* number = json->if_int64(); number != nullptr && std::in_range<Integer>(*number)) {
    return static_cast<Integer>(*number);
  }
  if (const auto* number = json->if_uint64();
      number != nullptr && std::in_range<Integer>(*number)) {
    return static_cast<Integer>(*number);
  }
  // Some languages write whole numbers as 1e9 or 2.0. A double is exact up to 2^53.
  const auto* real = json->if_double();
  if (real != nullptr && std::abs(*real) <= 0x1p53 && std::trunc(*real) == *real &&
      std::in_range<Integer>(static_cast<int64_t>(*real))) {
    return static_cast<Integer>(*real);
  }
  input.reject("expected an integer from " + std::to_string(std::numeric_limits<Integer>::min()) +
               " to " + std::to_string(std::numeric_limits<Integer>::max()));
  return 0;
}

}  // namespace

struct JsonInput::Document {
  void find_unread(const Json& json, const std::string& path, std::vector<std::string>& out) const {
    if (copied.contains(&json)) return;
    if (const auto* array = json.if_array()) {
      for (size_t i = 0; i < array->size(); ++i) {
        if ((*array)[i].is_structured()) find_unread((*array)[i], item_path(path, i), out);
      }
    } else if (const auto* object = json.if_object()) {
      for (const auto& member : *object) {
        if (read.contains(&member.value())) {
          find_unread(member.value(), member_path(path, member.key()), out);
        } else if (is_nonzero(member.value())) {
          out.push_back(member_path(path, member.key()));
        }
      }
    }
  }

  Json root;
  std::unordered_set<const Json*> read;
  std::unordered_set<const Json*> copied;  // read with everything inside
  Status status;
};

JsonInput::JsonInput(std::shared_ptr<Document> document, const void* value, std::string path)
    : document_(std::move(document)), value_(non_null(value)), path_(std::move(path)) {}

Result<JsonInput> JsonInput::parse(std::string_view text) {
  if (count_json_values(text) > kMaxJsonValues) {
    return invalid_argument("invalid JSON: the document is too large or too deeply nested: it " +
                            ("has more than " + std::to_string(kMaxJsonValues)) + " values");
  }
  const auto document = std::make_shared<Document>();
  if (text.find_first_not_of(" \t\r\n") != std::string_view::npos) {
    document->root = SHOAL_TRY(parse_json(text));
  }
  return JsonInput(document, &document->root, "");
}

size_t JsonInput::parsed_size(std::string_view text) {
  return text.size() + std::min(count_json_values(text), kMaxJsonValues) * kBytesPerJsonValue;
}

JsonInput JsonInput::operator[](std::string_view key) const {
  const Json* const json = non_null(value_);
  const Json* found = nullptr;
  if (json != nullptr && !json->is_object()) reject(expected_but_got("an object", *json));
  if (json != nullptr && json->is_object()) {
    // As in Go, the last of several spellings wins.
    for (const auto& member : json->get_object()) {
      if (equal_ignoring_case(member.key(), key)) found = &member.value();
    }
  }
  if (found != nullptr) document_->read.insert(found);
  return {document_, found, member_path(path_, key)};
}

bool JsonInput::present() const { return value_ != nullptr; }

bool JsonInput::has_value() const { return present() && is_nonzero(*non_null(value_)); }

bool JsonInput::is_string() const { return present() && non_null(value_)->is_string(); }

bool JsonInput::boolean() const {
  const Json* const json = non_null(value_);
  if (json == nullptr) return false;
  if (json->is_bool()) return json->get_bool();
  reject(expected_but_got("a boolean", *json));
  return false;
}

int64_t JsonInput::int64() const { return read_integer<int64_t>(*this, non_null(value_)); }

uint64_t JsonInput::uint64() const { return read_integer<uint64_t>(*this, non_null(value_)); }

uint32_t JsonInput::uint32() const { return read_integer<uint32_t>(*this, non_null(value_)); }

double JsonInput::number() const {
  const Json* const json = non_null(value_);
  if (json == nullptr) return 0;
  if (json->is_number() && std::isfinite(json->to_number<double>())) {
    return json->to_number<double>();
  }
  reject(json->is_number() ? "the number is too large" : expected_but_got("a number", *json));
  return 0;
}

std::string JsonInput::string() const {
  const Json* const json = non_null(value_);
  if (json == nullptr) return {};
  if (const auto* text = json->if_string()) return {text->data(), text->size()};
  reject(expected_but_got("a string", *json));
  return {};
}

std::string JsonInput::bytes() const {
  std::optional<std::string> decoded = decode_base64(string());
  if (decoded) return std::move(*decoded);
  reject("illegal base64 data");
  return {};
}

std::vector<std::string> JsonInput::strings() const {
  if (is_string()) return {string()};
  std::vector<std::string> out;
  for (const JsonInput& item : items()) out.push_back(item.string());
  return out;
}

std::map<std::string, std::string> JsonInput::string_map() const {
  std::map<std::string, std::string> out;
  for (const auto& [key, member] : members()) out[key] = member.string();
  return out;
}

std::vector<JsonInput> JsonInput::items() const {
  const Json* const json = non_null(value_);
  std::vector<JsonInput> out;
  if (json == nullptr) return out;
  if (!json->is_array()) {
    reject(expected_but_got("an array", *json));
    return out;
  }
  out.reserve(json->get_array().size());
  for (const Json& item : json->get_array()) {
    out.push_back(JsonInput(document_, &item, item_path(path_, out.size())));
  }
  return out;
}

std::vector<std::pair<std::string, JsonInput>> JsonInput::members() const {
  const Json* const json = non_null(value_);
  std::vector<std::pair<std::string, JsonInput>> out;
  if (json == nullptr) return out;
  if (!json->is_object()) {
    reject(expected_but_got("an object", *json));
    return out;
  }
  out.reserve(json->get_object().size());
  for (const auto& member : json->get_object()) {
    document_->read.insert(&member.value());
    out.emplace_back(std::string(member.key()),
                     JsonInput(document_, &member.value(), member_path(path_, member.key())));
  }
  return out;
}

gotemplate::Value JsonInput::value() const {
  if (!present()) return {};
  document_->copied.insert(non_null(value_));
  return copy_json(*non_null(value_));
}

void JsonInput::reject(std::string_view reason) const {
  if (!document_->status) return;
  document_->status =
      invalid_argument(std::string(reason)).wrap(path_.empty() ? "invalid JSON" : path_);
}

Status JsonInput::status() const { return document_->status; }

std::vector<std::string> JsonInput::unread() const {
  std::vector<std::string> out;
  if (present()) document_->find_unread(*non_null(value_), path_, out);
  return out;
}

}  // namespace shoal
