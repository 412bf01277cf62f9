#include "vxlan/filter/policy_table.h"

#include <algorithm>
#include <set>
#include <utility>

#include "vxlan/filter/guard_table.h"

namespace shoal::vxlan {
namespace policy_rules {
namespace {

using namespace nft;
using Rules = std::vector<Rule>;

// Sets of ports.
constexpr std::string_view kGuarded = "guarded", kRestricted = "restricted", kAudit = "audit";
constexpr std::string_view kRepliesOnly = "replies_only", kRecorded = "recorded";
constexpr FamilySets kNearby{"nearby4", "nearby6"};
constexpr std::string_view kSettling = "settling";

constexpr std::array kFamilies = {Family::kV4, Family::kV6};
// These equal the limits of the routing mesh's UDP flows (ingress_return.cc).
constexpr uint32_t kFlowTimeoutMs = 180'000, kMaxFlows = 1U << 20;
constexpr uint32_t kSettlingMs = 2000;
// This is after the spoof check.
constexpr int32_t kAfterGuard = -350;

constexpr uint8_t kIgmp = 2;
constexpr uint32_t kEcho = 8, kEcho6 = 128;

// The fields of a packet as the guarded endpoint sees them.
struct Side {
  bool outbound;
  Field port, peer_mac, peer_port, own_port;

