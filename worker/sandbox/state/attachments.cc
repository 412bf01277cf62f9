#include "worker/sandbox/state/attachments.h"

#include <algorithm>
#include <map>

namespace shoal::worker {
namespace {

constexpr size_t kMaxText = 4096;  // paths (PATH_MAX) and names
constexpr size_t kMaxList = 256;   // aliases and addresses of one endpoint
constexpr char kImpossible[] = " has a valid checksum but invalid content";
constexpr size_t kMaxPorts = 65536;  // what kMostPortsOfEndpoint can become, of both families

void put_prefix(ByteWriter& out, const Prefix& prefix) {
  out.ip(prefix.ip);
  out.u8(prefix.length);
}

Prefix get_prefix(ByteReader& in) {
  Prefix out;
  out.ip = in.ip();
  out.length = in.u8();
  if (out.length > out.ip.bits()) in.fail();
  return out;
}

template <typename T, typename Put>
void put_list(ByteWriter& out, const std::vector<T>& list, Put put) {
  out.varint(list.size());
  for (const T& item : list) put(item);
}

template <typename Get>
auto get_list(ByteReader& in, Get get, size_t most = kMaxList) {
  std::vector<decltype(get())> out;
  const uint64_t count = in.varint();
  if (count > most) in.fail();
  for (uint64_t i = 0; i < count && in.ok(); ++i) out.push_back(get());
  return out;
}

template <typename Id>
Id get_id(ByteReader& in, bool may_be_empty = false) {
  const std::string text = in.text(kIdLength);
  if (!is_id(text) && !(may_be_empty && text.empty())) in.fail();
  return Id(text);
}

void put_endpoint(ByteWriter& out, const manager::Endpoint& endpoint) {
  out.text(endpoint.id.str());
  out.text(endpoint.network_id.str());
  out.text(endpoint.node_id.str());
  out.text(endpoint.spec.name);
  put_list(out, endpoint.spec.aliases, [&](const std::string& alias) { out.text(alias); });
  put_list(out, endpoint.spec.addresses, [&](const Ip& ip) { out.ip(ip); });
  put_list(out, endpoint.addresses, [&](const Prefix& prefix) { put_prefix(out, prefix); });
  out.raw(endpoint.mac.bytes());
  out.u64(static_cast<uint64_t>(endpoint.created_at.nanoseconds));
  out.u64(endpoint.version);
}

manager::Endpoint get_endpoint(ByteReader& in) {
  manager::Endpoint out;
  out.id = get_id<EndpointId>(in);
  out.network_id = get_id<NetworkId>(in, true);
  out.node_id = get_id<NodeId>(in, true);
  out.spec.name = in.text(kMaxText);
  out.spec.aliases = get_list(in, [&] { return in.text(kMaxText); });
  out.spec.addresses = get_list(in, [&] { return in.ip(); });
  out.addresses = get_list(in, [&] { return get_prefix(in); });
  const ByteView mac = in.raw(6);
  if (in.ok()) out.mac = Mac({mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]});
  out.created_at.nanoseconds = static_cast<int64_t>(in.u64());
  out.version = in.u64();
  return out;
}

void put_attachment(ByteWriter& out, const Attachment& attachment) {
  out.u8(static_cast<uint8_t>(attachment.phase));
  put_endpoint(out, attachment.endpoint);
  out.text(attachment.network_name);
  out.text(attachment.space.path);
  out.u32(static_cast<uint32_t>(attachment.space.pid));
  out.u64(attachment.space.pid_start_time);
  out.u64(attachment.space.device);
  out.u64(attachment.space.inode);
  out.text(attachment.ifname);
  out.u32(attachment.mtu);
}

void get_attachment(ByteReader& in, Attachment& out) {
  const uint8_t phase = in.u8();
  if (phase != 1 && phase != 2) in.fail();
  out.phase = static_cast<Attachment::Phase>(phase);
  out.endpoint = get_endpoint(in);
  out.network_name = in.text(kMaxText);
  out.space.path = in.text(kMaxText);
  out.space.pid = static_cast<int32_t>(in.u32());
  out.space.pid_start_time = in.u64();
  out.space.device = in.u64();
  out.space.inode = in.u64();
  out.ifname = in.text(kMaxText);
  out.mtu = in.u32();
}

// What came after the first version, at the end of each file: absent in older ones.
void put_settings(ByteWriter& out, const manager::EndpointSpec& spec) {
  const auto texts = [&](const std::vector<std::string>& list) {
    put_list(out, list, [&](const std::string& item) { out.text(item); });
  };
  const manager::NameSettings& names = spec.names;
  out.text(names.hostname);
  texts(names.links);
  put_list(out, names.servers, [&](const ZonedIp& server) { out.ip(server.ip); });
  texts(names.search);
  texts(names.options);
  texts(names.hosts);
  out.varint(spec.driver_options.size());
  for (const auto& [key, value] : spec.driver_options) {
    out.text(key);
    out.text(value);
  }
  out.u32(static_cast<uint32_t>(spec.gateway_priority));
}

void get_settings(ByteReader& in, manager::EndpointSpec& spec) {
  const auto texts = [&] { return get_list(in, [&] { return in.text(kMaxText); }); };
  manager::NameSettings& names = spec.names;
  names.hostname = in.text(kMaxText);
  names.links = texts();
  names.servers = get_list(in, [&] { return ZonedIp(in.ip()); });
  names.search = texts();
  names.options = texts();
  names.hosts = texts();
  const uint64_t options = in.varint();
  if (options > kMaxList) in.fail();
  for (uint64_t i = 0; i < options && in.ok(); ++i) {
    std::string key = in.text(kMaxText);
    spec.driver_options.insert_or_assign(std::move(key), in.text(kMaxText));
  }
  spec.gateway_priority = static_cast<int32_t>(in.u32());
}

void put_ports(ByteWriter& out, const manager::Endpoint& endpoint) {
  for (const auto* ports : {&endpoint.spec.ports, &endpoint.ports}) {
    put_list(out, *ports, [&](const std::string& port) { out.text(port); });
  }
}

void get_ports(ByteReader& in, manager::Endpoint& endpoint) {
  for (auto* ports : {&endpoint.spec.ports, &endpoint.ports}) {
    *ports = get_list(
        in, [&] { return in.text(kMaxText); }, kMaxPorts);
  }
}

void put_link_local(ByteWriter& out, const manager::EndpointSpec& spec) {
  put_list(out, spec.link_local, [&](const Ip& ip) { out.ip(ip); });
}

void get_link_local(ByteReader& in, manager::EndpointSpec& spec) {
  spec.link_local = get_list(in, [&] { return in.ip(); });
}

// The zones of the DNS servers follow the link-local addresses, and only if there are any.
bool has_zones(const manager::EndpointSpec& spec) {
  return std::ranges::any_of(spec.names.servers,
                             [](const ZonedIp& server) { return !server.zone.empty(); });
}

void put_zones(ByteWriter& out, const manager::EndpointSpec& spec) {
  for (const ZonedIp& server : spec.names.servers) out.text(server.zone);
}

void get_zones(ByteReader& in, manager::EndpointSpec& spec) {
  if (spec.names.servers.empty()) in.fail();
  for (ZonedIp& server : spec.names.servers) server.zone = in.text(kMaxText);
}

void put_owner(ByteWriter& out, const Attachment& record) {
  for (const std::string* text :
       {&record.owner.runtime, &record.owner.group, &record.owner.key, &record.reference,
        &record.awaited_netns, &record.wanted_names.name}) {
    out.text(*text);
  }
  put_list(out, record.wanted_names.aliases, [&](const std::string& alias) { out.text(alias); });
  out.u8(record.handed_over ? 1 : 0);
  out.u8(record.name_pending ? 1 : 0);
}

void get_owner(ByteReader& in, Attachment& record) {
  for (std::string* text : {&record.owner.runtime, &record.owner.group, &record.owner.key,
                            &record.reference, &record.awaited_netns, &record.wanted_names.name}) {
    *text = in.text(kMaxText);
  }
  record.wanted_names.aliases = get_list(in, [&] { return in.text(kMaxText); });
  for (bool* flag : {&record.handed_over, &record.name_pending}) {
    const uint8_t value = in.u8();
    if (value > 1) in.fail();
    *flag = value == 1;
  }
  if (record.owner.empty()) in.fail();
}

void put_policy(ByteWriter& out, const manager::PolicyText& policy) {
  for (const auto* rules : {&policy.in, &policy.out, &policy.published}) {
    out.u8(rules->has_value() ? 1 : 0);
    if (rules->has_value()) out.text(**rules);
  }
  out.u8(policy.audit ? 1 : 0);
}

manager::PolicyText get_policy(ByteReader& in) {
  const auto get_flag = [&in] {
    const uint8_t value = in.u8();
    if (value > 1) in.fail();
    return value == 1;
  };
  manager::PolicyText policy;
  for (auto* rules : {&policy.in, &policy.out, &policy.published}) {
    if (get_flag()) *rules = in.text(manager::kMaxPolicyText);
  }
  policy.audit = get_flag();
  if (policy.empty()) in.fail();
  return policy;
}

bool has_settings(const manager::Endpoint& endpoint) {
  const manager::EndpointSpec& spec = endpoint.spec;
  return spec.names != manager::NameSettings() || !spec.driver_options.empty() ||
         spec.gateway_priority != 0 || !spec.ports.empty() || !endpoint.ports.empty() ||
         !spec.link_local.empty();
}

Bytes encode_unranked(const Attachment& attachment) {
  ByteWriter out;
  const bool owned = !attachment.owner.empty();
  const manager::PolicyText& policy = attachment.endpoint.spec.policy;
  if (!policy.empty()) put_policy(out, policy);
  if (!attachment.project.empty() || !policy.empty()) {
    out.text(attachment.project);
    out.u8(owned ? 1 : 0);
  }
  if (owned) put_owner(out, attachment);
  put_attachment(out, attachment);
  put_ports(out, attachment.endpoint);
  put_settings(out, attachment.endpoint.spec);
  const manager::EndpointSpec& spec = attachment.endpoint.spec;
  if (!spec.link_local.empty() || has_zones(spec)) put_link_local(out, spec);
  if (has_zones(spec)) put_zones(out, spec);
  if (!policy.empty()) return encode_frame(kPolicyEndpointKind, out.view());
  if (!attachment.project.empty()) return encode_frame(kProjectEndpointKind, out.view());
  return encode_frame(owned ? kOwnedEndpointKind : kEndpointKind, out.view());
}

Result<Attachment> decode_unranked(ByteView file, const std::string& path) {
  Result<Bytes> frame = decode_frame(kEndpointKind, file, path);
  bool owned = !frame && frame.error().code == ErrorClass::kUnimplemented;
  if (owned) frame = decode_frame(kOwnedEndpointKind, file, path);
  const bool has_project = !frame && frame.error().code == ErrorClass::kUnimplemented;
  if (has_project) frame = decode_frame(kProjectEndpointKind, file, path);
  const bool has_policy = !frame && frame.error().code == ErrorClass::kUnimplemented;
  if (has_policy) frame = decode_frame(kPolicyEndpointKind, file, path);
  const Bytes payload = SHOAL_TRY(std::move(frame));
  ByteReader in(payload);
  manager::PolicyText policy = has_policy ? get_policy(in) : manager::PolicyText();
  Attachment out;
  if (has_project) {
    out.project = in.text(kMaxText);
    owned = in.u8() != 0;
  }
  if (owned) get_owner(in, out);
  get_attachment(in, out);
  out.endpoint.spec.policy = std::move(policy);
  get_ports(in, out.endpoint);
  if (!in.done()) get_settings(in, out.endpoint.spec);
  if (!in.done()) get_link_local(in, out.endpoint.spec);
  if (!in.done()) get_zones(in, out.endpoint.spec);
  if (!in.done()) return data_loss(path + kImpossible);
  return out;
}

Result<Attachment> decode_ranked(ByteView file, const std::string& path) {
  Result<Attachment> out = decode_unranked(file, path);
  if (out || out.error().code != ErrorClass::kUnimplemented) return out;
  const Bytes inner = SHOAL_TRY(decode_frame(kRankedEndpointKind, file, path));
  out = decode_unranked(inner, path);
  if (out) out->ranked = true;
  return out;
}

}  // namespace

