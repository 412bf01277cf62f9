#include "model/settings/setting.h"

#include <algorithm>
#include <set>

#include "base/types/check.h"

namespace shoal::settings {
namespace {

// As in Docker, the user's variables come first, followed by the image's other variables.
Value merged_with_image(Value own, const Value& image) {
  if (const Value::Object* entries = image.as_object()) {
    Value::Object all = *entries;
    all.insert(all.end(), own.as_object()->begin(), own.as_object()->end());
    return all;
  }
  const auto name_of = [](const Value& item) {
    const std::string text = item.text();
    return text.substr(0, text.find('='));
  };
  std::set<std::string> given;
  for (const Value& item : *own.as_array()) given.insert(name_of(item));
  for (const Value& item : *image.as_array()) {
    if (!given.contains(name_of(item))) own.push(item);
  }
  return own;
}

}  // namespace

std::string_view Setting::path(Form form) const {
  const char* const text = form == Form::kService ? service_json : json;
  if (text == nullptr || (form == Form::kUpdate && !updatable)) return {};
  const std::string_view whole = text;
  return form == Form::kUpdate ? whole.substr(whole.find('.') + 1) : whole;
}

std::string Setting::flag_names(FlagScope scope) const {
  const bool fixed = create_only || codec->flag_kind == FlagKind::kCreateList;
  if (scope == FlagScope::kServiceUpdate && fixed) return "";
  if (scope == FlagScope::kUpdate && !updatable) return "";
  const char* const names =
      scope == FlagScope::kRun || scope == FlagScope::kUpdate ? flag : service_flag;
  return names == nullptr ? "" : names;
}

std::string Setting::long_flag(FlagScope scope) const {
  std::string names = flag_names(scope);
  names.erase(0, names.find("--"));
  return names.substr(0, names.find(','));
}

Table::Table(const google::protobuf::Descriptor& root, std::span<const Setting> rows)
    : rows_(rows) {
  fields_.reserve(rows.size());
  for (const Setting& row : rows) fields_.emplace_back(root, row.field);
}

Status Table::read(Form form, const JsonInput& document, Message& message,
                   Warnings& warnings) const {
  for (const Setting& row : rows_) {
    if (row.path(form).empty() || row.codec->read == nullptr) continue;
    const JsonInput in = input_at(document, row.path(form));
    SHOAL_TRY(row.codec->read({row, field_of(row), form, in, document, message, warnings}));
  }
  return ok_status();
}

void Table::write(Form form, const Message& message, Value& document) const {
  for (const Setting& row : rows_) {
    if (row.path(form).empty() || row.codec->write == nullptr) continue;
    Value value = row.codec->write({row, field_of(row), form, message});
    const IfZero in_service = row.extension ? IfZero::kOmit : IfZero::kKeep;
    const IfZero rule = form == Form::kService ? in_service : row.if_zero;
    if (rule == IfZero::kOmitNull && value.is_null()) continue;
    if (rule == IfZero::kOmit && is_zero(value)) continue;
    if (rule == IfZero::kNull && is_zero(value)) value = Value();
    put_at(document, row.path(form), std::move(value));
  }
}

Status Table::apply_flags(const TypedFlags& flags, Message& message, Warnings& warnings) const {
  for (const Setting& row : rows_) {
    const auto typed = flags.values.find(row.long_flag(flags.scope));
    if (typed == flags.values.end()) continue;
    const auto& [name, values] = *typed;
    if (row.codec->edit != nullptr) {
      SHOAL_TRY(row.codec->edit(values, message));
      continue;
    }
    for (const std::string& text : values.remove) {
      SHOAL_TRY(row.codec->remove({row, field_of(row), name, text, flags, message, warnings}));
    }
    for (const std::string& text : values.add) {
      SHOAL_TRY(row.codec->add({row, field_of(row), name, text, flags, message, warnings}));
    }
  }
  return ok_status();
}

void Table::apply_defaults(Message& message) const {
  for (const Setting& row : rows_) {
    if (row.default_text == nullptr || field_of(row).is_set(message)) continue;
    Warnings none;
    const Status set =
        row.codec->add({row, field_of(row), row.field, row.default_text, {}, message, none});
    SHOAL_CHECK(set.ok(), "a setting's default is not a valid value");
  }
}

void Table::inherit(const Message& image, Message& message) const {
  for (const Setting& row : rows_) {
    const Field& field = field_of(row);
    if (row.from_image == FromImage::kNever || !field.is_set(image)) continue;
    if (row.from_image == FromImage::kMerge) {
      field.set(message, merged_with_image(field.get(message), field.get(image)));
    } else if (!field.is_set(message)) {
      field.set(message, field.get(image));
    }
  }
}

Status check_settings(std::span<const Setting> rows, const Message& message) {
  for (const Setting& row : rows) {
    if (row.check != nullptr) SHOAL_TRY(row.check(message));
  }
  return ok_status();
}

JsonInput input_at(const JsonInput& document, std::string_view path) {
  const size_t dot = path.find('.');
  if (dot == std::string_view::npos) return document[path];
  return input_at(document[path.substr(0, dot)], path.substr(dot + 1));
}

void put_at(Value& document, std::string_view path, Value value) {
  if (document.as_object() == nullptr) document = Value::object({});
  Value::Object& members = *document.mutable_object();
  const size_t dot = path.find('.');
  const std::string_view key = path.substr(0, dot);
  auto member =
      std::ranges::find_if(members, [key](const auto& each) { return each.first == key; });
  if (member == members.end()) member = members.emplace(member, std::string(key), Value());
  if (dot != std::string_view::npos) {
    return put_at(member->second, path.substr(dot + 1), std::move(value));
  }
  member->second = std::move(value);
}

}  // namespace shoal::settings
