#include "containers/spec/resource_update.h"

#include <boost/json/serialize.hpp>

#include "base/codec/json.h"
#include "model/spec/container_rules.h"

namespace shoal::worker {
namespace {

// The wording is Docker's.
Status check_update_conflicts(const containers::ContainerSpec& spec,
                              const containers::UpdateRequest& update) {
  const containers::Resources& held = spec.resources();
  const containers::Resources& asked = update.resources();
  const auto already_set = [](const std::string& changed, const std::string& other) {
    return conflict("Conflicting options: " + changed + " cannot be updated as " + other +
                    " has already been set");
  };
  if (asked.nano_cpus() > 0) {
    if (held.cpu_period() > 0) return already_set("Nano CPUs", "CPU Period");
    if (held.cpu_quota() > 0) return already_set("Nano CPUs", "CPU Quota");
  }
  if (held.nano_cpus() > 0) {
    if (asked.cpu_period() > 0) return already_set("CPU Period", "NanoCPUs");
    if (asked.cpu_quota() > 0) return already_set("CPU Quota", "NanoCPUs");
  }
  if (held.memory_swap() > 0 && asked.memory() > held.memory_swap() && asked.memory_swap() == 0) {
    return conflict(
        "Memory limit should be smaller than already set memoryswap limit, update the memoryswap "
        "at the same time");
  }
  if (spec.auto_remove() && update.restart().condition() != containers::RestartPolicy::NO) {
    return conflict(
        "Restart policy cannot be updated because AutoRemove is enabled for the container");
  }
  return ok_status();
}

boost::json::object& object_in(boost::json::object& parent, std::string_view key) {
  boost::json::value& member = parent[key];
  return member.is_object() ? member.get_object() : member.emplace_object();
}

}  // namespace

Result<containers::ContainerSpec> updated_spec(containers::ContainerSpec spec,
                                               const containers::UpdateRequest& update) {
  if (update.resources().shm_bytes() != 0) {
    return invalid_argument("the size of /dev/shm cannot be updated: create a new container");
  }
  if (update.resources().nano_cpus() < 0 || update.resources().cpu_shares() < 0) {
    return invalid_argument("the CPU limit and the CPU shares must not be negative");
  }
  SHOAL_TRY(check_update_conflicts(spec, update));
  containers::Resources& resources = *spec.mutable_resources();
  resources.MergeFrom(update.resources());
  if (resources.pids() < 0) resources.clear_pids();
  if (update.has_restart()) *spec.mutable_restart() = update.restart();
  SHOAL_TRY(check_resources(resources));
  return spec;
}

Result<std::string> oci_resource_update(const std::string& oci_spec,
                                        const containers::Resources& changed) {
  boost::json::value document = SHOAL_TRY(parse_json(oci_spec));
  if (!document.is_object()) return internal_error("the runtime specification is not an object");
  boost::json::object& out = object_in(object_in(document.get_object(), "linux"), "resources");
  out.erase("devices");
  // A start omits what is unlimited, but an update leaves an omitted limit as it is.
  if (changed.pids() < 0) object_in(out, "pids")["limit"] = -1;
  if (changed.cpu_quota() < 0) object_in(out, "cpu").emplace("quota", -1);
  return boost::json::serialize(out);
}

}  // namespace shoal::worker
