#include "api/view/released_container.h"

#include "api/view/container_documents.h"
#include "model/settings/container_json.h"

namespace shoal::cli {
namespace {

constexpr uint32_t kShownStopSeconds = 10;

Value endpoint_settings(const common::EndpointSpec& spec) {
  return Value::object({{"Aliases", list_value(spec.aliases())},
                        {"IPAMConfig", ipam_config_value(spec)},
                        {"Links", list_value(spec.names().links())},
                        {"MacAddress", spec.mac()},
                        {"DriverOpts", map_value(spec.driver_options())},
                        {"GwPriority", spec.gateway_priority()}});
}

Value networks_of(const containers::Container& container) {
  Value out = Value::object({});
  const auto& endpoints = container.status().endpoints();
  for (int i = 0; i < container.spec().networks_size(); ++i) {
    const containers::Attachment& network = container.spec().networks(i);
    Value one = endpoint_settings(network.spec());
    if (i < endpoints.size()) {
      const common::Endpoint& endpoint = endpoints.Get(i);
      one.set("NetworkID", endpoint.network_id());
      one.set("EndpointID", endpoint.id());
      for (const std::string& address : endpoint.addresses()) {
        const bool v6 = address.find(':') != address.npos;
        const std::string ip = address.substr(0, address.find('/'));
        one.set(v6 ? "GlobalIPv6Address" : "IPAddress", ip);
      }
      one.set("MacAddress", endpoint.mac());
    }
    // A task's container refers to its networks by ID.
    const auto info = container.status().networks().find(network.network());
    const bool named = info != container.status().networks().end() && !info->second.name().empty();
    out.set(named ? info->second.name() : network.network(), std::move(one));
  }
  return out;
}

// Docker omits some empty members, or writes them as null.
Value member_or(const Value& object, std::string_view key, const Value& if_missing) {
  const Value* const member = object.find(key);
  return member == nullptr || member->is_null() ? if_missing : *member;
}

Value released_config(const Value& config, const containers::Container& container) {
  const containers::ContainerSpec& spec = container.spec();
  Value entrypoint = list_value(spec.entrypoint());
  if (spec.no_entrypoint()) entrypoint.push("");
  return reshaped(
      config, {{"Cmd", list_value(container.status().command())},
               {"Entrypoint", entrypoint},
               {"Volumes", member_or(config, "Volumes", Value::object({}))},
               {"ExposedPorts", member_or(config, "ExposedPorts", Value::object({}))},
               {"StopSignal", spec.stop_signal()},
               {"StopTimeout", spec.has_stop_timeout() ? spec.stop_timeout() : kShownStopSeconds},
               {"Healthcheck", settings::health_value(spec.health())}});
}

Value released_host_config(const Value& host, const containers::ContainerSpec& spec) {
  const bool attached = spec.network_mode().empty() && !spec.networks().empty();
  const bool driver_sent = spec.sent_json().contains("HostConfig.LogConfig.Type");
  return reshaped(
      host, {{"NetworkMode", attached ? spec.networks(0).network() : spec.network_mode()},
             {"PortBindings",
              spec.publish_all() ? settings::all_port_bindings(spec) : *host.find("PortBindings")},
             {"LogConfig.Type", driver_sent ? spec.log_driver() : "local"},
             {"PidsLimit", spec.resources().pids()},
             {"Init", spec.init()},
             {"Sysctls", map_value(spec.sysctls())},
             {"Tmpfs", member_or(host, "Tmpfs", Value::object({}))},
             {"Mounts", member_or(host, "Mounts", Value::array())}});
}

}  // namespace

Value container_document(const containers::InspectResponse& inspected) {
  const containers::Container& container = inspected.container();
  Value mounts = Value::array();
  for (const containers::Mount& mount : container.spec().mounts())
    mounts.push(mount_point_value(mount));
  Value ports = Value::array();
  for (const common::Endpoint& endpoint : container.status().endpoints()) {
    for (const std::string& port : endpoint.ports()) ports.push(port);
  }
  const Value docker = container_details(inspected);
  return reshaped(
      docker,
      {{"Name", container.spec().name()},
       {"State.Running", container.status().state() == containers::ContainerStatus::RUNNING},
       {"Mounts", mounts},
       {"Config", released_config(*docker.find("Config"), container)},
       {"HostConfig", released_host_config(*docker.find("HostConfig"), container.spec())},
       {"NetworkSettings",
        Value::object({{"Ports", ports}, {"Networks", networks_of(container)}})}});
}

}  // namespace shoal::cli
