#include "vxlan/filter/edge_table.h"

#include <array>
#include <string>

#include "vxlan/filter/edge_sets.h"
#include "vxlan/filter/ingress_table.h"
#include "vxlan/filter/reply_routing.h"

namespace shoal::vxlan {
namespace edge {
namespace {

using namespace nft;

constexpr std::array kFamilies = {Family::kV4, Family::kV6};
constexpr Field kList = kPriority;
constexpr uint32_t kConfirmed = 8;   // in kCtStatus: this is not the connection's first packet
constexpr uint32_t kUntracked = 64;  // in kCtState
constexpr uint8_t kIgmp = 2, kGre = 47, kEsp = 50, kAh = 51;
constexpr uint32_t kNeighbourAdvertisement = 136;
constexpr uint32_t kMaxCached = 65'536;
// This is after the spoof check, and before br_netfilter and the chains of ebtables.
constexpr int32_t kAfterGuard = -390;

constexpr std::array<EdgeRecordSet, 12> kRecordSets{{
    {"out_passed4", true, EdgeVerdict::kPassed, Family::kV4},
    {"out_denied4", true, EdgeVerdict::kDenied, Family::kV4},
    {"out_audited4", true, EdgeVerdict::kAudited, Family::kV4},
    {"out_passed6", true, EdgeVerdict::kPassed, Family::kV6},
    {"out_denied6", true, EdgeVerdict::kDenied, Family::kV6},
    {"out_audited6", true, EdgeVerdict::kAudited, Family::kV6},
    {"published_passed4", false, EdgeVerdict::kPassed, Family::kV4},
    {"published_denied4", false, EdgeVerdict::kDenied, Family::kV4},
    {"published_audited4", false, EdgeVerdict::kAudited, Family::kV4},
    {"published_passed6", false, EdgeVerdict::kPassed, Family::kV6},
    {"published_denied6", false, EdgeVerdict::kDenied, Family::kV6},
    {"published_audited6", false, EdgeVerdict::kAudited, Family::kV6},
}};

std::string suffixed(std::string_view stem, Family family) {
  return std::string(stem) + (family == Family::kV4 ? "4" : "6");
}

Set& add_set(Table& table, std::string_view name, Key key) {
  return table.sets.emplace_back(Set{std::string(name), std::move(key)});
}

Mapped list_in(std::string_view map, Key key) { return {std::move(key), std::string(map)}; }

Key port_key() { return {kCtProtocol, kCtOriginalDport}; }

// nft can load a rule that reads a connection's port only after a match on the protocol.
Rule with_ports(Rule rule = {}) { return rule.one_of(kL4proto, {kTcp, kUdp, kSctp}); }

// The ICMPv6 types of MLD and of neighbour discovery, without router advertisements and redirects.
Rule discovery(Rule rule) {
  return rule.protocol(kIcmp6).one_of(kIcmp6Type, {130U, 131U, 132U, 133U, 135U, 136U, 143U});
}

Prefix link_local6() { return {Ip::v6({0xfe, 0x80}), 10}; }
Prefix link_multicast6() { return {Ip::v6({0xff, 0x02}), 16}; }

// Builds the chains and the sets that judge one direction in one family.
class Judge {
 public:
  Judge(bool outgoing, Family family, Field local)
      : outgoing_(outgoing),
        family_(family),
        peer_(outgoing ? original_daddr(family) : original_saddr(family)),
        flow_{local, peer_, kCtProtocol, kCtOriginalDport} {}

  // The chain that judges a packet.
  std::string entry() const { return name(""); }
  // The chain that a rule of add_to()'s `selection` enters once it has set the list's number.
  std::string lookup() const { return name("_lookup"); }
  Rule rule() const { return Rule().family(family_); }

