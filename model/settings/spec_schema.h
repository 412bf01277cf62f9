// Brings a service spec into the form in which Docker stores and returns it.
//
// Docker decodes a spec into Go structs and encodes these again. Keys therefore get their proper
// case, most empty values disappear, and a few enumerations get their defaults. Clients rely on
// this: they dereference Mode.Replicated.Replicas, for example, without a check. The schema is
// derived from the rows of the two tables that have a service path.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "model/settings/field.h"

namespace shoal::settings {

struct NormalizedSpec {
  Value spec;
  std::string mistake;               // the first value of a wrong type; the spec omits it
  std::vector<std::string> unknown;  // paths of the other omitted members that have a value
};
NormalizedSpec normalize_spec(const Value& spec);

// Adds the defaults that `insertDefaults` asks for to a normalized spec.
void insert_spec_defaults(Value& spec);

// Returns the value at a dotted path, or nullptr.
Value* value_at(Value& document, std::string_view path);
// These helpers edit JSON objects in place. They accept nullptr and values of other types.
Value* member_of(Value* object, std::string_view key);
void put_member(Value* object, std::string_view key, Value value);
// Removes the member and returns it, or returns null.
Value take_member(Value* object, std::string_view key);

}  // namespace shoal::settings
