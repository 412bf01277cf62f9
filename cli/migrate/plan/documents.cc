#include "cli/migrate/plan/documents.h"

#include "model/settings/json_input.h"
#include "model/settings/spec_schema.h"

namespace shoal::cli::migrate {
namespace {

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
  return SHOAL_TRY(JsonInput::parse(text)).value();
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

std::string joined(std::initializer_list<std::string_view> parts) {
  std::string text;
  for (const std::string_view part : parts) text += part;
  return text;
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

}  // namespace shoal::cli::migrate
