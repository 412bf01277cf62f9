#include "api/view/values.h"

#include <algorithm>

#include "base/types/check.h"
#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::cli {
namespace {

void apply_difference(Value& object, std::string_view path, const std::optional<Value>& value) {
  Value::Object* const members = object.mutable_object();
  SHOAL_CHECK(members != nullptr, "a difference names a member of an object");
  const size_t dot = path.find('.');
  const auto member =
      std::ranges::find(*members, path.substr(0, dot), &Value::Object::value_type::first);
  if (dot != std::string_view::npos) {
    SHOAL_CHECK(member != members->end(), "a difference lies inside an object that exists");
    apply_difference(member->second, path.substr(dot + 1), value);
  } else if (member == members->end()) {
    if (value) members->emplace_back(path, *value);
  } else if (value) {
    member->second = *value;
  } else {
    members->erase(member);
  }
}

}  // namespace

Value swarm_object(const std::string& id, uint64_t version, int64_t created_at,
                   int64_t updated_at) {
  return Value::object({{"ID", id},
                        {"Version", Value::object({{"Index", version}})},
                        {"CreatedAt", to_rfc3339({created_at})},
                        {"UpdatedAt", to_rfc3339({std::max(created_at, updated_at)})}});
}

std::string shown_id(const std::string& id, bool full) {
  constexpr size_t kShortIdLength = 12;
  return full ? id : id.substr(0, kShortIdLength);
}

std::string address_without_port(const std::string& host_port) {
  const Result<HostPort> parsed = HostPort::parse(host_port);
  return parsed ? parsed->ip.str() : std::string();
}

Value reshaped(Value document, std::initializer_list<Difference> differences) {
  for (const Difference& each : differences) apply_difference(document, each.path, each.value);
  return document;
}

}  // namespace shoal::cli