  void add_to(Table& table, const std::vector<Rule>& selection) const {
    Set& cache = add_set(table, name("_cache"), flow_);
    cache.timeout_ms = kEdgeCacheMs;
    cache.max_size = kMaxCached;
    for (const std::string_view verdict : {"_passed", "_denied", "_audited"}) {
      Set& records = add_set(table, name(verdict), flow_);
      records.timeout_ms = kEdgeRecordMs;
      records.max_size = kMaxEdgeRecords;
      records.counts = true;
    }
    // The resets that end a forbidden connection pass here too.
    std::vector<Rule> rules = {
        flow().has(kCtStatus, kConfirmed).in(flow_, name("_cache")).accept(),
        Rule().has(kCtStatus, kConfirmed).protocol(kTcp).has(kTcpFlags, kReset).accept(),
        Rule().has(kCtState, kRelated).one_of(kL4proto, {kIcmp, kIcmp6}).accept()};
    rules.insert(rules.end(), selection.begin(), selection.end());
    table.chains.push_back({entry(), {}, std::move(rules)});
    table.chains.push_back(lookup_chain());
    if (outgoing_) table.chains.push_back(internet_chain());
    table.chains.push_back(accepting_chain("_pass", "_passed"));
    table.chains.push_back(accepting_chain("_audit", "_audited"));
    table.chains.push_back(
        {name("_deny"),
         {},
         {Rule().set(kList, 0U), flow().update(flow_, name("_denied")),
          Rule().protocol(kTcp).masked(kTcpFlags, kSyn, 0).reject_with_reset(), Rule().drop()}});
  }

 private:
  std::string name(std::string_view part) const {
    return suffixed((outgoing_ ? "out" : "published") + std::string(part), family_);
  }

  // Other protocols are judged too, but neither cached nor recorded.
  Rule flow() const {
    return rule().one_of(kL4proto, {kIcmp, kTcp, kUdp, kGre, kEsp, kAh, kIcmp6, kSctp});
  }

  Chain lookup_chain() const {
    const std::string pass = name("_pass");
    const Key with_port{peer_, kCtProtocol, kCtOriginalDport, kList};
    std::vector<Rule> rules = {with_ports(rule()).in(with_port, kExact(family_)).go_to(pass),
                               rule().in({peer_, kList}, kHost(family_)).go_to(pass),
                               with_ports(rule()).in(with_port, kRanges(family_)).go_to(pass),
                               rule().in({peer_, kList}, kSubnets(family_)).go_to(pass)};
    if (outgoing_) rules.push_back(Rule().jump(name("_internet")));
    rules.push_back(Rule().in({kList}, kAudited).go_to(name("_audit")));
    rules.push_back(Rule().go_to(name("_deny")));
    return {lookup(), {}, std::move(rules)};
  }

  Chain internet_chain() const {
    const std::string pass = name("_pass");
    return {name("_internet"),
            {},
            {rule().in({peer_}, suffixed("private", family_)).leave(),
             rule().in({peer_}, kNodes(family_)).leave(),
             Rule().is(kCtDirection, kOriginal).is(kDaddrType, kLocal).leave(),
             Rule().in({kList}, kInternet).go_to(pass),
             with_ports().in({kCtProtocol, kCtOriginalDport, kList}, kInternetPorts).go_to(pass)}};
  }

  // A reply does not show whether its sender is this host, so only requests are remembered.
  Chain accepting_chain(std::string_view chain, std::string_view records) const {
    const std::string set = name(records);
    return {name(chain),
            {},
            {Rule().set(kList, 0U), Rule().is(kCtDirection, kReply).accept(),
             flow().masked(kCtStatus, kConfirmed, 0).update(flow_, set),
             flow().not_in(flow_, set).update(flow_, set), flow().update(flow_, name("_cache")),
             Rule().accept()}};
  }