Bytes encode_attachment(const Attachment& attachment) {
  Bytes file = encode_unranked(attachment);
  if (attachment.ranked) file = encode_frame(kRankedEndpointKind, file);
  if (!attachment.generation) return file;
  ByteWriter out;
  out.u64(*attachment.generation);
  out.raw(file);
  return encode_frame(kGenerationEndpointKind, out.view());
}

Result<Attachment> decode_attachment(ByteView file, const std::string& path) {
  Result<Attachment> out = decode_ranked(file, path);
  if (out || out.error().code != ErrorClass::kUnimplemented) return out;
  const Bytes payload = SHOAL_TRY(decode_frame(kGenerationEndpointKind, file, path));
  ByteReader in(payload);
  const uint64_t generation = in.u64();
  if (!in.ok()) return data_loss(path + kImpossible);
  out = decode_ranked(ByteView(payload).subspan(sizeof generation), path);
  if (out) out->generation = generation;
  return out;
}

Bytes encode_epoch(uint64_t epoch) {
  ByteWriter out;
  out.u64(epoch);
  return encode_frame(kEpochKind, out.view());
}

Result<uint64_t> decode_epoch(ByteView file, const std::string& path) {
  const Bytes payload = SHOAL_TRY(decode_frame(kEpochKind, file, path));
  ByteReader in(payload);
  const uint64_t epoch = in.u64();
  if (!in.done()) return data_loss(path + kImpossible);
  return epoch;
}

