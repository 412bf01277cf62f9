#include "api/view/container_documents.h"

#include <algorithm>
#include <string>

#include "api/view/container_ports.h"
#include "api/view/container_view.h"
#include "base/types/ip.h"
#include "model/settings/container_json.h"

namespace shoal::cli {
namespace {

constexpr char kStorageDriver[] = "overlayfs";

// Go writes an empty slice that was never filled as null.
template <typename List>
Value list_or_null(const List& list) {
  return list.empty() ? Value() : list_value(list);
}

// One address family of an endpoint.
struct FamilyAddress {
  std::string ip;
  uint32_t prefix_length = 0;
  std::string gateway;
};

FamilyAddress family_address(const common::Endpoint& endpoint, const containers::NetworkInfo& info,
                             bool v6) {
  const auto in_family = [&](const std::string& text) {
    return (text.find(':') != text.npos) == v6;
  };
  FamilyAddress out;
  const auto address = std::ranges::find_if(endpoint.addresses(), in_family);
  if (address == endpoint.addresses().end()) return out;
  const Result<Prefix> subnet = Prefix::parse(*address);
  if (!subnet) return out;
  out.ip = subnet->ip.str();
  out.prefix_length = subnet->length;
  for (const std::string& text : info.gateways()) {
    const Result<Ip> gateway = Ip::parse(text);
    if (gateway && subnet->contains(*gateway)) out.gateway = text;
  }
  return out;
}

// These fields are in each network's entry. NetworkSettings repeats those of the default bridge.
void add_address_fields(const common::Endpoint& endpoint, const containers::NetworkInfo& info,
                        const std::string& requested_mac, Value& out) {
  FamilyAddress v4 = family_address(endpoint, info, false);
  FamilyAddress v6 = family_address(endpoint, info, true);
  out.set("EndpointID", endpoint.id());
  out.set("Gateway", std::move(v4.gateway));
  out.set("IPAddress", std::move(v4.ip));
  out.set("IPPrefixLen", v4.prefix_length);
  out.set("IPv6Gateway", std::move(v6.gateway));
  out.set("GlobalIPv6Address", std::move(v6.ip));
  out.set("GlobalIPv6PrefixLen", v6.prefix_length);
  out.set("MacAddress", endpoint.mac().empty() ? requested_mac : endpoint.mac());
}

// What is known of one network of a container. The pointers refer into the container.
struct JoinedNetwork {
  std::string name;
  const containers::NetworkInfo* info = &containers::NetworkInfo::default_instance();
  const common::EndpointSpec* spec = &common::EndpointSpec::default_instance();
  const common::Endpoint* endpoint = &common::Endpoint::default_instance();
};

std::vector<JoinedNetwork> joined_networks(const containers::Container& container) {
  const containers::ContainerStatus& status = container.status();
  std::vector<JoinedNetwork> out;
  const auto add = [&](const std::string& reference) -> JoinedNetwork& {
    JoinedNetwork& network = out.emplace_back();
    const auto info = status.networks().find(reference);
    if (info != status.networks().end()) network.info = &info->second;
    network.name = network.info->name().empty() ? reference : network.info->name();
    return network;
  };
  const std::string& mode = container.spec().network_mode();
  if (mode == "host" || mode == "none") add(mode);
  // A task without networks is on the default bridge.
  if (container.spec().networks().empty() && !status.endpoints().empty()) {
    add("bridge").endpoint = &status.endpoints(0);
  }
  for (int i = 0; i < container.spec().networks_size(); ++i) {
    const containers::Attachment& attachment = container.spec().networks(i);
    if (attachment.network() == "none") continue;  // The container left its last network.
    JoinedNetwork& network = add(attachment.network());
    network.spec = &attachment.spec();
    if (i < status.endpoints_size()) network.endpoint = &status.endpoints(i);
    // Only the routing mesh can use an address there.
    if (network.info->ingress()) out.pop_back();
  }
  return out;
}

Value joined_network_document(const containers::Container& container,
                              const JoinedNetwork& network) {
  const common::EndpointSpec& spec = *network.spec;
  const bool has_ipam = !spec.addresses().empty() || !spec.link_local().empty();
  // Links on the default bridge are in HostConfig.
  const bool predefined = network.name == "bridge" || !container.spec().network_mode().empty();
  Value names;
  if (!predefined) {
    names.push(container.spec().name());
    for (const std::string& alias : spec.aliases()) {
      if (alias != container.spec().name()) names.push(alias);
    }
    const std::string& hostname = container.spec().hostname();
    const bool listed = std::ranges::count(spec.aliases(), hostname) != 0;
    if (!listed && hostname != container.spec().name()) names.push(hostname);
  }
  const std::string& id = network.endpoint->network_id();
  Value out = Value::object({{"IPAMConfig", has_ipam ? ipam_config_value(spec) : Value()},
                             {"Links", predefined ? Value() : list_or_null(spec.names().links())},
                             {"Aliases", list_or_null(spec.aliases())},
                             {"DriverOpts", map_or_null(spec.driver_options())},
                             {"GwPriority", spec.gateway_priority()},
                             {"DNSNames", std::move(names)},
                             {"NetworkID", id.empty() ? network.info->id() : id}});
  add_address_fields(*network.endpoint, *network.info, spec.mac(), out);
  return out;
}

Value joined_networks_document(const containers::Container& container) {
  Value out = Value::object({});
  for (const JoinedNetwork& network : joined_networks(container)) {
    out.set(network.name, joined_network_document(container, network));
  }
  return out;
}

// Maps each port to its bindings, or to null if it is only exposed.
Value port_map_document(const containers::Container& container) {
  Value::Object out;
  for (const ContainerPort& port : active_ports(container)) {
    std::string key = std::to_string(port.port) + "/" + port.protocol;
    if (out.empty() || out.back().first != key) out.emplace_back(std::move(key), Value());
    if (port.host_port == 0) continue;
    out.back().second.push(
        Value::object({{"HostIp", port.host_ip}, {"HostPort", std::to_string(port.host_port)}}));
  }
  return out;
}

Value network_settings_document(const containers::Container& container) {
  const uint32_t pid = container.status().pid();
  Value out = Value::object({{"Bridge", ""},
                             {"SandboxID", ""},
                             {"SandboxKey", pid ? "/proc/" + std::to_string(pid) + "/ns/net" : ""},
                             {"Ports", port_map_document(container)},
                             {"HairpinMode", false},
                             {"LinkLocalIPv6Address", ""},
                             {"LinkLocalIPv6PrefixLen", 0},
                             {"SecondaryIPAddresses", Value()},
                             {"SecondaryIPv6Addresses", Value()}});
  JoinedNetwork bridge;
  for (JoinedNetwork& network : joined_networks(container)) {
    if (network.name == "bridge") bridge = std::move(network);
  }
  add_address_fields(*bridge.endpoint, *bridge.info, "", out);
  out.set("Networks", joined_networks_document(container));
  return out;
}

Value mount_points_document(const containers::ContainerSpec& spec) {
  Value out = Value::array();
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.type() == "tmpfs" && mount.short_form()) continue;  // It is in HostConfig.Tmpfs.
    if (mount.type() == "bind" && mount.propagation().empty()) {
      const std::string& chosen = mount.default_propagation();
      out.push(reshaped(mount_point_value(mount),
                        {{"Propagation", chosen.empty() ? "rprivate" : chosen}}));
    } else {
      out.push(mount_point_value(mount));
    }
  }
  return out;
}