  Field peer(Family family) const { return outbound ? daddr(family) : saddr(family); }
  Key flow(Family family) const { return {port, peer(family), kL4proto, peer_port, own_port}; }
};
constexpr Side kIn{false, kOifname, kEtherSaddr, kSport, kDport};
constexpr Side kOut{true, kIifname, kEtherDaddr, kDport, kSport};

Rule datagram() { return Rule().one_of(kL4proto, {kUdp, kSctp}); }
Rule with_ports() { return Rule().one_of(kL4proto, {kTcp, kUdp, kSctp}); }
Rule icmp4() { return Rule().is(kEtherType, kEtherIp).protocol(kIcmp); }
Rule icmp6() { return Rule().is(kEtherType, kEtherIp6).protocol(kIcmp6); }
Rule not_plain_ip() { return Rule().none_of(kFrameType, {kEtherIp, kEtherIp6, kEtherArp}); }

// Linux 5.15 reads the payload of these as a transport header, so they must be matched first.
Rules later_fragments() {
  return {Rule().is(kEtherType, kEtherIp).has(kIpFragment, 0x1fff),
          Rule().is(kEtherType, kEtherIp6).has(kIp6Fragment, 0xfff8)};
}

// These packets cannot start a flow.
Rules continuations() {
  Rules out = {Rule().protocol(kTcp).masked_not(kTcpFlags, kSyn | kAck, kSyn),
               Rule().is(kEtherType, kEtherArp)};
  std::ranges::move(later_fragments(), std::back_inserter(out));
  // Echo replies and errors, and in IPv6 also neighbour solicitations and advertisements.
  out.push_back(icmp4().one_of(kIcmpType, {0U, 3, 11, 12}));
  out.push_back(icmp6().one_of(kIcmp6Type, {1, 2, 3, 4, 129, 135, 136}));
  return out;
}

// Every kernel sends group reports and router solicitations, so they are not recorded.
Rules housekeeping() {
  return {Rule().is(kEtherType, kEtherIp).protocol(kIgmp),
          icmp6().one_of(kIcmp6Type, {130, 131, 132, 133, 143})};
}

Rule refresh(Rule rule, const Side& side, const FamilySets& sets, Family family) {
  return rule.in(side.flow(family), sets.of(family)).update(side.flow(family), sets.of(family));
}

void remember(Rules& out, const Side& side, const FamilySets& sets) {
  for (const Family family : kFamilies) {
    out.push_back(datagram().update(side.flow(family), sets.of(family)));
  }
}

void check_revoked(Rules& out, const Side& side) {
  for (const Family family : kFamilies) {
    out.push_back(Rule().in(side.flow(family), kRevokedFlows.of(family)).jump("revoked"));
  }
}

// Adds the sets and returns the rules that fill them. A full set only ends its own rule.
Rules add_records(Table& table, const RecordSets& sets) {
  const Side& side = sets.outbound ? kOut : kIn;
  Rules rules;
  const auto add = [&](Rule rule, std::string_view name, const Key& key) {
    table.sets.push_back({.name = std::string(name),
                          .key = key,
                          .timeout_ms = kPolicyRecordTimeoutMs,
                          .max_size = kMaxPolicyRecords,
                          .counts = true});
    rules.push_back(rule.update(key, name));
  };
  for (const Family family : kFamilies) {
    add(with_ports(), sets.with_ports.of(family),
        {side.port, side.peer_mac, side.peer(family), kL4proto, kDport});
  }
  add(Rule().none_of(kL4proto, {kTcp, kUdp, kSctp}), sets.other,
      {side.port, side.peer_mac, kL4proto});
  return rules;
}

// Adds the chain `name`, which drops a packet or, in audit mode, returns.
void add_denial(Table& table, const std::string& name, const RecordSets& denied,
                const RecordSets& audited) {
  const Side& side = denied.outbound ? kOut : kIn;
  Rules audit = add_records(table, audited);
  remember(audit, side, side.outbound ? kStartedFlows : kAcceptedFlows);
  table.chains.push_back({name + "_audit", {}, std::move(audit)});
  Rules deny = add_records(table, denied);
  deny.insert(deny.begin(), Rule().in({side.port}, kAudit).go_to(name + "_audit"));
  deny.push_back(Rule().drop());
  table.chains.push_back({name, {}, std::move(deny)});
}

void add_inbound(Table& table) {
  Rules inbound = {not_plain_ip().go_to("refuse")};
  check_revoked(inbound, kIn);
  for (Rule& rule : continuations()) inbound.push_back(rule.accept());
  for (const Family family : kFamilies) {
    const Rule reply = datagram().not_in(kIn.flow(family), kAcceptedFlows.of(family));
    inbound.push_back(refresh(reply, kIn, kStartedFlows, family).accept());
  }
  for (Rule& rule : housekeeping()) inbound.push_back(rule.go_to("refuse"));
  inbound.push_back(Rule().not_in({kOifname}, kRestricted).go_to("allow"));
  inbound.push_back(Rule().go_to("judge"));
  table.chains.push_back({"inbound", {}, std::move(inbound)});
  table.chains.push_back(
      {"refuse", {}, {Rule().in({kOifname}, kRestricted).not_in({kOifname}, kAudit).drop()}});

  Rules judge;
  const auto add_peers = [&](std::string_view name, const Key& key) {
    table.sets.push_back({std::string(name), key, {kMark}});
    judge.push_back(Rule().set_from(kMark, Mapped{key, std::string(name)}).go_to("peer"));
  };
  for (const Family family : kFamilies) {
    add_peers(kPeers.of(family), {kOifname, kEtherSaddr, saddr(family)});
  }
  add_peers(kForwarders, {kOifname, kEtherSaddr});
  judge.push_back(Rule().go_to("deny"));
  table.chains.push_back({"judge", {}, std::move(judge)});

  const Key single{kOifname, kMark, kL4proto, kDport};
  const Key block{kOifname, kMark, kL4proto, kDportBlock};
  table.sets.push_back({std::string(kSinglePorts), single});
  table.sets.push_back({std::string(kPortBlocks), block});
  table.chains.push_back(
      {"peer",
       {},
       {Rule().is(kMark, kEverythingClass).go_to("allow"),
        Rule().in(single, kSinglePorts).go_to("allow"),
        Rule().in(block, kPortBlocks).go_to("allow"), icmp4().is(kIcmpType, kEcho).go_to("allow"),
        icmp6().is(kIcmp6Type, kEcho6).go_to("allow"), Rule().go_to("deny")}});

  Rules allow;
  for (const Family family : kFamilies) {
    allow.push_back(refresh(datagram(), kIn, kAcceptedFlows, family).accept());
  }
  remember(allow, kIn, kAcceptedFlows);
  allow.push_back(Rule().not_in({kOifname}, kRecorded).accept());
  std::ranges::move(add_records(table, kPolicyRecords[0]), std::back_inserter(allow));
  table.chains.push_back({"allow", {}, std::move(allow)});
  add_denial(table, "deny", kPolicyRecords[1], kPolicyRecords[2]);
}

// These chains never accept, because the receiver may be guarded too.
void add_outbound(Table& table) {
  Rules outbound;
  check_revoked(outbound, kOut);
  outbound.push_back(Rule().in({kIifname}, kRepliesOnly).go_to("reply"));
  outbound.push_back(datagram().go_to("datagram"));
  table.chains.push_back({"outbound", {}, std::move(outbound)});

  Rules sent;
  Rules reply = {not_plain_ip().go_to("deny_out")};
  for (Rule& rule : later_fragments()) sent.push_back(rule.leave());
  for (Rule& rule : continuations()) reply.push_back(rule.leave());
  for (Rule& rule : housekeeping()) reply.push_back(rule.leave());
  for (const Family family : kFamilies) {
    sent.push_back(refresh(Rule(), kOut, kAcceptedFlows, family).leave());
    reply.push_back(refresh(datagram(), kOut, kAcceptedFlows, family).leave());
    const Set nearby{.name = std::string(kNearby.of(family)),
                     .key = {kIifname, daddr(family)},
                     .interval = true};
    table.sets.push_back(nearby);
    reply.push_back(datagram().in(nearby.key, nearby.name).go_to("datagram"));
    reply.push_back(Rule().in(nearby.key, nearby.name).leave());
  }
  const Key server{kIifname, kSport};
  table.sets.push_back({.name = std::string(kSettling), .key = server, .timeout_ms = kSettlingMs});
  const Rule settling = Rule().protocol(kUdp).in(server, kSettling).leave();
  sent.push_back(settling);
  remember(sent, kOut, kStartedFlows);
  reply.push_back(settling);
  reply.push_back(Rule().go_to("deny_out"));
  table.chains.push_back({"datagram", {}, std::move(sent)});
  table.chains.push_back({"reply", {}, std::move(reply)});
  add_denial(table, "deny_out", kPolicyRecords[3], kPolicyRecords[4]);
}

Table render() {
  Table table{kPolicyTable};
  for (const std::string_view name : {kGuarded, kRestricted, kAudit, kRepliesOnly, kRecorded}) {
    table.sets.push_back({std::string(name), {kOifname}});
  }
  for (const Family family : kFamilies) {
    table.sets.push_back({std::string(kRevokedFlows.of(family)), kIn.flow(family)});
    for (const FamilySets& sets : {kAcceptedFlows, kStartedFlows}) {
      table.sets.push_back({.name = std::string(sets.of(family)),
                            .key = kIn.flow(family),
                            .timeout_ms = kFlowTimeoutMs,
                            .max_size = kMaxFlows});
    }
  }
  const Rule from_guarded = Rule().in({kIifname}, kGuarded).jump("outbound");
  const auto to_guarded = [] { return Rule().in({kOifname}, kGuarded); };
  table.chains.push_back({"forward",
                          Hook{kFilter, kForward, kAfterGuard},
                          {from_guarded, to_guarded().go_to("inbound")}});
  table.chains.push_back({"input", Hook{kFilter, kInput, kAfterGuard}, {from_guarded}});
  Rules own = {Rule().not_in({kOifname}, kGuarded).accept()};
  for (Rule& rule : later_fragments()) own.push_back(rule.accept());
  for (const Family family : kFamilies) {
    own.push_back(datagram().in(kIn.flow(family), kStartedFlows.of(family)).accept());
  }
  remember(own, kIn, kAcceptedFlows);
  table.chains.push_back({"output", Hook{kFilter, kOutput, kAfterGuard}, std::move(own)});
  // A reset tells the other side that the connection has ended.
  table.chains.push_back(
      {"revoked", {}, {Rule().protocol(kTcp).has(kTcpFlags, kReset).leave(), Rule().drop()}});
  add_inbound(table);
  add_outbound(table);
  return table;
}

// Reads the fields of a key, each of which is padded to four bytes.
class KeyReader {
 public:
  static constexpr size_t kName = 16, kMac = 8, kSmall = 4;

