#include "model/settings/field.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <map>

#include "base/types/check.h"
#include "base/types/strings.h"

namespace shoal::settings {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Reflection;

Value repeated_field_value(const Message& message, const FieldDescriptor* field) {
  const Reflection& reflection = *message.GetReflection();
  const int size = reflection.FieldSize(message, field);
  if (!field->is_map()) {
    Value out = Value::array();
    for (int i = 0; i < size; ++i) out.push(reflection.GetRepeatedString(message, field, i));
    return out;
  }
  std::map<std::string, std::string> sorted;
  for (int i = 0; i < size; ++i) {
    const Message& entry = reflection.GetRepeatedMessage(message, field, i);
    sorted[entry.GetReflection()->GetString(entry, field->message_type()->map_key())] =
        entry.GetReflection()->GetString(entry, field->message_type()->map_value());
  }
  return Value::Object(sorted.begin(), sorted.end());
}

void set_repeated_field(Message& message, const FieldDescriptor* field, const Value& value) {
  const Reflection& reflection = *message.GetReflection();
  reflection.ClearField(&message, field);
  if (!field->is_map()) {
    for (const Value& item : *value.as_array()) reflection.AddString(&message, field, item.text());
    return;
  }
  // Duplicate keys would be serialized twice.
  std::map<std::string, std::string> unique;
  for (const auto& [key, item] : *value.as_object()) unique[key] = item.text();
  for (const auto& [key, text] : unique) {
    Message* const entry = reflection.AddMessage(&message, field);
    entry->GetReflection()->SetString(entry, field->message_type()->map_key(), key);
    entry->GetReflection()->SetString(entry, field->message_type()->map_value(), text);
  }
}

}  // namespace

Field::Field(const google::protobuf::Descriptor& root, std::string_view name) {
  const google::protobuf::Descriptor* type = &root;
  for (const std::string_view step : split(name, '.')) {
    const FieldDescriptor* const field =
        type == nullptr ? nullptr : type->FindFieldByName(std::string(step));
    SHOAL_CHECK(field != nullptr, "a setting names a field that its message lacks");
    path_.push_back(field);
    type = field->message_type();
  }
}

const Message& Field::holder(const Message& root) const {
  const Message* message = &root;
  for (size_t i = 0; i + 1 < path_.size(); ++i) {
    message = &message->GetReflection()->GetMessage(*message, path_[i]);
  }
  return *message;
}

bool Field::is_set(const Message& root) const {
  const Message& message = holder(root);
  return descriptor().is_repeated() ? message.GetReflection()->FieldSize(message, path_.back()) > 0
                                    : message.GetReflection()->HasField(message, path_.back());
}

Value Field::get(const Message& root) const {
  const Message& message = holder(root);
  const Reflection& reflection = *message.GetReflection();
  const FieldDescriptor* const field = path_.back();
  if (field->is_repeated()) return repeated_field_value(message, field);
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_BOOL:
      return reflection.GetBool(message, field);
    case FieldDescriptor::CPPTYPE_INT32:
      return reflection.GetInt32(message, field);
    case FieldDescriptor::CPPTYPE_INT64:
      return reflection.GetInt64(message, field);
    case FieldDescriptor::CPPTYPE_UINT32:
      return reflection.GetUInt32(message, field);
    case FieldDescriptor::CPPTYPE_UINT64:
      return reflection.GetUInt64(message, field);
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return reflection.GetDouble(message, field);
    case FieldDescriptor::CPPTYPE_ENUM:
      return reflection.GetEnumValue(message, field);
    default:
      return reflection.GetString(message, field);
  }
}

Message& Field::mutable_holder(Message& root) const {
  Message* message = &root;
  for (size_t i = 0; i + 1 < path_.size(); ++i) {
    message = message->GetReflection()->MutableMessage(message, path_[i]);
  }
  return *message;
}

void Field::set(Message& root, const Value& value) const {
  Message* const message = &mutable_holder(root);
  const Reflection& reflection = *message->GetReflection();
  const FieldDescriptor* const field = path_.back();
  if (field->is_repeated()) return set_repeated_field(*message, field, value);
  const int64_t number = integer_of(value);
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_BOOL:
      return reflection.SetBool(message, field, !is_zero(value));
    case FieldDescriptor::CPPTYPE_INT32:
      return reflection.SetInt32(message, field, static_cast<int32_t>(number));
    case FieldDescriptor::CPPTYPE_INT64:
      return reflection.SetInt64(message, field, number);
    case FieldDescriptor::CPPTYPE_UINT32:
      return reflection.SetUInt32(message, field, static_cast<uint32_t>(number));
    case FieldDescriptor::CPPTYPE_UINT64:
      return reflection.SetUInt64(message, field, static_cast<uint64_t>(number));
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return reflection.SetDouble(message, field, *value.as<double>());
    case FieldDescriptor::CPPTYPE_ENUM:
      return reflection.SetEnumValue(message, field, static_cast<int>(number));
    default:
      return reflection.SetString(message, field, value.text());
  }
}

int64_t integer_of(const Value& value) {
  if (const auto* number = value.as<uint64_t>()) return static_cast<int64_t>(*number);
  const auto* const number = value.as<int64_t>();
  return number == nullptr ? 0 : *number;
}

bool is_zero(const Value& value) {
  if (const auto* text = value.as<std::string>()) return text->empty();
  if (const auto* flag = value.as<bool>()) return !*flag;
  if (const auto* number = value.as<double>()) return *number == 0;
  if (const auto* items = value.as_array()) return items->empty();
  if (const auto* members = value.as_object()) return members->empty();
  return integer_of(value) == 0;
}

}  // namespace shoal::settings
