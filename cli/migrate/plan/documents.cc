#include "cli/migrate/plan/documents.h"

#include <algorithm>

#include "base/codec/json.h"
#include "base/codec/option_text.h"
#include "model/settings/spec_schema.h"

namespace shoal::cli::migrate {
namespace {

// A task has about 100 values, and dockerd lists all tasks of the Swarm in one answer. The limit of
// JsonInput is meant for requests, and is too low for that.
constexpr std::ptrdiff_t kMaxValues = 2'000'000;

Value value_of(const boost::json::value& json) {
  if (const auto* object = json.if_object()) {
    Value::Object members;
    members.reserve(object->size());
    for (const auto& each : *object)
      members.emplace_back(std::string(each.key()), value_of(each.value()));
    return members;
  }
  if (const auto* array = json.if_array()) {
    Value::Array items;
    items.reserve(array->size());
    for (const auto& each : *array) items.push_back(value_of(each));
    return items;
  }
  if (const auto* text = json.if_string()) return std::string(text->data(), text->size());
  if (const auto* flag = json.if_bool()) return *flag;
  if (const auto* number = json.if_int64()) return *number;
  if (const auto* number = json.if_uint64()) return *number;
  if (const auto* number = json.if_double()) return *number;
  return {};
}

std::string_view take_key(std::string_view& path) {
  const std::string_view key = path.substr(0, path.find('.'));
  path.remove_prefix(std::min(path.size(), key.size() + 1));
  return key;
}

Value& member_to_edit(Value& object, std::string_view key) {
  if (object.as_object() == nullptr) object = Value::Object();
  if (object.find(key) == nullptr) object.set(std::string(key), Value());
  return *settings::member_of(&object, key);
}

Value& place_to_edit(Value& document, std::string_view path) {
  Value* place = &document;
  while (!path.empty()) place = &member_to_edit(*place, take_key(path));
  return *place;
}

}  // namespace

Result<Value> parse_document(std::string_view text) {
  if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) return Value();
  // Every value but the outermost follows one of these characters.
  const auto precedes_value = [](char c) { return c == ',' || c == '[' || c == '{'; };
  if (std::ranges::count_if(text, precedes_value) > kMaxValues) {
    return resource_exhausted("a daemon's answer has more than 2,000,000 JSON values");
  }
  return value_of(SHOAL_TRY(parse_json(text)));
}

const Value& at(const Value& document, std::string_view path) {
  static const Value kMissing;
  const Value* place = &document;
  while (place != nullptr && !path.empty()) place = place->find(take_key(path));
  return place == nullptr ? kMissing : *place;
}

std::string text_at(const Value& document, std::string_view path) {
  const auto* const text = at(document, path).as<std::string>();
  return text == nullptr ? "" : *text;
}

uint64_t number_at(const Value& document, std::string_view path) {
  const Value& value = at(document, path);
  if (const auto* number = value.as<uint64_t>()) return *number;
  const auto* const number = value.as<int64_t>();
  return number == nullptr || *number < 0 ? 0 : static_cast<uint64_t>(*number);
}

bool flag_at(const Value& document, std::string_view path) {
  const auto* const flag = at(document, path).as<bool>();
  return flag != nullptr && *flag;
}

const Value::Array& items_at(const Value& document, std::string_view path) {
  static const Value::Array kNoItems;
  const Value::Array* const items = at(document, path).as_array();
  return items == nullptr ? kNoItems : *items;
}

const Value::Object& members_at(const Value& document, std::string_view path) {
  static const Value::Object kNoMembers;
  const Value::Object* const members = at(document, path).as_object();
  return members == nullptr ? kNoMembers : *members;
}

std::vector<std::string> texts_at(const Value& document, std::string_view path) {
  std::vector<std::string> texts;
  for (const Value& item : items_at(document, path)) texts.push_back(item.text());
  return texts;
}

std::string entry_at(const Value& document, std::string_view path, std::string_view key) {
  const Value* const entry = at(document, path).find(key);
  return entry == nullptr ? "" : text_at(*entry, "");
}

const Value* find_item(const Value::Array& items, std::string_view path, std::string_view wanted) {
  for (const Value& item : items) {
    if (text_at(item, path) == wanted) return &item;
  }
  return nullptr;
}

void append(std::vector<std::string>& to, const std::vector<std::string>& more) {
  to.insert(to.end(), more.begin(), more.end());
}

void put(Value& document, std::string_view path, Value value) {
  place_to_edit(document, path) = std::move(value);
}

void put_entry(Value& document, std::string_view path, std::string_view key, Value value) {
  member_to_edit(place_to_edit(document, path), key) = std::move(value);
}

void drop_entry(Value& document, std::string_view path, std::string_view key) {
  if (at(document, path).find(key) != nullptr) {
    settings::take_member(&place_to_edit(document, path), key);
  }
}

bool has_encryption(const Value& network) {
  const Value& option = at(network, "Options.encrypted");
  const Result<bool> value = parse_bool("", option.text());
  return !option.is_null() && (!value || *value);
}

std::string encryption_command(const std::string& network) {
  return "shoal network update --opt encrypted " + network;
}

}  // namespace shoal::cli::migrate