Value state_document(const containers::Container& container) {
  using containers::ContainerStatus;
  const ContainerStatus& status = container.status();
  // As in Docker, a container that waits for its restart counts as running.
  const bool running =
      status.state() == ContainerStatus::RUNNING || status.state() == ContainerStatus::RESTARTING;
  Value state = Value::object({{"Status", state_text(container)},
                               {"Running", running},
                               {"Paused", status.paused()},
                               {"Restarting", status.state() == ContainerStatus::RESTARTING},
                               {"OOMKilled", status.oom_killed()},
                               {"Pid", status.pid()},
                               {"ExitCode", status.exit_code()},
                               {"Error", status.error()},
                               {"StartedAt", container_time(status.started_at())},
                               {"FinishedAt", container_time(status.finished_at())}});
  if (!status.health().empty()) {
    Value log = Value::array();
    for (const containers::HealthCheckResult& check : status.health_log()) {
      log.push(Value::object({{"Start", container_time(check.started_at())},
                              {"End", container_time(check.finished_at())},
                              {"ExitCode", check.exit_code()},
                              {"Output", check.output()}}));
    }
    state.set("Health", Value::object({{"Status", status.health()},
                                       {"FailingStreak", status.failing_streak()},
                                       {"Log", std::move(log)}}));
  }
  state.set("Dead", false);
  return state;
}

}  // namespace

