#include "model/wire/checks.h"
#include "model/wire/common_wire.h"

namespace shoal::manager::wire {
namespace {

Result<std::map<std::string, Ip>> auxiliary(
    const google::protobuf::Map<std::string, std::string>& values) {
  SHOAL_TRY(count(values.size(), "aux_addresses", kMaxList));
  std::map<std::string, Ip> out;
  for (const auto& [name, address] : values) {
    out.emplace(SHOAL_TRY(text(name, "the name of an auxiliary address", kMaxText)),
                SHOAL_TRY(parsed<Ip>(address, "an auxiliary address")));
  }
  return out;
}

void put_common(common::Subnet& out, const std::optional<Prefix>& ip_range,
                const std::map<std::string, Ip>& aux_addresses) {
  if (ip_range) out.set_ip_range(ip_range->str());
  for (const auto& [name, address] : aux_addresses) {
    (*out.mutable_aux_addresses())[name] = address.str();
  }
}

void put_network_edit(common::NetworkEdit& out, const NetworkEdit& edit) {
  if (edit.encrypted) out.set_encrypted(*edit.encrypted);
  out.set_back_end(edit.back_end);
  if (edit.attachable) out.set_attachable(*edit.attachable);
  for (const Prefix& subnet : edit.added_subnets) out.add_added_subnets(subnet.str());
  out.mutable_added_labels()->insert(edit.added_labels.begin(), edit.added_labels.end());
  for (const std::string& key : edit.removed_labels) out.add_removed_labels(key);
}

Result<NetworkEdit> read_network_edit(const common::NetworkEdit& edit) {
  NetworkEdit out;
  if (edit.has_encrypted()) out.encrypted = edit.encrypted();
  out.back_end = SHOAL_TRY(text(edit.back_end(), "the encryption back end", kMaxText));
  if (edit.has_attachable()) out.attachable = edit.attachable();
  const auto parse = [](const std::string& subnet) { return Prefix::parse(subnet); };
  out.added_subnets = SHOAL_TRY(list<Prefix>(edit.added_subnets(), "subnets", kMaxList, parse));
  out.added_labels = SHOAL_TRY(labels(edit.added_labels(), "labels"));
  SHOAL_TRY(count(static_cast<size_t>(edit.removed_labels_size()), "removed labels", kMaxLabels));
  for (const std::string& key : edit.removed_labels()) {
    out.removed_labels.insert(SHOAL_TRY(text(key, "a removed label", kMaxLabelValue)));
  }
  return out;
}

}  // namespace

common::Subnet to_wire(const SubnetSpec& subnet) {
  common::Subnet out;
  if (subnet.subnet) out.set_subnet(subnet.subnet->str());
  if (subnet.gateway) out.set_gateway(subnet.gateway->str());
  put_common(out, subnet.ip_range, subnet.aux_addresses);
  put_unknown(subnet.unknown, out);
  return out;
}

Result<SubnetSpec> spec_from_wire(const common::Subnet& subnet) {
  SubnetSpec out;
  out.subnet = SHOAL_TRY(optionally_parsed<Prefix>(subnet.subnet(), "the subnet"));
  out.gateway = SHOAL_TRY(optionally_parsed<Ip>(subnet.gateway(), "the gateway"));
  out.ip_range = SHOAL_TRY(optionally_parsed<Prefix>(subnet.ip_range(), "the IP range"));
  out.aux_addresses = SHOAL_TRY(auxiliary(subnet.aux_addresses()));
  out.unknown = SHOAL_TRY(unknown_of(subnet));
  return out;
}

common::Subnet to_wire(const Subnet& subnet) {
  common::Subnet out;
  out.set_subnet(subnet.prefix.str());
  out.set_gateway(subnet.gateway.str());
  put_common(out, subnet.ip_range, subnet.aux_addresses);
  put_unknown(subnet.unknown, out);
  return out;
}

Result<Subnet> from_wire(const common::Subnet& subnet) {
  Subnet out;
  out.prefix = SHOAL_TRY(parsed<Prefix>(subnet.subnet(), "the subnet"));
  out.gateway = SHOAL_TRY(parsed<Ip>(subnet.gateway(), "the gateway"));
  out.ip_range = SHOAL_TRY(optionally_parsed<Prefix>(subnet.ip_range(), "the IP range"));
  out.aux_addresses = SHOAL_TRY(auxiliary(subnet.aux_addresses()));
  out.unknown = SHOAL_TRY(unknown_of(subnet));
  return out;
}

common::NetworkSpec to_wire(const NetworkSpec& spec) {
  common::NetworkSpec out;
  out.set_name(spec.name);
  out.set_driver(spec.driver);
  out.set_attachable(spec.attachable);
  out.set_internal(spec.internal);
  out.set_ingress(spec.ingress);
  out.set_ipv6(spec.ipv6);
  for (const SubnetSpec& subnet : spec.subnets) *out.add_subnets() = to_wire(subnet);
  out.mutable_options()->insert(spec.options.begin(), spec.options.end());
  out.mutable_labels()->insert(spec.labels.begin(), spec.labels.end());
  out.set_no_ipv4(spec.no_ipv4);
  out.set_ipam_driver(spec.ipam_driver);
  out.mutable_ipam_options()->insert(spec.ipam_options.begin(), spec.ipam_options.end());
  out.set_config_only(spec.config_only);
  out.set_config_from(spec.config_from);
  out.set_swarm_scope(spec.swarm_scope);
  out.set_no_ipv6(spec.no_ipv6);
  out.mutable_sent_options()->insert(spec.sent_options.begin(), spec.sent_options.end());
  put_unknown(spec.unknown, out);
  return out;
}

Result<NetworkSpec> from_wire(const common::NetworkSpec& spec) {
  NetworkSpec out;
  out.name = SHOAL_TRY(text(spec.name(), "the network's name", kMaxText));
  out.driver = SHOAL_TRY(text(spec.driver(), "the driver", kMaxText));
  if (out.driver.empty()) out.driver = "overlay";
  out.attachable = spec.attachable();
  out.internal = spec.internal();
  out.ingress = spec.ingress();
  out.ipv6 = spec.ipv6();
  out.subnets = SHOAL_TRY(
      list<SubnetSpec>(spec.subnets(), "subnets", kMaxList,
                       [](const common::Subnet& subnet) { return spec_from_wire(subnet); }));
  out.options = SHOAL_TRY(labels(spec.options(), "options"));
  out.labels = SHOAL_TRY(labels(spec.labels(), "labels"));
  out.no_ipv4 = spec.no_ipv4();
  out.ipam_driver = SHOAL_TRY(text(spec.ipam_driver(), "the IPAM driver", kMaxText));
  out.ipam_options = SHOAL_TRY(labels(spec.ipam_options(), "IPAM options"));
  out.config_only = spec.config_only();
  out.config_from = SHOAL_TRY(text(spec.config_from(), "the config-only network's name", kMaxText));
  out.swarm_scope = spec.swarm_scope();
  out.no_ipv6 = spec.no_ipv6();
  out.sent_options = SHOAL_TRY(labels(spec.sent_options(), "options"));
  out.unknown = SHOAL_TRY(unknown_of(spec));
  return out;
}

common::NetworkUpdate to_wire(const NetworkUpdate& update) {
  common::NetworkUpdate out;
  out.set_stage(static_cast<common::NetworkUpdate::Stage>(update.stage));
  out.set_from_transport(static_cast<common::NetworkUpdate::Transport>(update.from));
  out.set_to_transport(static_cast<common::NetworkUpdate::Transport>(update.to));
  out.set_id(update.id);
  if (update.edit != NetworkEdit()) put_network_edit(*out.mutable_edit(), update.edit);
  out.set_force(update.force);
  out.set_refusal(update.refusal);
  for (const NodeId& node : update.unconfirmed) out.add_unconfirmed(node.str());
  out.set_problem(update.problem);
  return out;
}

Result<NetworkUpdate> from_wire(const common::NetworkUpdate& update) {
  if (!common::NetworkUpdate::Stage_IsValid(update.stage()) ||
      !common::NetworkUpdate::Transport_IsValid(update.from_transport()) ||
      !common::NetworkUpdate::Transport_IsValid(update.to_transport())) {
    return invalid_argument("the network's update has an unknown stage or transport");
  }
  NetworkUpdate out;
  out.stage = static_cast<NetworkUpdate::Stage>(update.stage());
  out.from = static_cast<OverlayTransport>(update.from_transport());
  out.to = static_cast<OverlayTransport>(update.to_transport());
  out.id = update.id();
  out.edit = SHOAL_TRY(read_network_edit(update.edit()));
  out.force = update.force();
  out.refusal = SHOAL_TRY(text(update.refusal(), "the update's refusal", kMaxLabelValue));
  const auto parse = [](const std::string& id) { return NodeId::parse(id); };
  out.unconfirmed =
      SHOAL_TRY(list<NodeId>(update.unconfirmed(), "unconfirmed nodes", kMaxUpdateNodes, parse));
  out.problem = SHOAL_TRY(text(update.problem(), "the update's problem", kMaxLabelValue));
  return out;
}

common::Network to_wire(const Network& network) {
  common::Network out;
  out.set_id(network.id.str());
  *out.mutable_spec() = to_wire(network.spec);
  for (const Subnet& subnet : network.subnets) *out.add_subnets() = to_wire(subnet);
  out.set_vni(network.vni.value);
  out.set_created_at(network.created_at.nanoseconds);
  out.set_updated_at(network.updated_at.nanoseconds);
  out.set_version(network.version);
  out.set_removed_name(network.removed_name);
  if (network.update != NetworkUpdate()) *out.mutable_update() = to_wire(network.update);
  put_unknown(network.unknown, out);
  return out;
}

Result<Network> from_wire(const common::Network& network) {
  Network out;
  out.id = SHOAL_TRY(NetworkId::parse(network.id()));
  out.spec = SHOAL_TRY(from_wire(network.spec()));
  out.subnets =
      SHOAL_TRY(list<Subnet>(network.subnets(), "subnets", kMaxList,
                             [](const common::Subnet& subnet) { return from_wire(subnet); }));
  if (network.vni() > Vni::kMax) {
    return invalid_argument("VNI " + std::to_string(network.vni()) + " does not fit in 24 bits");
  }
  out.vni = Vni{network.vni()};
  out.created_at = {network.created_at()};
  out.updated_at = {network.updated_at()};
  out.version = network.version();
  out.removed_name = SHOAL_TRY(text(network.removed_name(), "the network's former name", kMaxText));
  if (network.has_update()) out.update = SHOAL_TRY(from_wire(network.update()));
  out.unknown = SHOAL_TRY(unknown_of(network));
  return out;
}

}  // namespace shoal::manager::wire
