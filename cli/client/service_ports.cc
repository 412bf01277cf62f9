#include "cli/client/service_spec.h"
#include "cli/commands/option_values.h"
#include "model/port.h"
#include "model/wire/service_wire.h"

namespace shoal::cli {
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

}  // namespace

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

}  // namespace shoal::cli
