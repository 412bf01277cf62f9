// A Shape describes how Docker's Go types decode and encode one member of a service spec.
//
// A plain setting needs none: it has the type of its protobuf field, and is omitted if it is empty.
// Stored services depend on the names, the order and the rules of a shape's members. See
// api/view/spec_form.h before you change one.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "model/settings/field.h"

namespace shoal::settings {

enum class JsonType : uint8_t {
  kString,
  kFlag,
  kInt,
  kUint,
  kFloat,
  kStrings,
  kStringLists,
  kStringMap,
  kObject,
  kObjects
};

// How Go encodes a member that has no value.
enum class IfEmpty : uint8_t {
  kOmit,     // omitempty
  kPointer,  // A pointer is omitted only if it was absent.
  kNull,     // a pointer without omitempty
  kKeep,
};

struct Shape {
  std::string_view name;  // It is empty for a row's own shape, which the row's path names.
  JsonType type = JsonType::kString;
  IfEmpty empty = IfEmpty::kOmit;
  std::span<const Shape> members = {};
  std::string_view default_text = {};  // Docker puts it in the place of an empty string.

  // The next two members apply to a row whose field is a list of messages.
  // The docker client sorts the list in every update, although the order has no effect.
  bool unordered = false;
  // This is set if a stored item may hold more than its JSON. It identifies the item in an update.
  std::string (*item_key)(const Message& item) = nullptr;
};

}  // namespace shoal::settings
