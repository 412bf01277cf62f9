#include "api/view/released_container.h"

#include <algorithm>

#include "api/view/container_documents.h"
#include "model/settings/container_json.h"

namespace shoal::cli {
namespace {

constexpr uint32_t kShownStopSeconds = 10;

// Docker lists no network for a container that has left its last one. Shoal lists "none".
Value networks_after_the_last(const containers::ContainerStatus& status) {
  containers::InspectResponse isolated;
  isolated.mutable_container()->mutable_spec()->set_network_mode("none");
  Value none = *container_details(isolated).find("NetworkSettings")->find("Networks")->find("none");
  if (!status.endpoints().empty()) {
    const common::Endpoint& endpoint = status.endpoints(0);
    none = reshaped(none, {{"NetworkID", endpoint.network_id()}, {"EndpointID", endpoint.id()}});
  }
  return Value::object({{"none", std::move(none)}});
}

// Docker writes null for the settings that are empty.
Value released_networks(Value networks, const containers::Container& container) {
  const auto& attachments = container.spec().networks();
  if (attachments.size() == 1 && attachments[0].network() == "none") {
    networks = networks_after_the_last(container.status());
  }
  Value::Object& members = *networks.mutable_object();
  for (const containers::Attachment& network : container.spec().networks()) {
    // A task's container refers to its networks by ID.
    const auto info = container.status().networks().find(network.network());
    const bool named = info != container.status().networks().end() && !info->second.name().empty();
    const std::string& name = named ? info->second.name() : network.network();
    const auto shown = std::ranges::find(members, name, &Value::Object::value_type::first);
    if (shown == members.end()) continue;
    const common::EndpointSpec& spec = network.spec();
    shown->second = reshaped(shown->second, {{"Aliases", list_value(spec.aliases())},
                                             {"IPAMConfig", ipam_config_value(spec)},
                                             {"Links", list_value(spec.names().links())},
                                             {"DriverOpts", map_value(spec.driver_options())}});
  }
  return networks;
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
       {"NetworkSettings.Ports", ports},
       {"NetworkSettings.Networks",
        released_networks(*docker.find("NetworkSettings")->find("Networks"), container)}});
}

}  // namespace shoal::cli
