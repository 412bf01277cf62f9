// The building blocks of all documents.
#pragma once

#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "api/view/value.h"

namespace shoal::cli {

template <typename List>
Value list_value(const List& list) {
  Value out = Value::array();
  for (const auto& item : list) out.push(std::string(item));
  return out;
}

template <typename Map>
Value map_value(const Map& map) {
  const std::map<std::string, std::string> sorted(map.begin(), map.end());
  Value out = Value::object({});
  for (const auto& [key, value] : sorted) out.set(key, value);
  return out;
}

template <typename Map>
Value map_or_null(const Map& map) {
  return map.empty() ? Value() : map_value(map);
}

// Returns the ID, Version, CreatedAt and UpdatedAt with which every swarm object begins.
Value swarm_object(const std::string& id, uint64_t version, int64_t created_at, int64_t updated_at);

// Returns the ID for a row of `ls`. Unless `full` is set, it is cut to 12 characters.
std::string shown_id(const std::string& id, bool full);
// Returns the address of "ADDRESS:PORT", or an empty string if the text is something else.
std::string address_without_port(const std::string& host_port);

// One member in which a document differs from Docker's.
struct Difference {
  std::string_view path;       // such as "Status.Addr"; the enclosing objects must exist
  std::optional<Value> value;  // replaces or adds the member; std::nullopt removes it
};
Value reshaped(Value document, std::initializer_list<Difference> differences);

}  // namespace shoal::cli
