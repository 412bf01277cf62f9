#include "api/docker/containers/settings_documents.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "api/docker/containers/create_input.h"

namespace shoal::api::docker {
namespace {

std::string client_setting(const containers::ContainerSpec& spec, const std::string& key,
                           const std::string& if_missing = "") {
  const auto found = spec.client_settings().find(key);
  return found == spec.client_settings().end() ? if_missing : found->second;
}

// Returns how many words at the start of the container's command line are its entrypoint.
int entrypoint_size(const containers::Container& container) {
  const containers::ContainerSpec& spec = container.spec();
  const int all = container.status().command_size();
  if (!spec.command().empty()) return std::max(0, all - spec.command_size());
  return spec.entrypoint().empty() ? std::min(all, spec.image_entrypoint_size()) : all;
}

// Returns null if there is no check. Docker leaves out the values that are zero.
Value healthcheck_document(const containers::ContainerSpec& spec) {
  // An older version stored only the check with its defaults.
  if (!spec.has_configured_health() && spec.health().test().empty()) return {};
  const containers::Health& health =
      spec.has_configured_health() ? spec.configured_health() : spec.health();
  const Value all = cli::health_value(health);
  Value out;
  for (const auto& [key, value] : *all.as_object()) {
    if (const std::string text = value.json(); text != "0" && text != "[]") out.set(key, value);
  }
  return out;
}

// Only links on the default bridge are listed, as "/NAME:/CONTAINER/ALIAS".
Value legacy_links_document(const containers::ContainerSpec& spec) {
  Value out;
  for (const containers::Attachment& attachment : spec.networks()) {
    if (attachment.network() != "bridge") continue;
    for (const std::string& link : attachment.spec().names().links()) {
      const size_t colon = link.find(':');
      out.push("/" + link.substr(0, colon) + ":/" + spec.name() + "/" + link.substr(colon + 1));
    }
  }
  return out;
}

// Leaves out the bindings that PublishAllPorts implies.
Value requested_bindings(const Value& all, bool publish_all) {
  Value out = Value::object({});
  for (const auto& [port, list] : *all.as_object()) {
    const Value::Array& bindings = *list.as_array();
    const bool implied = publish_all && bindings.size() == 1 &&
                         bindings.front().find("HostIp")->text().empty() &&
                         bindings.front().find("HostPort")->text().empty();
    if (!implied) out.set(port, list);
  }
  return out;
}

Value::Object limit_members(const containers::Resources& limits) {
  return {{"MemorySwap", limits.memory_swap() != 0 || limits.memory() > INT64_MAX / 2
                             ? limits.memory_swap()
                             : 2 * limits.memory()},
          {"MemoryReservation", limits.memory_reservation()},
          {"CpuPeriod", limits.cpu_period()},
          {"CpuQuota", limits.cpu_quota()},
          {"CpusetMems", limits.cpuset_mems()},
          {"PidsLimit", limits.pids() > 0 ? Value(limits.pids()) : Value()}};
}

// These settings never have a value, but templates and scripts expect the fields.
Value::Object unsupported_members() {
  Value::Object out = {{"Cgroup", ""}, {"OomKillDisable", false}};
  for (const char* key : {"BlkioWeight", "CpuRealtimePeriod", "CpuRealtimeRuntime", "CpuCount",
                          "CpuPercent", "IOMaximumIOps", "IOMaximumBandwidth"}) {
    out.emplace_back(key, 0);
  }
  for (const char* key :
       {"BlkioWeightDevice", "BlkioDeviceReadBps", "BlkioDeviceWriteBps", "BlkioDeviceReadIOps",
        "BlkioDeviceWriteIOps", "DeviceRequests", "MemorySwappiness"}) {
    out.emplace_back(key, Value());
  }
  return out;
}

// Removes those of the members `keys` that are null, "" or {}, as Go's omitempty does.
Value without_empty(const Value& object, std::initializer_list<std::string_view> keys) {
  Value out = Value::object({});
  for (const auto& [key, value] : *object.as_object()) {
    const bool optional = std::ranges::count(keys, key) != 0;
    const std::string text = optional ? value.json() : "";
    if (text != "null" && text != "\"\"" && text != "{}" && text != "[]") out.set(key, value);
  }
  return out;
}

}  // namespace

Value with_members(const Value& base, Value::Object members) {
  Value::Object out = *base.as_object();
  for (auto& member : members) {
    const auto known = std::ranges::find(out, member.first, &Value::Object::value_type::first);
    if (known == out.end()) {
      out.push_back(std::move(member));
    } else {
      known->second = std::move(member.second);
    }
  }
  return out;
}

std::string network_mode_text(const containers::ContainerSpec& spec) {
  if (!spec.network_mode().empty()) return spec.network_mode();
  return client_setting(spec, "NetworkMode",
                        spec.networks().empty() ? "default" : spec.networks(0).network());
}

Value container_config_document(const containers::Container& container) {
  const containers::ContainerSpec& spec = container.spec();
  const auto& words = container.status().command();
  const auto command = words.begin() + entrypoint_size(container);
  Value timeout;
  if (spec.has_stop_timeout()) {
    timeout = spec.stop_timeout() == kNoStopTimeout ? Value(-1) : Value(spec.stop_timeout());
  }
  const Value base = cli::container_config(container);
  const Value& volumes = *base.find("Volumes");
  const Value all = with_members(
      base, {{"Domainname", spec.domainname()},
             {"AttachStdin", spec.attach_stdin()},
             {"AttachStdout", spec.attach_stdout()},
             {"AttachStderr", spec.attach_stderr()},
             {"StdinOnce", spec.stdin_once()},
             {"Entrypoint", spec.no_entrypoint()
                                ? Value::array()
                                : list_or_null(std::vector<std::string>(words.begin(), command))},
             {"Cmd", list_or_null(std::vector<std::string>(command, words.end()))},
             {"Volumes", volumes.as_object()->empty() ? Value() : volumes},
             {"Healthcheck", healthcheck_document(spec)},
             {"StopTimeout", std::move(timeout)},
             {"OnBuild", Value()}});
  return without_empty(all, {"ExposedPorts", "Healthcheck", "StopSignal", "StopTimeout"});
}

Value host_config_document(const containers::ContainerSpec& spec) {
  const Value base = cli::container_host_config(spec);
  const Value log =
      with_members(*base.find("LogConfig"),
                   {{"Type", spec.log_driver().empty() ? "json-file" : spec.log_driver()}});
  Value all = with_members(
      base, {{"NetworkMode", network_mode_text(spec)},
             {"PortBindings", requested_bindings(*base.find("PortBindings"), spec.publish_all())},
             {"Links", legacy_links_document(spec)},
             {"LogConfig", log},
             {"Init", spec.init() ? Value(true) : Value()},
             {"ConsoleSize", Value::array({spec.console_height(), spec.console_width()})},
             {"VolumesFrom", list_or_null(spec.volumes_from())},
             {"DeviceCgroupRules", list_or_null(spec.device_cgroup_rules())},
             {"Annotations", cli::map_value(spec.annotations())},
             {"IpcMode", spec.ipc_mode().empty() ? "private" : spec.ipc_mode()},
             {"UTSMode", spec.uts_mode()},
             {"CgroupnsMode", spec.cgroupns_mode()},
             {"CgroupParent", spec.cgroup_parent()},
             {"OomScoreAdj", spec.oom_score_adj()},
             {"MaskedPaths", cli::masked_paths_value(spec)},
             {"ReadonlyPaths", cli::readonly_paths_value(spec)},
             {"Runtime", client_setting(spec, "Runtime", "runc")}});
  for (const char* key : {"ContainerIDFile", "Isolation", "UsernsMode", "VolumeDriver"}) {
    all.set(key, client_setting(spec, key));
  }
  all = with_members(with_members(all, limit_members(spec.resources())), unsupported_members());
  return without_empty(all, {"Annotations", "Init", "Mounts", "Sysctls", "Tmpfs"});
}

}  // namespace shoal::api::docker
