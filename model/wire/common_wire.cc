#include "model/wire/common_wire.h"

#include "model/mac_address.h"
#include "model/rules/rules.h"
#include "model/wire/checks.h"

namespace shoal::manager::wire {

Result<std::map<std::string, std::string>> labels(
    const google::protobuf::Map<std::string, std::string>& values, const char* field) {
  SHOAL_TRY(count(values.size(), field, kMaxLabels));
  std::map<std::string, std::string> out;
  for (const auto& [key, value] : values) {
    const bool is_policy = is_long_policy_label(key, value);
    out.emplace(SHOAL_TRY(text(key, field, kMaxText)),
                SHOAL_TRY(is_policy ? text(value, key.c_str(), kMaxPolicyText)
                                    : text(value, field, kMaxLabelValue)));
  }
  return out;
}

common::Role to_wire(Role role) {
  return role == Role::kManager ? common::ROLE_MANAGER : common::ROLE_WORKER;
}

Result<Role> from_wire(common::Role role) {
  if (role == common::ROLE_WORKER) return Role::kWorker;
  if (role == common::ROLE_MANAGER) return Role::kManager;
  return invalid_argument("the role must be worker or manager");
}

common::Availability to_wire(Availability availability) {
  switch (availability) {
    case Availability::kActive:
      return common::AVAILABILITY_ACTIVE;
    case Availability::kPause:
      return common::AVAILABILITY_PAUSE;
    case Availability::kDrain:
      return common::AVAILABILITY_DRAIN;
  }
  return common::AVAILABILITY_ACTIVE;
}

Result<Availability> from_wire(common::Availability availability) {
  if (availability == common::AVAILABILITY_ACTIVE) return Availability::kActive;
  if (availability == common::AVAILABILITY_PAUSE) return Availability::kPause;
  if (availability == common::AVAILABILITY_DRAIN) return Availability::kDrain;
  return invalid_argument("the availability must be active, pause or drain");
}

namespace {

using Strings = google::protobuf::RepeatedPtrField<std::string>;

void put(const std::vector<std::string>& values, Strings* out) {
  for (const std::string& value : values) *out->Add() = value;
}

Result<std::vector<std::string>> texts(const Strings& values, const char* field, const char* one) {
  return list<std::string>(values, field, kMaxList,
                           [&](const std::string& value) { return text(value, one, kMaxText); });
}

common::NameSettings to_wire(const NameSettings& names) {
  common::NameSettings out;
  out.set_hostname(names.hostname);
  put(names.links, out.mutable_links());
  for (const ZonedIp& server : names.servers) out.add_servers(server.str());
  put(names.search, out.mutable_search());
  put(names.options, out.mutable_options());
  put(names.hosts, out.mutable_hosts());
  put_unknown(names.unknown, out);
  return out;
}

Result<NameSettings> from_wire(const common::NameSettings& names) {
  NameSettings out;
  out.hostname = SHOAL_TRY(text(names.hostname(), "the hostname", kMaxText));
  out.links = SHOAL_TRY(texts(names.links(), "links", "a link"));
  out.servers = SHOAL_TRY(list<ZonedIp>(names.servers(), "DNS servers", kMaxList,
                                        [](const std::string& ip) { return ZonedIp::parse(ip); }));
  out.search = SHOAL_TRY(texts(names.search(), "search domains", "a search domain"));
  out.options = SHOAL_TRY(texts(names.options(), "DNS options", "a DNS option"));
  out.hosts = SHOAL_TRY(texts(names.hosts(), "extra hosts", "an extra host"));
  out.unknown = SHOAL_TRY(unknown_of(names));
  return out;
}

}  // namespace

common::PolicyText to_wire(const PolicyText& policy) {
  common::PolicyText out;
  if (policy.in) out.set_in(*policy.in);
  if (policy.out) out.set_out(*policy.out);
  if (policy.published) out.set_published(*policy.published);
  out.set_audit(policy.audit);
  put_unknown(policy.unknown, out);
  return out;
}

Result<PolicyText> from_wire(const common::PolicyText& policy) {
  PolicyText out;
  if (policy.has_in()) out.in = SHOAL_TRY(text(policy.in(), "shoal.allow.in", kMaxPolicyText));
  if (policy.has_out()) out.out = SHOAL_TRY(text(policy.out(), "shoal.allow.out", kMaxPolicyText));
  if (policy.has_published()) {
    out.published = SHOAL_TRY(text(policy.published(), "shoal.allow.published", kMaxPolicyText));
  }
  out.audit = policy.audit();
  out.unknown = SHOAL_TRY(unknown_of(policy));
  return out;
}

common::EndpointSpec to_wire(const EndpointSpec& spec) {
  common::EndpointSpec out;
  out.set_name(spec.name);
  for (const std::string& alias : spec.aliases) out.add_aliases(alias);
  for (const Ip& address : spec.addresses) out.add_addresses(address.str());
  for (const std::string& port : spec.ports) out.add_ports(port);
  if (spec.names != NameSettings()) *out.mutable_names() = to_wire(spec.names);
  out.mutable_driver_options()->insert(spec.driver_options.begin(), spec.driver_options.end());
  out.set_gateway_priority(spec.gateway_priority);
  for (const Ip& address : spec.link_local) out.add_link_local(address.str());
  if (spec.mac) out.set_mac(spec.mac->str());
  if (spec.policy != PolicyText()) *out.mutable_policy() = to_wire(spec.policy);
  put_unknown(spec.unknown, out);
  return out;
}

Result<EndpointSpec> from_wire(const common::EndpointSpec& spec) {
  EndpointSpec out;
  out.name = SHOAL_TRY(text(spec.name(), "the endpoint's name", kMaxText));
  out.aliases = SHOAL_TRY(list<std::string>(
      spec.aliases(), "aliases", kMaxList,
      [](const std::string& alias) { return text(alias, "an alias", kMaxText); }));
  out.addresses = SHOAL_TRY(list<Ip>(spec.addresses(), "addresses", kMaxList,
                                     [](const std::string& ip) { return Ip::parse(ip); }));
  out.ports =
      SHOAL_TRY(list<std::string>(spec.ports(), "ports", kMaxList, [](const std::string& port) {
        return text(port, "a port to publish", kMaxText);
      }));
  out.names = SHOAL_TRY(from_wire(spec.names()));
  out.driver_options = SHOAL_TRY(labels(spec.driver_options(), "driver options"));
  out.gateway_priority = spec.gateway_priority();
  out.policy = SHOAL_TRY(from_wire(spec.policy()));
  if (!spec.mac().empty()) out.mac = SHOAL_TRY(parse_endpoint_mac(spec.mac()));
  out.link_local = SHOAL_TRY(list<Ip>(spec.link_local(), "link-local addresses", kMaxList,
                                      [](const std::string& ip) { return Ip::parse(ip); }));
  out.unknown = SHOAL_TRY(unknown_of(spec));
  return out;
}

common::Endpoint to_wire(const Endpoint& endpoint) {
  common::Endpoint out;
  out.set_id(endpoint.id.str());
  out.set_network_id(endpoint.network_id.str());
  out.set_node_id(endpoint.node_id.str());
  *out.mutable_spec() = to_wire(endpoint.spec);
  for (const Prefix& address : endpoint.addresses) out.add_addresses(address.str());
  out.set_mac(endpoint.mac.str());
  out.set_created_at(endpoint.created_at.nanoseconds);
  out.set_version(endpoint.version);
  for (const std::string& port : endpoint.ports) out.add_ports(port);
  out.set_service_id(endpoint.service_id.str());
  out.set_task_id(endpoint.task_id.str());
  put_unknown(endpoint.unknown, out);
  return out;
}

Result<Endpoint> from_wire(const common::Endpoint& endpoint) {
  Endpoint out;
  out.id = SHOAL_TRY(EndpointId::parse(endpoint.id()));
  out.network_id = SHOAL_TRY(NetworkId::parse(endpoint.network_id()));
  out.service_id = SHOAL_TRY(optional_id<ServiceId>(endpoint.service_id()));
  out.task_id = SHOAL_TRY(optional_id<TaskId>(endpoint.task_id()));
  if (out.service_id.empty() || !endpoint.node_id().empty()) {
    out.node_id = SHOAL_TRY(NodeId::parse(endpoint.node_id()));
  }
  out.spec = SHOAL_TRY(from_wire(endpoint.spec()));
  out.addresses =
      SHOAL_TRY(list<Prefix>(endpoint.addresses(), "the endpoint's addresses", kMaxList,
                             [](const std::string& address) { return Prefix::parse(address); }));
  out.mac = SHOAL_TRY(parsed<Mac>(endpoint.mac(), "the endpoint's MAC"));
  out.created_at = {endpoint.created_at()};
  out.version = endpoint.version();
  out.ports = SHOAL_TRY(list<std::string>(
      endpoint.ports(), "the endpoint's ports", kMaxPublished,
      [](const std::string& port) { return text(port, "a published port", kMaxText); }));
  out.unknown = SHOAL_TRY(unknown_of(endpoint));
  return out;
}

common::ClusterSettings to_wire(const ClusterSettings& settings) {
  common::ClusterSettings out;
  out.mutable_labels()->insert(settings.labels.begin(), settings.labels.end());
  if (settings.task_history) out.set_task_history(*settings.task_history);
  if (settings.snapshot_interval) out.set_snapshot_interval(*settings.snapshot_interval);
  if (settings.kept_log_entries) out.set_kept_log_entries(*settings.kept_log_entries);
  if (settings.eviction_hold) out.set_eviction_hold(settings.eviction_hold->count());
  if (settings.encrypt_by_default) out.set_encrypt_by_default(*settings.encrypt_by_default);
  out.set_force_rotate(settings.force_rotate);
  out.set_updated_at(settings.updated_at.nanoseconds);
  put_unknown(settings.unknown, out);
  return out;
}

Result<ClusterSettings> from_wire(const common::ClusterSettings& settings) {
  ClusterSettings out;
  out.labels = SHOAL_TRY(labels(settings.labels(), "labels"));
  if (settings.has_task_history()) out.task_history = settings.task_history();
  if (settings.has_snapshot_interval()) out.snapshot_interval = settings.snapshot_interval();
  if (settings.has_kept_log_entries()) out.kept_log_entries = settings.kept_log_entries();
  if (settings.has_eviction_hold()) out.eviction_hold = Duration(settings.eviction_hold());
  if (settings.has_encrypt_by_default()) out.encrypt_by_default = settings.encrypt_by_default();
  out.force_rotate = settings.force_rotate();
  out.updated_at = {settings.updated_at()};
  out.unknown = SHOAL_TRY(unknown_of(settings));
  return out;
}

common::GossipKeyRing to_wire(const GossipKeyRing& ring) {
  common::GossipKeyRing out;
  for (const GossipKey& key : ring.keys) {
    auto* item = out.add_keys();
    item->set_id(key.id);
    item->set_key(key.key);
  }
  out.set_primary(static_cast<uint32_t>(ring.primary));
  put_unknown(ring.unknown, out);
  return out;
}

Result<GossipKeyRing> from_wire(const common::GossipKeyRing& ring) {
  GossipKeyRing out;
  out.keys = SHOAL_TRY(
      list<GossipKey>(ring.keys(), "the gossip key ring", kMaxGossipKeys,
                      [](const common::GossipKeyRing::Key& key) -> Result<GossipKey> {
                        if (key.key().size() != kGossipKeySize) {
                          return invalid_argument("a gossip key must be 32 bytes long, not " +
                                                  std::to_string(key.key().size()));
                        }
                        return GossipKey{key.id(), key.key()};
                      }));
  out.primary = ring.primary();
  if (!out.keys.empty() && out.primary >= out.keys.size()) {
    return invalid_argument("the gossip key ring's primary is not one of its keys");
  }
  out.unknown = SHOAL_TRY(unknown_of(ring));
  return out;
}

common::SubnetUsage to_wire(const SubnetUsage& usage) {
  common::SubnetUsage out;
  out.set_subnet(usage.subnet.str());
  out.set_size(usage.size);
  out.set_used(usage.used);
  out.set_quarantined(usage.quarantined);
  out.set_free(usage.free);
  return out;
}

Result<SubnetUsage> from_wire(const common::SubnetUsage& usage) {
  SubnetUsage out;
  out.subnet = SHOAL_TRY(parsed<Prefix>(usage.subnet(), "the subnet"));
  out.size = usage.size();
  out.used = usage.used();
  out.quarantined = usage.quarantined();
  out.free = usage.free();
  return out;
}

}  // namespace shoal::manager::wire