  explicit KeyReader(const Bytes& key) : reader_(key) { reader_.raw(kName); }
  Mac mac() {
    std::array<uint8_t, 6> bytes{};
    std::ranges::copy(reader_.raw(kMac).first(bytes.size()), bytes.begin());
    return Mac(bytes);
  }
  Ip ip(size_t size) { return *Ip::from_bytes(reader_.raw(size)); }
  uint8_t protocol() { return static_cast<uint8_t>(reader_.u32() >> 24); }
  uint16_t port() { return static_cast<uint16_t>(reader_.u32() >> 16); }

 private:
  ByteReader reader_;
};

}  // namespace
}  // namespace policy_rules

const nft::Table& policy_table() {
  // It is never destroyed, because a reconcile loop may outlive the static objects.
  static const auto* const table = new nft::Table(policy_rules::render());
  return *table;
}

std::vector<MapElement> policy_elements(std::string_view port, const EndpointPolicy& policy,
                                        std::span<const HeldAddress> floating,
                                        std::span<const Prefix> nearby, PolicyPeers* peers) {
  using namespace policy_rules;
  const Fields name = Fields().ifname(port);
  std::vector<MapElement> out = {MapElement::make(kGuarded, name)};
  if (policy.audit) out.push_back(MapElement::make(kAudit, name));
  if (policy.replies_only) {
    out.push_back(MapElement::make(kRepliesOnly, name));
    for (const Prefix& prefix : nearby) {
      out.push_back({kNearby.of(prefix.ip.family()),
                     Fields(name).ip(prefix.first()).bytes(),
                     Fields(name).ip(prefix.last()).bytes(),
                     {}});
    }
  }
  if (policy.restricted) out.push_back(MapElement::make(kRestricted, name));
  PolicyPeers unkept;
  (peers != nullptr ? *peers : unkept).render(name, policy, floating, out);
  // The clients of the routing mesh would fill the records.
  const bool mesh = (policy.replies_only && nearby.empty()) ||
                    std::ranges::count(out, kForwarders, &MapElement::map) > 0;
  if (!mesh && (policy.restricted || policy.audit))
    out.push_back(MapElement::make(kRecorded, name));
  std::sort(out.begin(), out.end());
  return out;
}

bool can_forbid(const MapElement& element, bool added) {
  using namespace policy_rules;
  if (element.map == kRecorded || element.map == kGuarded) return false;
  return added == (element.map == kRestricted || element.map == kRepliesOnly);
}

MapElement flow_element(const FamilySets& sets, std::string_view port, const OpenFlow& flow) {
  Fields key = Fields().ifname(port).ip(flow.peer.ip).protocol(flow.protocol);
  return MapElement::make(sets.of(flow.peer.ip.family()),
                          key.port(flow.peer.port).port(flow.local.port));
}

MapElement settling_element(std::string_view port, uint16_t udp_port) {
  return MapElement::make(policy_rules::kSettling, Fields().ifname(port).port(udp_port));
}

std::string port_in_key(const Bytes& key) { return {key.begin(), std::ranges::find(key, 0)}; }

std::optional<OpenFlow> parse_flow_key(const Bytes& key) {
  using policy_rules::KeyReader;
  const size_t address = key.size() - KeyReader::kName - 3 * KeyReader::kSmall;
  if (address != 4 && address != 16) return std::nullopt;
  KeyReader reader(key);
  OpenFlow flow{.inbound = true, .peer = {reader.ip(address)}};
  flow.protocol = reader.protocol();
  flow.peer.port = reader.port();
  flow.local.port = reader.port();
  return flow;
}

std::optional<PolicyFlow> parse_record_key(const RecordSets& sets, const Bytes& key) {
  using policy_rules::KeyReader;
  constexpr size_t kWithoutPorts = KeyReader::kName + KeyReader::kMac + KeyReader::kSmall;
  const size_t address = key.size() - kWithoutPorts - KeyReader::kSmall;
  const bool with_ports = address == 4 || address == 16;
  if (!with_ports && key.size() != kWithoutPorts) return std::nullopt;
  KeyReader reader(key);
  PolicyFlow flow{.port = port_in_key(key), .outbound = sets.outbound, .verdict = sets.verdict};
  flow.peer_mac = reader.mac();
  if (with_ports) flow.peer_address = reader.ip(address);
  flow.protocol = reader.protocol();
  if (with_ports) flow.destination_port = reader.port();
  return flow;
}

}  // namespace shoal::vxlan
