#include "model/settings/service_ports.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "model/port.h"
#include "model/settings/kinds.h"
#include "model/settings/option_values.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_shapes.h"
#include "model/wire/common_wire.h"
#include "model/wire/service_wire.h"

namespace shoal::settings {
namespace {

// Parses "published=8080,target=80,...". The fields that only services have go into `port`.
Result<PortSpec> parse_long_port(const std::string& text, manager::ServicePort& port) {
  std::map<std::string, std::string> fields = {
      {"ip", ""}, {"published", ""}, {"target", ""}, {"protocol", "tcp"}};
  const auto take = [&](const std::string& key, const std::string& typed) -> Result<bool> {
    const std::string value = to_lowercase(typed);
    if (key == "mode" && (value == "ingress" || value == "host")) {
      port.mode = value == "host" ? manager::PublishMode::kHost : manager::PublishMode::kIngress;
    } else if (key == "traffic" && (value == "local" || value == "cluster")) {
      port.prefer_local = value == "local";
    } else if (fields.contains(key) && !value.empty()) {
      fields[key] = value;
    } else {
      return false;
    }
    return true;
  };
  SHOAL_TRY(for_each_field(text,
                           "expected published=PORT, target=PORT, protocol=tcp|udp|sctp, "
                           "mode=ingress|host, traffic=cluster|local or ip=ADDRESS",
                           take));
  if (fields["target"].empty()) {
    return invalid_port(text, "the target port is missing: add a field such as target=80");
  }
  return parse_port_fields(
      text, {fields["ip"], fields["published"], fields["target"], fields["protocol"]});
}

using ServicePorts = google::protobuf::RepeatedPtrField<services::Port>;

// Two entries with the same identity publish the same port, perhaps on different addresses.
using PortIdentity = std::tuple<uint32_t, uint32_t, int, int>;

PortIdentity identity_of(const services::Port& port) {
  return {port.target(), port.published(), port.protocol(),
          port.published() == 0 ? static_cast<int>(port.mode()) : 0};
}

// Removes the entries whose target port and protocol one of `texts` names, as in "80" or "80/udp".
Status remove_ports(const std::vector<std::string>& texts, ServicePorts& ports) {
  std::set<std::pair<uint32_t, int>> targets;
  for (const std::string& text : texts) {
    ServicePorts named;
    SHOAL_TRY(add_ports(text, named));
    for (const services::Port& port : named) {
      if (port.published() != 0 && text.find('=') == text.npos) {
        return invalid_argument(
            "invalid value \"" + text +
            "\" for --publish-rm: expected a target port, such as 80 or 80/udp");
      }
      targets.emplace(port.target(), port.protocol());
    }
  }
  const auto is_named = [&targets](const services::Port& port) {
    return targets.contains({port.target(), port.protocol()});
  };
  ports.erase(std::remove_if(ports.begin(), ports.end(), is_named), ports.end());
  return ok_status();
}

Status change_ports(const ListFlag& flag, Message& message) {
  ServicePorts& ports = *service_in(message).mutable_ports();
  SHOAL_TRY(remove_ports(flag.remove, ports));
  ServicePorts added;
  for (const std::string& text : flag.add) {
    SHOAL_TRY(add_ports(text, added));
    // The daemon has the same limit. Stopping here avoids expanding further ranges.
    if (static_cast<size_t>(added.size()) <= manager::wire::kMaxPublished) continue;
    return invalid_argument("too many published ports: " + std::to_string(added.size()) +
                            " (the limit is " + std::to_string(manager::wire::kMaxPublished) + ")");
  }
  std::map<PortIdentity, const services::Port*> latest;
  for (const services::Port& port : added) {
    const services::Port*& entry = latest[identity_of(port)];
    if (entry != nullptr && entry->address() != port.address()) {
      return invalid_argument(
          "port " + std::to_string(port.target()) +
          " is published twice with different addresses: use a different published port for each "
          "address, or omit the address to publish on all");
    }
    entry = &port;
  }
  const auto is_replaced = [&latest](const services::Port& port) {
    return latest.contains(identity_of(port));
  };
  ports.erase(std::remove_if(ports.begin(), ports.end(), is_replaced), ports.end());
  for (const services::Port& port : added) {
    if (latest.at(identity_of(port)) == &port) *ports.Add() = port;
  }
  return ok_status();
}

Status read_service_ports(const Reading& reading) {
  for (const JsonInput& item : reading.in.items()) {
    services::Port& port = *service_in(reading.message).add_ports();
    item["Name"].value();  // It only describes the port.
    port.set_protocol(
        static_cast<services::Protocol>(read_choice(item["Protocol"], "tcp udp sctp")));
    port.set_target(item["TargetPort"].uint32());
    port.set_published(item["PublishedPort"].uint32());
    port.set_mode(
        static_cast<services::PublishMode>(read_choice(item["PublishMode"], "ingress host")));
  }
  return ok_status();
}

Value write_service_ports(const Writing& writing) {
  Value out = Value::array();
  for (const services::Port& port : service_in(writing.message).ports()) {
    out.push(service_port_value(port));
  }
  return out;
}

}  // namespace

constexpr Codec kServicePorts{.read = read_service_ports,
                              .write = write_service_ports,
                              .flag_kind = FlagKind::kList,
                              .edit = change_ports};

Status add_ports(const std::string& text, google::protobuf::RepeatedPtrField<services::Port>& to) {
  manager::ServicePort port;
  const bool is_long = text.find('=') != text.npos;
  const PortSpec spec = SHOAL_TRY(is_long ? parse_long_port(text, port) : parse_port_spec(text));
  port.protocol = spec.protocol;
  port.address = spec.host_ip;
  // As in Swarm, each port of a published range is forwarded to a single target port.
  const size_t count = spec.host.value_or(spec.port).size();
  for (size_t i = 0; i < count; ++i) {
    port.target = static_cast<uint16_t>(spec.port.first + (spec.port.size() == 1 ? 0 : i));
    if (spec.host) port.published = static_cast<uint16_t>(spec.host->first + i);
    *to.Add() = manager::wire::to_wire(port);
  }
  return ok_status();
}

const char* protocol_text(services::Protocol protocol) {
  if (protocol == services::UDP) return "udp";
  return protocol == services::SCTP ? "sctp" : "tcp";
}

Value service_port_value(const services::Port& port) {
  Value out = Value::object({{"Protocol", protocol_text(port.protocol())},
                             {"TargetPort", port.target()},
                             {"PublishedPort", port.published()},
                             {"PublishMode", port.mode() == services::HOST ? "host" : "ingress"}});
  if (!port.address().empty()) out.set("Address", port.address());
  if (port.prefer_local()) out.set("Traffic", "local");
  return out;
}

std::string shapes::port_key(const Message& port) {
  services::Port visible = static_cast<const services::Port&>(port);
  visible.clear_address();
  visible.clear_prefer_local();
  return visible.SerializeAsString();
}

}  // namespace shoal::settings
