// Field reads and writes one field of a protobuf message through reflection, as a JSON Value.
//
// The name is dotted, such as "resources.memory". An enumeration is its number, a repeated string
// is an array, and a map of strings is an object with sorted keys. Other repeated fields and
// messages have no Value: their codecs use the generated accessors.
#pragma once

#include <string_view>
#include <vector>

#include "base/template/value.h"

namespace google::protobuf {
class Descriptor;
class FieldDescriptor;
class Message;
}  // namespace google::protobuf

namespace shoal::settings {

using google::protobuf::Message;
using gotemplate::Value;

class Field {
 public:
  // The field must exist.
  Field(const google::protobuf::Descriptor& root, std::string_view name);

  const google::protobuf::FieldDescriptor& descriptor() const { return *path_.back(); }
  // Returns whether the field differs from its zero value, or is optional and was set.
  bool is_set(const Message& root) const;
  Value get(const Message& root) const;
  // `value` has the type that get() returns. Any integer type is accepted for an integer.
  void set(Message& root, const Value& value) const;
  // These return the message that has the field. The second one creates it.
  const Message& holder(const Message& root) const;
  Message& mutable_holder(Message& root) const;

 private:
  std::vector<const google::protobuf::FieldDescriptor*> path_;
};

// Returns the integer in `value`, which may be signed or unsigned, or 0.
int64_t integer_of(const Value& value);
// Returns whether the value is null, false, 0, "", [] or {}.
bool is_zero(const Value& value);

}  // namespace shoal::settings
