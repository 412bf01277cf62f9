#include "proto/rpc/invalid_text.h"

#include <google/protobuf/unknown_field_set.h>

#include "base/codec/unicode.h"

namespace shoal::rpc {

// No message of the API contains itself, so the schema bounds the recursion.
std::string field_with_invalid_text(const google::protobuf::Descriptor& type,
                                    const std::string& bytes) {
  using google::protobuf::FieldDescriptor;
  google::protobuf::UnknownFieldSet values;
  if (!values.ParseFromString(bytes)) return "";
  for (int i = 0; i < values.field_count(); ++i) {
    const google::protobuf::UnknownField& value = values.field(i);
    const FieldDescriptor* field = type.FindFieldByNumber(value.number());
    if (field == nullptr || value.type() != google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED) {
      continue;
    }
    if (field->type() == FieldDescriptor::TYPE_STRING && !is_utf8(value.length_delimited())) {
      return field->name();
    }
    if (field->type() != FieldDescriptor::TYPE_MESSAGE) continue;
    const std::string inner =
        field_with_invalid_text(*field->message_type(), value.length_delimited());
    if (!inner.empty()) return field->name() + "." + inner;
  }
  return "";
}

}  // namespace shoal::rpc
