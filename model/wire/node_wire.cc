#include "model/nat.h"
#include "model/placement/runtime.h"
#include "model/released_sentences.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"

namespace shoal::manager::wire {

common::NodeState to_wire(NodeState state) {
  switch (state) {
    case NodeState::kUnknown:
      return common::NODE_STATE_UNKNOWN;
    case NodeState::kReady:
      return common::NODE_STATE_READY;
    case NodeState::kDown:
      return common::NODE_STATE_DOWN;
  }
  return common::NODE_STATE_UNKNOWN;
}

Result<NodeState> from_wire(common::NodeState state) {
  if (state == common::NODE_STATE_UNKNOWN) return NodeState::kUnknown;
  if (state == common::NODE_STATE_READY) return NodeState::kReady;
  if (state == common::NODE_STATE_DOWN) return NodeState::kDown;
  return invalid_argument("the node's state must be unknown, ready or down");
}

WireResources to_wire(const GenericResources& resources) {
  WireResources out;
  for (const GenericResource& resource : resources) {
    common::GenericResource& added = *out.Add();
    added.set_kind(resource.kind);
    added.set_count(resource.count);
    added.set_name(resource.name);
  }
  return out;
}

// The bounds admit all that an older manager keeps as unknown fields of a node's description.
Result<GenericResources> from_wire(const WireResources& resources) {
  return list<GenericResource>(
      resources, "generic resources", kMaxUnknown,
      [](const common::GenericResource& resource) -> Result<GenericResource> {
        GenericResource out;
        out.kind = SHOAL_TRY(text(resource.kind(), "the kind", kMaxUnknown));
        out.count = resource.count();
        out.name = SHOAL_TRY(text(resource.name(), "the name", kMaxUnknown));
        return out;
      });
}

common::NodeSpec to_wire(const NodeSpec& spec) {
  common::NodeSpec out;
  out.set_role(to_wire(spec.role));
  out.set_availability(to_wire(spec.availability));
  out.mutable_labels()->insert(spec.labels.begin(), spec.labels.end());
  out.set_name(spec.name);
  put_unknown(spec.unknown, out);
  return out;
}

Result<NodeSpec> from_wire(const common::NodeSpec& spec) {
  NodeSpec out;
  out.role = SHOAL_TRY(from_wire(spec.role()));
  out.availability = SHOAL_TRY(from_wire(spec.availability()));
  out.labels = SHOAL_TRY(labels(spec.labels(), "labels"));
  out.name = SHOAL_TRY(text(spec.name(), "the node's name", kMaxText));
  out.unknown = SHOAL_TRY(unknown_of(spec));
  return out;
}

common::NodeDescription to_wire(const NodeDescription& description) {
  common::NodeDescription out;
  out.set_hostname(description.hostname);
  out.set_os(description.os);
  out.set_architecture(description.architecture);
  out.set_version(description.version);
  out.set_kernel(description.kernel);
  for (const std::string& feature : description.features) out.add_features(feature);
  for (const Prefix& route : description.host_routes) out.add_host_routes(route.str());
  out.set_state_version(description.state_version);
  out.set_tunnel_key(description.tunnel_key);
  out.set_nano_cpus(description.nano_cpus);
  out.set_memory(description.memory);
  out.set_roots_digest(description.roots_digest);
  out.set_certificate_expires_at(description.certificate_expires_at.nanoseconds);
  out.mutable_engine_labels()->insert(description.engine_labels.begin(),
                                      description.engine_labels.end());
  *out.mutable_generic_resources() = to_wire(description.generic_resources);
  for (const Prefix& each : description.local_ranges.subnets) out.add_local_subnets(each.str());
  for (const Prefix& each : description.local_ranges.pools) out.add_local_pools(each.str());
  for (const Ip& each : description.local_ranges.fixed) out.add_fixed_addresses(each.str());
  out.set_fixed_addresses_unknown(description.local_ranges.fixed_unknown);
  for (const std::string& name : description.runtimes) out.add_runtimes(name);
  put_unknown(description.unknown, out);
  return out;
}

Result<NodeDescription> from_wire(const common::NodeDescription& description) {
  NodeDescription out;
  out.hostname = SHOAL_TRY(text(description.hostname(), "the hostname", kMaxText));
  out.os = SHOAL_TRY(text(description.os(), "the operating system", kMaxText));
  out.architecture = SHOAL_TRY(text(description.architecture(), "the architecture", kMaxText));
  out.version = SHOAL_TRY(text(description.version(), "the version", kMaxText));
  out.kernel = SHOAL_TRY(text(description.kernel(), "the kernel", kMaxText));
  out.features = SHOAL_TRY(list<std::string>(
      description.features(), "features", kMaxList,
      [](const std::string& feature) { return text(feature, "a feature", kMaxText); }));
  out.host_routes =
      SHOAL_TRY(list<Prefix>(description.host_routes(), "host routes", kMaxList,
                             [](const std::string& route) { return Prefix::parse(route); }));
  out.state_version = description.state_version();
  // As much as a manager that does not know the field keeps: what one applied, all can read.
  out.tunnel_key = SHOAL_TRY(text(description.tunnel_key(), "the tunnel key", kMaxUnknown));
  out.nano_cpus = description.nano_cpus();
  out.memory = description.memory();
  out.roots_digest = SHOAL_TRY(text(description.roots_digest(), "the roots digest", kMaxUnknown));
  out.certificate_expires_at = {description.certificate_expires_at()};
  out.engine_labels.insert(description.engine_labels().begin(), description.engine_labels().end());
  out.generic_resources = SHOAL_TRY(from_wire(description.generic_resources()));
  // As for the tunnel key, the bound is that of a manager that does not know the fields.
  size_t bytes = 0;
  for (const auto& [key, value] : out.engine_labels) bytes += 1 + key.size() + value.size();
  for (const GenericResource& one : out.generic_resources) {
    bytes += one.kind.size() + one.name.size();
  }
  if (bytes > kMaxUnknown) {
    return invalid_argument("the engine labels and generic resources of the node are too long");
  }
  // A manager that does not know these fields accepts any value, so none is an error here.
  const auto prefixes = [](const auto& texts) {
    std::vector<Prefix> parsed;
    for (const std::string& each : texts) {
      const Result<Prefix> prefix = Prefix::parse(each);
      if (prefix && parsed.size() < kMaxHostRoutes) parsed.push_back(*prefix);
    }
    return parsed;
  };
  out.local_ranges = {prefixes(description.local_subnets()), prefixes(description.local_pools())};
  for (const std::string& text : description.fixed_addresses()) {
    if (out.local_ranges.fixed.size() == kMaxFixedAddresses) break;
    if (const auto ip = Ip::parse(text)) out.local_ranges.fixed.push_back(*ip);
  }
  out.local_ranges.fixed_unknown = description.fixed_addresses_unknown();
  for (const std::string& name : description.runtimes()) {
    if (check_runtime_name(name) && out.runtimes.size() < kMaxList) out.runtimes.push_back(name);
  }
  out.unknown = SHOAL_TRY(unknown_of(description));
  return out;
}

common::NodeAddresses to_wire(const NodeAddresses& addresses) {
  common::NodeAddresses out;
  if (addresses.control) out.set_control(addresses.control->str());
  if (addresses.gossip) out.set_gossip(addresses.gossip->str());
  if (addresses.data_path) out.set_data_path(addresses.data_path->str());
  if (addresses.nat_address) out.set_nat_address(addresses.nat_address->str());
  if (addresses.virtual_address) out.set_virtual_address(addresses.virtual_address->str());
  for (const std::string& each : addresses.alternates) out.add_alternates(each);
  put_unknown(addresses.unknown, out);
  return out;
}

Result<NodeAddresses> from_wire(const common::NodeAddresses& addresses) {
  const auto address = [](const std::string& value,
                          const char* field) -> Result<std::optional<HostPort>> {
    if (value.empty()) return std::optional<HostPort>();
    auto result = HostPort::parse(value);
    if (!result) return result.error().wrap(field);
    return std::optional<HostPort>(*result);
  };
  NodeAddresses out;
  out.control = SHOAL_TRY(address(addresses.control(), "the control address"));
  out.gossip = SHOAL_TRY(address(addresses.gossip(), "the gossip address"));
  out.data_path = SHOAL_TRY(optionally_parsed<Ip>(addresses.data_path(), "the data path address"));
  out.nat_address = SHOAL_TRY(optionally_parsed<Ip>(addresses.nat_address(), "the NAT address"));
  out.virtual_address =
      SHOAL_TRY(optionally_parsed<Ip>(addresses.virtual_address(), "the virtual address"));
  constexpr size_t kMaxHostAndPort = 260;
  for (const std::string& each : addresses.alternates()) {
    if (each.size() <= kMaxHostAndPort && out.alternates.size() < kMaxAlternates) {
      out.alternates.push_back(each);
    }
  }
  out.unknown = SHOAL_TRY(unknown_of(addresses));
  return out;
}

common::NodeStatus to_wire(const NodeStatus& status) {
  common::NodeStatus out;
  out.set_state(to_wire(status.state));
  out.set_message(status.message);
  for (const auto& [kind, until] : status.conditions) {
    common::NodeCondition& condition = *out.add_conditions();
    condition.set_kind(static_cast<uint32_t>(kind));
    condition.set_until(until.nanoseconds);
  }
  put_unknown(status.unknown, out);
  return out;
}

NodeConditions conditions_of(const common::NodeStatus& status) {
  if (status.conditions().empty()) return released_conditions(status.message());
  NodeConditions out;
  for (const common::NodeCondition& condition : status.conditions()) {
    out.emplace(static_cast<NodeCondition>(condition.kind()), WallTime{condition.until()});
  }
  return out;
}

Result<NodeStatus> from_wire(const common::NodeStatus& status) {
  NodeStatus out;
  out.state = SHOAL_TRY(from_wire(status.state()));
  out.message = SHOAL_TRY(text(status.message(), "the status message", kMaxText));
  SHOAL_TRY(count(static_cast<size_t>(status.conditions_size()), "node conditions", kMaxList));
  out.conditions = conditions_of(status);
  out.unknown = SHOAL_TRY(unknown_of(status));
  return out;
}

common::NodeRecovery to_wire(const NodeRecovery& recovery) {
  common::NodeRecovery out;
  out.set_awaited_since(recovery.awaited_since.nanoseconds);
  for (const std::string& service : recovery.stopping) out.add_stopping(service);
  out.mutable_elsewhere()->insert(recovery.elsewhere.begin(), recovery.elsewhere.end());
  return out;
}

NodeRecovery recovery_of(const common::NodeRecovery& recovery) {
  return {{recovery.awaited_since()},
          {recovery.stopping().begin(), recovery.stopping().end()},
          {recovery.elsewhere().begin(), recovery.elsewhere().end()}};
}

common::Node to_wire(const Node& node) {
  common::Node out;
  out.set_id(node.id.str());
  *out.mutable_spec() = to_wire(node.spec);
  *out.mutable_description() = to_wire(node.description);
  *out.mutable_addresses() = to_wire(node.addresses);
  *out.mutable_status() = to_wire(node.status);
  if (node.raft_id != 0) out.mutable_manager()->set_raft_id(node.raft_id);
  out.set_created_at(node.created_at.nanoseconds);
  out.set_version(node.version);
  out.set_certified_role(to_wire(node.certified_role));
  if (!node.recovery.empty()) *out.mutable_recovery() = to_wire(node.recovery);
  put_unknown(node.unknown, out);
  return out;
}

Result<Node> from_wire(const common::Node& node) {
  Node out;
  out.id = SHOAL_TRY(NodeId::parse(node.id()));
  out.spec = SHOAL_TRY(from_wire(node.spec()));
  out.description = SHOAL_TRY(from_wire(node.description()));
  out.addresses = SHOAL_TRY(from_wire(node.addresses()));
  out.status = SHOAL_TRY(from_wire(node.status()));
  out.raft_id = node.manager().raft_id();
  out.created_at = {node.created_at()};
  out.version = node.version();
  out.certified_role = SHOAL_TRY(from_wire(node.certified_role()));
  out.recovery = recovery_of(node.recovery());
  out.unknown = SHOAL_TRY(unknown_of(node));
  return out;
}

}  // namespace shoal::manager::wire