  const bool outgoing_;
  const Family family_;
  const Field peer_;
  const Key flow_;
};

void add_shared_sets(Table& table) {
  for (const Family family : kFamilies) {
    const Key with_port{daddr(family), kCtProtocol, kDport, kList};
    add_set(table, kExact(family), with_port);
    add_set(table, kRanges(family), with_port).interval = true;
    add_set(table, kHost(family), {daddr(family), kList});
    add_set(table, kSubnets(family), {daddr(family), kList}).interval = true;
  }
  add_set(table, kAudited, {kList});
  add_set(table, kLimitedPorts, port_key());
  add_set(table, kPortLists, port_key()).value = {kList};
}

void add_workload_sets(Family family, std::span<const Prefix> non_internet, Table& table) {
  const Field address = saddr(family);
  for (const Name& name : {kSenders, kPublishers, kNodes, kPinnedAddresses}) {
    add_set(table, name(family), {address});
  }
  for (const Name& name : {kSenderLists, kPublisherLists, kDirectLists}) {
    add_set(table, name(family), {address}).value = {kList};
  }
  add_set(table, kNeighbours(family), {address, daddr(family)}).interval = true;
  Set& excluded = add_set(table, suffixed("private", family), {address});
  excluded.interval = true;
  for (const Prefix& range : non_internet) {
    if (range.ip.family() != family) continue;
    excluded.add_interval(Fields().ip(range.first()), Fields().ip(range.last()));
  }
}

// With br_netfilter, the frames between neighbours pass the hooks of the inet family too.
Rule between_neighbours(Family family) {
  return Rule().family(family).in({original_saddr(family), original_daddr(family)},
                                  kNeighbours(family));
}

void add_outgoing(Family family, Table& table, Chain& prerouting, Chain& output) {
  const Field sender = original_saddr(family);
  const Judge judge(true, family, sender);
  std::vector<Rule> selection = {
      between_neighbours(family).is(kCtDirection, kReply).accept(),
      between_neighbours(family).is_not(kDaddrType, kLocal).accept(),
      judge.rule().set_from(kList, list_in(kSenderLists(family), {sender})).go_to(judge.lookup())};
  if (family == Family::kV4) {
    const Prefix multicast{Ip::v4({224, 0, 0, 0}), 4};
    selection.insert(selection.begin(),
                     Rule().protocol(kIgmp).within(kIpDaddr, multicast).accept());
  }
  judge.add_to(table, selection);
  const Rule enter = judge.rule().in({sender}, kSenders(family)).go_to(judge.entry());
  prerouting.rules.push_back(enter);
  output.rules.push_back(enter);
}

// These packets of a restricted workload belong to no connection that it began.
void add_strays(Family family, Table& table, Chain& prerouting) {
  const Key addresses{saddr(family), daddr(family)};
  Chain stray{suffixed("stray", family),
              {},
              {Rule().family(family).in({reply_saddr(family)}, kPinnedAddresses(family)).accept(),
               Rule().in(addresses, kNeighbours(family)).is_not(kDaddrType, kLocal).accept()}};
  if (family == Family::kV6) {
    stray.rules.push_back(discovery(Rule().within(kIp6Daddr, link_local6())).accept());
    stray.rules.push_back(discovery(Rule().within(kIp6Daddr, link_multicast6())).accept());
    stray.rules.push_back(discovery(Rule().is(kDaddrType, kLocal)).accept());
  }
  stray.rules.push_back(Rule().drop());
  prerouting.rules.push_back(Rule()
                                 .has(kCtState, kInvalid | kRelated | kUntracked)
                                 .in({saddr(family)}, kPinnedAddresses(family))
                                 .go_to(stray.name));
  table.chains.push_back(std::move(stray));
}

Rule to_loopback6() {
  return with_ports(Rule().is(kIp6Daddr, Ip::from_number(Family::kV6, 1)))
      .in(port_key(), kLimitedPorts);
}

void add_published(Family family, Table& table, Chain& forward, Chain& output) {
  const Field server = reply_saddr(family);
  const Judge judge(false, family, server);
  const auto select = [&](Rule rule, const Mapped& list) {
    return rule.set_from(kList, list).go_to(judge.lookup());
  };
  std::vector<Rule> selection = {
      select(judge.rule().has(kCtStatus, kDnatted), list_in(kPublisherLists(family), {server})),
      between_neighbours(family).accept(),
      select(judge.rule(), list_in(kDirectLists(family), {server}))};
  Rule to_publisher = with_ports(judge.rule()).in({server}, kPublishers(family));
  forward.rules.push_back(Rule(to_publisher).go_to(judge.entry()));
  // The host reaches a workload's own address freely, and the relay of [::1] relies on that.
  output.rules.push_back(to_publisher.has(kCtStatus, kDnatted).go_to(judge.entry()));
  if (family == Family::kV6) {
    selection.push_back(select(to_loopback6(), list_in(kPortLists, port_key())));
    output.rules.push_back(to_loopback6().go_to(judge.entry()));
  }
  judge.add_to(table, selection);
}

Table port_table() {
  Table table{kEdgePortTable};
  add_set(table, kPinnedPorts, {kIifname});
  add_set(table, kOwnTargets, {kIifname, kNdTarget});
  // A workload that could claim a free address would receive the replies to packets that a
  // neighbour has forwarded for it.
  const Rule advertisement =
      Rule().is(kEtherType, kEtherIp6).protocol(kIcmp6).is(kIcmp6Type, kNeighbourAdvertisement);
  Chain pinned{"pinned", {}, {Rule(advertisement).jump("advertisement")}};
  for (const Family family : kFamilies) {
    const Key own{kIifname, saddr(family)};
    add_set(table, kOwnAddresses(family), own);
    pinned.rules.push_back(Rule().in(own, kOwnAddresses(family)).accept());
  }
  pinned.rules.push_back(Rule().in({kIifname, kArpSenderIp}, kOwnAddresses.v4).accept());
  pinned.rules.push_back(Rule().is(kArpSenderIp, Ip()).accept());
  // The host forwards nothing from these sources.
  pinned.rules.push_back(discovery(Rule().within(kIp6Saddr, link_local6())).accept());
  pinned.rules.push_back(discovery(Rule().is(kIp6Saddr, Ip::v6({}))).accept());
  pinned.rules.push_back(Rule().drop());
  table.chains = {{"prerouting",
                   Hook{kFilter, kPrerouting, kAfterGuard},
                   {Rule().in({kIifname}, kPinnedPorts).go_to(pinned.name)}},
                  pinned,
                  {"advertisement",
                   {},
                   {Rule().in({kIifname, kNdTarget}, kOwnTargets).leave(), Rule().drop()}}};
  return table;
}

}  // namespace
}  // namespace edge

std::span<const EdgeRecordSet> edge_record_sets() { return edge::kRecordSets; }

std::vector<nft::Table> render_edge_tables(std::span<const Prefix> non_internet) {
  using namespace nft;
  Table table{kEdgeTable};
  edge::add_shared_sets(table);
  edge::add_set(table, edge::kInternet, {edge::kList});
  edge::add_set(table, edge::kInternetPorts, {kCtProtocol, kDport, edge::kList}).interval = true;
  edge::add_set(table, edge::kPinnedLinks, {kIifname});
  // A frame to 01:80:c2:00:00:0X skips the bridge's prerouting hook, and arrives on the port
  // itself.
  Chain prerouting{
      "prerouting",
      Hook{kFilter, kPrerouting, kDstnat - 10},
      {Rule().is_not(kPacketType, kThisHost).in({kIifname}, edge::kPinnedLinks).drop()}};
  // This follows "table inet shoal", so nothing that the bridges refuse is recorded as passed.
  Chain forward{"forward", Hook{kFilter, kForward, 1}};
  Chain output{"output", Hook{kFilter, kOutput, kDstnat + 10}};
  for (const Family family : edge::kFamilies) {
    edge::add_workload_sets(family, non_internet, table);
    edge::add_outgoing(family, table, prerouting, output);
    edge::add_strays(family, table, prerouting);
    edge::add_published(family, table, forward, output);
  }
  table.chains.insert(table.chains.end(), {prerouting, forward, output});
  return {table, edge::port_table()};
}

std::vector<nft::Table> render_mesh_policy_tables() {
  using namespace nft;
  Table table{kMeshPolicyTable};
  edge::add_shared_sets(table);
  // The mark tells the mesh's connections from those to another program that has the port.
  const Rule meshed = Rule().masked(kCtMark, kIngressMask & ~kDetourBit, kIngressMark);
  Chain forward{"forward", Hook{kFilter, kForward, kMangle - 10}};
  Chain output{"output", Hook{kFilter, kOutput, kDstnat + 10}};
  for (const Family family : edge::kFamilies) {
    const edge::Judge judge(false, family, original_daddr(family));
    const Mapped list = edge::list_in(edge::kPortLists, edge::port_key());
    const Key at{original_daddr(family), kCtProtocol, kCtOriginalDport};
    edge::add_set(table, edge::kLimitedAt(family), at);
    edge::add_set(table, edge::kListsAt(family), at).value = {edge::kList};
    const Mapped list_at = edge::list_in(edge::kListsAt(family), at);
    judge.add_to(
        table, {edge::with_ports(judge.rule()).set_from(edge::kList, list_at).go_to(judge.lookup()),
                edge::with_ports().set_from(edge::kList, list).go_to(judge.lookup())});
    const Rule enter = edge::with_ports(Rule(meshed).family(family));
    for (Chain* const chain : {&forward, &output}) {
      chain->rules.push_back(
          Rule(enter).in(edge::port_key(), edge::kLimitedPorts).go_to(judge.entry()));
      chain->rules.push_back(Rule(enter).in(at, edge::kLimitedAt(family)).go_to(judge.entry()));
    }
    if (family == Family::kV6) output.rules.push_back(edge::to_loopback6().go_to(judge.entry()));
  }
  table.chains.insert(table.chains.end(), {forward, output});
  return {table};
}

}  // namespace shoal::vxlan