Value mount_point_value(const containers::Mount& mount) {
  const bool is_volume = mount.type() == "volume";
  Value out = Value::object({{"Type", mount.type()}});
  if (is_volume) out.set("Name", mount.source());
  out.set("Source", is_volume ? mount.volume_path() : mount.source());
  out.set("Destination", mount.target());
  if (is_volume) out.set("Driver", mount.volume_plugin().empty() ? "local" : mount.volume_plugin());
  out.set("Mode", mount.short_form() ? settings::short_mount_options(mount) : "");
  out.set("RW", !mount.read_only());
  out.set("Propagation", mount.propagation());
  return out;
}

Value ipam_config_value(const common::EndpointSpec& spec) {
  Value ipam = Value::object({});
  for (const std::string& address : spec.addresses()) {
    ipam.set(address.find(':') == address.npos ? "IPv4Address" : "IPv6Address", address);
  }
  if (!spec.link_local().empty()) ipam.set("LinkLocalIPs", list_value(spec.link_local()));
  return ipam;
}

Value container_summary(const containers::Container& container, WallTime now) {
  const containers::ContainerSpec& spec = container.spec();
  std::string command;
  for (const std::string& word : container.status().command()) {
    const bool quoted = !command.empty() && word.find(' ') != word.npos;
    command.append(command.empty() ? "" : " ").append(quoted ? "'" + word + "'" : word);
  }
  Value ports = Value::array();
  for (const ContainerPort& port : active_ports(container)) {
    Value entry = Value::object({{"PrivatePort", int{port.port}}, {"Type", port.protocol}});
    if (port.host_port != 0) {
      entry.set("IP", port.host_ip);
      entry.set("PublicPort", int{port.host_port});
    }
    ports.push(std::move(entry));
  }
  // The members are added one by one, because a braced list would copy the large ones.
  Value out;
  out.set("Id", container.id());
  out.set("Names", Value::array({Value("/" + spec.name())}));
  out.set("Image", spec.image());
  out.set("ImageID", container.image_digest());
  out.set("Command", std::move(command));
  out.set("Created", container.created_at() / 1'000'000'000);
  out.set("Ports", std::move(ports));
  out.set("Labels", map_value(spec.labels()));
  out.set("State", state_text(container));
  out.set("Status", status_text(container, now));
  out.set("HostConfig", Value::object({{"NetworkMode", settings::network_mode_text(spec)}}));
  Value networks;
  networks.set("Networks", joined_networks_document(container));
  out.set("NetworkSettings", std::move(networks));
  out.set("Mounts", mount_points_document(spec));
  return out;
}

Value container_details(const containers::InspectResponse& inspected) {
  const containers::Container& container = inspected.container();
  const auto& command = container.status().command();
  Value arguments = Value::array();
  for (int i = 1; i < command.size(); ++i) arguments.push(command.Get(i));
  Value config = settings::write_container(container);
  Value::Object& members = *config.mutable_object();
  const auto host = std::ranges::find(members, "HostConfig", &Value::Object::value_type::first);
  Value host_config = std::move(host->second);
  members.erase(host);
  return Value::object(
      {{"Id", container.id()},
       {"Created", container_time(container.created_at())},
       {"Path", command.empty() ? "" : command.Get(0)},
       {"Args", std::move(arguments)},
       {"State", state_document(container)},
       {"Image", container.image_digest()},
       {"ResolvConfPath", inspected.names_directory() + "/resolv.conf"},
       {"HostnamePath", inspected.names_directory() + "/hostname"},
       {"HostsPath", inspected.names_directory() + "/hosts"},
       {"LogPath", inspected.log_path()},
       {"Name", "/" + container.spec().name()},
       {"RestartCount", container.status().restarts()},
       {"Driver", kStorageDriver},
       {"Platform", "linux"},
       {"MountLabel", ""},
       {"ProcessLabel", ""},
       {"AppArmorProfile", inspected.apparmor_profile()},
       {"ExecIDs", list_or_null(inspected.exec_ids())},
       {"HostConfig", std::move(host_config)},
       {"GraphDriver", Value::object({{"Name", kStorageDriver}, {"Data", Value::object({})}})},
       {"Mounts", mount_points_document(container.spec())},
       {"Config", std::move(config)},
       {"NetworkSettings", network_settings_document(container)}});
}

void add_container_size(const containers::ContainerSize& size, Value& document) {
  document.set("SizeRw", size.written_bytes());
  document.set("SizeRootFs", size.total_bytes());
}

}  // namespace shoal::cli