Bytes encode_state(const PersistedState& state) {
  ByteWriter out;
  out.u64(state.epoch);
  out.varint(state.attachments.size());
  for (const auto& [id, attachment] : state.attachments) put_attachment(out, attachment);
  out.varint(state.releases.size());
  for (const EndpointId& id : state.releases) out.text(id.str());
  for (const auto& [id, attachment] : state.attachments) {
    if (!has_settings(attachment.endpoint)) continue;
    out.text(id.str());
    put_ports(out, attachment.endpoint);
    put_settings(out, attachment.endpoint.spec);
  }
  for (const auto& [id, attachment] : state.attachments) {
    const manager::EndpointSpec& spec = attachment.endpoint.spec;
    if (spec.link_local.empty() && !has_zones(spec)) continue;
    out.text(id.str());
    put_link_local(out, spec);
    if (!has_zones(spec)) continue;
    out.text(id.str());
    put_zones(out, spec);
  }
  return encode_frame(kAttachmentsKind, out.view());
}

Result<PersistedState> decode_state(ByteView file, const std::string& path) {
  const Bytes payload = SHOAL_TRY(decode_frame(kAttachmentsKind, file, path));
  ByteReader in(payload);
  PersistedState out;
  out.epoch = in.u64();
  const uint64_t attachments = in.varint();
  if (attachments > kMaxAttachments) in.fail();
  for (uint64_t i = 0; i < attachments && in.ok(); ++i) {
    Attachment attachment;
    get_attachment(in, attachment);
    const EndpointId id = attachment.endpoint.id;
    out.attachments.emplace(id, std::move(attachment));
  }
  const uint64_t releases = in.varint();
  if (releases > kMaxReleases) in.fail();
  for (uint64_t i = 0; i < releases && in.ok(); ++i) out.releases.insert(get_id<EndpointId>(in));
  std::map<EndpointId, int> seen;
  while (in.ok() && !in.done()) {
    const auto found = out.attachments.find(get_id<EndpointId>(in));
    if (found == out.attachments.end()) return data_loss(path + kImpossible);
    // One that comes again brings what a later version added.
    if (const int before = seen[found->first]++; before > 0) {
      (before == 1 ? get_link_local : get_zones)(in, found->second.endpoint.spec);
      continue;
    }
    get_ports(in, found->second.endpoint);
    get_settings(in, found->second.endpoint.spec);
  }
  if (!in.done()) return data_loss(path + kImpossible);
  return out;
}

}  // namespace shoal::worker
