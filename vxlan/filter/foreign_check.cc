#include "vxlan/filter/foreign_check.h"

#include <fcntl.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <tuple>

#include "base/runtime/files.h"
#include "base/types/strings.h"
#include "vxlan/filter/foreign_legacy.h"
#include "vxlan/filter/foreign_nftables.h"
#include "vxlan/filter/foreign_probe.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::vxlan {
namespace {

using foreign::BaseChain;
using foreign::ChainHook;
using foreign::Fate;
using ChildWork = std::function<Result<std::string>()>;

// A check takes milliseconds. The limit leaves room for huge rule sets on a busy host.
constexpr unsigned kChildSeconds = 10;
// A user waits for the answer to a query.
constexpr unsigned kQuerySeconds = 2;
constexpr const char* kLegacyTables[] = {"raw", "mangle", "filter"};
constexpr int32_t kDnatPriority = -100;
constexpr int32_t kSnatPriority = 100;
constexpr size_t kSysctlSize = 64;
constexpr size_t kMaxInlets = 256;

// Returns the interface of the route to the outside, or an empty string.
std::string routed_link(NetlinkSocket& routes, Family family) {
  const bool v4 = family == Family::kV4;
  rtmsg header{};
  header.rtm_family = v4 ? AF_INET : AF_INET6;
  header.rtm_dst_len = v4 ? 32 : 128;
  Message request(RTM_GETROUTE, 0, header);
  request.put_ip(RTA_DST, outside_sample(family));
  uint32_t index = 0;
  const Status routed = routes.get(request, "look up a route", [&](const nlmsghdr* message) {
    index = Attributes::of<rtmsg>(message).number<uint32_t>(RTA_OIF).value_or(0);
  });
  std::array<char, IF_NAMESIZE> name{};
  return routed && if_indextoname(index, name.data()) != nullptr ? name.data() : "";
}

// Without a route to the outside, the first interface that is not Shoal's stands in for the uplink.
std::string find_uplink(NetlinkSocket& routes, Family family, const FirewallNeeds& needs) {
  if (std::string link = routed_link(routes, family); !link.empty()) return link;
  if (const Result<Link> link = find_link_with_address(routes, needs.cluster.local)) {
    return link->name;
  }
  if (const Result<std::vector<Link>> links = dump_links(routes)) {
    for (const Link& link : *links) {
      if (link.name != "lo" && link.up && link.kind != LinkKind::kBridge && !carries_mark(link)) {
        return link.name;
      }
    }
  }
  return "uplink";
}

bool filters_bridges(Family family) {
  const Result<std::string> value =
      read_file(family == Family::kV4 ? "/proc/sys/net/bridge/bridge-nf-call-iptables"
                                      : "/proc/sys/net/bridge/bridge-nf-call-ip6tables",
                kSysctlSize);
  return value && value->starts_with('1');
}

bool legacy_is_default() {
  std::error_code error;
  const std::string program = std::filesystem::canonical("/usr/sbin/iptables", error).string();
  return program.find("legacy") != std::string::npos;
}

struct Samples {
  std::string link;
  bool input = false;
  bool in_use = false;  // The link carries the packets' address family.
  std::vector<SamplePacket> packets;
};

Result<std::vector<Samples>> samples_for(const FirewallNeeds& needs) {
  NetlinkSocket routes = SHOAL_TRY(NetlinkSocket::open_here());
  std::vector<Samples> out;
  for (const Family family : {Family::kV4, Family::kV6}) {
    const std::string uplink = find_uplink(routes, family, needs);
    const bool bridged = filters_bridges(family);
    for (const ForwardedLink& link : needs.links) {
      out.push_back({link.name, false, carries(link, family),
                     forwarded_samples(link, family, uplink, bridged)});
    }
  }
  if (const Result<Link> link = find_link_with_address(routes, needs.cluster.local)) {
    out.push_back({link->name, true, true, cluster_samples(needs.cluster, link->name)});
  }
  return out;
}

// The operator's rules are taken to be intended, unless they leave Shoal no forwarded IPv4 packet
// at all, whatever its addresses are.
bool operator_drops_all(const BaseChain& chain, const std::vector<Samples>& samples) {
  for (const Samples& each : samples) {
    for (SamplePacket packet : each.packets) {
      if (each.input || packet.family != Family::kV4) continue;
      packet.source = packet.destination = std::nullopt;
      foreign::Culprit culprit;
      if (chain.fate(packet, &culprit) == Fate::kMayPass) return false;
      if (!culprit || culprit->entry != kDockerUserChain) return false;
    }
  }
  return true;
}

std::optional<ForeignDrop> drops_of(const BaseChain& chain, const std::vector<Samples>& samples) {
  ForeignDrop drop = chain.about;
  bool drops = false;
  // Many operators close IPv6 as a whole on purpose.
  const bool drops_all =
      drop.has_docker && drop.family == "ip" && operator_drops_all(chain, samples);
  for (const Samples& each : samples) {
    if (each.input != drop.input) continue;
    for (const SamplePacket& packet : each.packets) {
      if (drop.family == (packet.family == Family::kV4 ? "ip6" : "ip")) continue;
      foreign::Culprit culprit;
      if (chain.fate(packet, &culprit) == Fate::kMayPass) continue;
      const RulePlace place = culprit.value_or(RulePlace());
      if (place.entry == kDockerUserChain && !drops_all) continue;
      drops = true;
      drop.bridged = drop.bridged || packet.in == packet.out;
      const bool earlier = place.chain == drop.place.chain && place.position < drop.place.position;
      if (drop.place.chain.empty() || earlier) drop.place = place;
      if (each.in_use) drop.links.insert(each.link);
      if (each.input && packet.port && packet.state != SamplePacket::State::kEstablished) {
        drop.ports.insert(std::to_string(*packet.port) +
                          (packet.protocol == kSampleTcp ? "/tcp" : "/udp"));
      }
    }
  }
  if (!drops) return std::nullopt;
  return drop;
}

// Returns the chain if it lets any interface named shoal* reach Docker's bridge, but no other.
std::optional<ForeignDrop> bypass_of(const BaseChain& chain) {
  ForeignDrop found = chain.about;
  if (!found.has_docker || found.has_ufw || found.chain != "FORWARD") return std::nullopt;
  const Family family = found.family == "ip6" ? Family::kV6 : Family::kV4;
  const Ip outside = outside_sample(family);
  SamplePacket packet{family, "shoal-sample", "docker0", outside, outside, 1, kSampleTcp};
  if (chain.fate(packet, nullptr) != Fate::kMayPass) return std::nullopt;
  packet.in = "other-sample";
  if (chain.fate(packet, nullptr) == Fate::kMayPass) return std::nullopt;
  packet.out = "uplink";
  foreign::Culprit culprit;
  if (chain.fate(packet, &culprit) == Fate::kDroppedByRule && culprit &&
      culprit->entry != kDockerUserChain) {
    found.place = *culprit;
  }
  found.bridged = filters_bridges(family);
  return found;
}

// A kernel without nftables has no such chains.
std::vector<BaseChain> chains_of(Result<NetlinkSocket>& socket) {
  if (!socket) return {};
  Result<std::vector<BaseChain>> chains = foreign::nftables_chains(*socket);
  return chains ? std::move(*chains) : std::vector<BaseChain>();
}

void mark_ufw(std::vector<BaseChain>& chains) {
  const bool runs =
      std::ranges::any_of(chains, [](const BaseChain& chain) { return chain.about.has_ufw; });
  const bool installed = access("/usr/sbin/ufw", F_OK) == 0;
  for (BaseChain& chain : chains) {
    chain.about.ufw_runs = runs;
    chain.about.ufw_installed = installed;
  }
  // ufw's commands open both address families, even if Docker has rules in only one.
  const auto has_docker = [](const BaseChain& chain) { return chain.about.has_docker; };
  if (std::ranges::none_of(chains, has_docker)) return;
  for (BaseChain& chain : chains) chain.about.has_docker |= chain.about.has_ufw;
}

bool is_shoals(const BaseChain& chain) {
  return chain.about.table == "shoal" || chain.about.table.starts_with("shoal-");
}

// Keeps the chains that the health warning is about. The rules in shoal-user are meant for Shoal's
// traffic, so their drops are intended.
std::vector<BaseChain> watched(std::vector<BaseChain> chains) {
  std::erase_if(chains, [](const BaseChain& chain) {
    return is_shoals(chain) || chain.about.family == "bridge" ||
           (chain.hook != ChainHook::kInput && chain.hook != ChainHook::kForward);
  });
  return chains;
}

// Returns the three parts of the warning on a line each, or an empty string.
Result<std::string> read_firewalls(const FirewallNeeds& needs) {
  Result<NetlinkSocket> socket = NetlinkSocket::open_here(NETLINK_NETFILTER);
  std::vector<BaseChain> chains = chains_of(socket);
  for (const Family family : {Family::kV4, Family::kV6}) {
    const std::vector<BaseChain> legacy = SHOAL_TRY(foreign::legacy_chains(family));
    chains.insert(chains.end(), legacy.begin(), legacy.end());
  }
  mark_ufw(chains);
  const std::vector<Samples> samples = SHOAL_TRY(samples_for(needs));
  std::vector<ForeignDrop> drops;
  std::vector<ForeignDrop> bypasses;
  for (const BaseChain& chain : watched(std::move(chains))) {
    if (auto drop = drops_of(chain, samples)) drops.push_back(std::move(*drop));
    if (auto bypass = bypass_of(chain)) bypasses.push_back(std::move(*bypass));
  }
  std::optional<HealthWarning> warning = advise(drops, needs, legacy_is_default());
  if (!warning && !bypasses.empty() && !needs.links.empty()) {
    warning = advise_on_bypass(bypasses, needs, legacy_is_default());
  }
  if (!warning) return std::string();
  return warning->code.name() + "\n" + warning->cause + "\n" + warning->remedy;
}

// Returns the packet as the chain sees it, or nothing if the packet does not reach the chain.
std::optional<SamplePacket> packet_at(const BaseChain& chain, const FirewallQuery& query) {
  using enum FirewallQuery::Path;
  const std::string& table = chain.about.table;
  SamplePacket packet = query.packet;
  if (is_shoals(chain) && table != "shoal" && table != "shoal-user") return std::nullopt;
  if (chain.about.family == (packet.family == Family::kV4 ? "ip6" : "ip")) return std::nullopt;
  if ((chain.about.family == "bridge") != (query.path == kBridged)) return std::nullopt;
  const bool arrives = chain.hook == ChainHook::kIngress || chain.hook == ChainHook::kPrerouting;
  const bool leaves = chain.hook == ChainHook::kEgress || chain.hook == ChainHook::kPostrouting;
  bool reached = arrives || leaves || chain.hook == ChainHook::kForward;
  if (query.path == kInput) reached = arrives || chain.hook == ChainHook::kInput;
  if (query.path == kOutput) reached = leaves || chain.hook == ChainHook::kOutput;
  const bool on_device = chain.hook == ChainHook::kIngress || chain.hook == ChainHook::kEgress;
  if (on_device && std::ranges::count(chain.devices, arrives ? packet.in : packet.out) == 0) {
    return std::nullopt;
  }
  if (!reached) return std::nullopt;
  if (arrives) packet.out.clear();
  const bool early = (arrives || chain.hook == ChainHook::kOutput) &&
                     (on_device || chain.priority < kDnatPriority);
  if (early && packet.dnat && packet.state == SamplePacket::State::kNew) {
    packet.destination = query.original_destination;
    packet.port = query.original_port;
  }
  if (query.path != kForward) return packet;
  // Outside the NAT hooks, a masqueraded flow has the host's address instead of the endpoint's.
  const bool is_reply = packet.state == SamplePacket::State::kEstablished;
  if (early && is_reply && !packet.dnat) packet.destination.reset();
  if (leaves && (on_device || chain.priority > kSnatPriority)) {
    packet.source.reset();
    if (packet.dnat) packet.source_port.reset();
  }
  return packet;
}

std::optional<FirewallDrop> drop_of(const std::vector<BaseChain>& chains,
                                    const FirewallQuery& query) {
  std::optional<FirewallDrop> out;
  for (const BaseChain& chain : chains) {
    FirewallQuery seen = query;
    const std::optional<SamplePacket> packet = packet_at(chain, query);
    if (!packet) continue;
    foreign::Culprit culprit;
    const bool certain = chain.fate(*packet, &culprit) != Fate::kMayPass;
    if (!culprit || (!certain && (out || chain.about.table == "shoal"))) continue;
    seen.packet = *packet;
    if (chain.hook != ChainHook::kForward) seen.link.clear();
    out = FirewallDrop{certain, culprit->rejects, chain.about.table,
                       describe_rule(chain.about, *culprit),
                       advise_on_packet(chain.about, *culprit, seen, legacy_is_default())};
    if (certain) break;
  }
  return out;
}

// Adds the chains of iptables-legacy, and sorts all as a packet meets them.
Result<std::vector<BaseChain>> with_legacy_chains(std::vector<BaseChain> chains) {
  for (const Family family : {Family::kV4, Family::kV6}) {
    for (const char* table : kLegacyTables) {
      const std::vector<BaseChain> legacy = SHOAL_TRY(foreign::legacy_chains(family, table));
      chains.insert(chains.end(), legacy.begin(), legacy.end());
    }
  }
  mark_ufw(chains);
  std::ranges::stable_sort(chains, {}, [](const BaseChain& chain) {
    return std::tuple(chain.hook != ChainHook::kIngress, chain.hook, chain.priority);
  });
  return chains;
}

// Returns four fields for each query, each ended by a zero byte.
Result<std::string> answer_queries(std::span<const FirewallQuery> queries) {
  Result<NetlinkSocket> socket = NetlinkSocket::open_here(NETLINK_NETFILTER);
  const std::vector<BaseChain> chains = SHOAL_TRY(with_legacy_chains(chains_of(socket)));
  std::string out;
  for (const FirewallQuery& query : queries) {
    const FirewallDrop drop = drop_of(chains, query).value_or(FirewallDrop{});
    const std::string flags = std::string(drop.certain ? "c" : "") + (drop.rejects ? "r" : "");
    for (const std::string* field : {&flags, &drop.table, &drop.rule, &drop.remedy}) {
      out.append(*field).push_back('\0');
    }
  }
  return out;
}

bool has_any_legacy_table() {
  return std::ranges::any_of(kLegacyTables, [](const char* table) {
    return foreign::has_legacy_table(Family::kV4, table) ||
           foreign::has_legacy_table(Family::kV6, table);
  });
}

// Only names are read here, so that a namespace without a firewall costs no child process.
bool has_chains_for(std::span<const FirewallQuery> queries) {
  Result<NetlinkSocket> socket = NetlinkSocket::open_here(NETLINK_NETFILTER);
  for (const BaseChain& chain : chains_of(socket)) {
    for (const FirewallQuery& query : queries) {
      if (packet_at(chain, query)) return true;
    }
  }
  return has_any_legacy_table();
}

bool filters_input(const BaseChain& chain) {
  return (!is_shoals(chain) || chain.about.table == "shoal-user") &&
         chain.about.family != "bridge" &&
         (chain.hook == ChainHook::kIngress || chain.hook == ChainHook::kPrerouting ||
          chain.hook == ChainHook::kInput);
}

Result<std::string> sweep_input_rules(const std::vector<HostInlet>& inlets) {
  NetlinkSocket socket = SHOAL_TRY(NetlinkSocket::open_here(NETLINK_NETFILTER));
  std::vector<BaseChain> chains = SHOAL_TRY(foreign::nftables_chains(socket));
  chains = SHOAL_TRY(with_legacy_chains(std::move(chains)));
  std::erase_if(chains, [](const BaseChain& chain) { return !filters_input(chain); });
  return SHOAL_TRY(foreign::sweep_input_chains(chains, inlets, legacy_is_default())).str();
}

// The child has only this thread, so it must not log or take any other lock of the daemon. The C
// library keeps malloc usable across fork(). An exception must end the child, not unwind into the
// daemon's code.
// NOLINTNEXTLINE(bugprone-exception-escape)
[[noreturn]] void run_child(const ChildWork& work, unsigned seconds, int pipe) noexcept {
  // The child must not keep the daemon's sockets and file locks alive, or outlive it for long.
  dup2(pipe, STDOUT_FILENO);
  close_range(STDERR_FILENO + 1, ~0U, 0);
  const rlimit no_core{0, 0};
  setrlimit(RLIMIT_CORE, &no_core);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  for (const int each : {SIGALRM, SIGTERM, SIGINT, SIGHUP}) signal(each, SIG_DFL);
  alarm(seconds);
  const Result<std::string> found = work();
  const std::string& text = found ? *found : found.error().message;
  const bool written = write_all(STDOUT_FILENO, text, "a pipe").ok();
  _exit(found && written ? 0 : 1);
}

// The child's alarm ends the wait at the latest.
Result<std::string> ask_child(const ChildWork& work, unsigned seconds) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return errno_error(errno, "create a pipe");
  const UniqueFd reader(ends[0]);
  UniqueFd writer(ends[1]);
  const pid_t child = fork();
  if (child < 0) return errno_error(errno, "start a process");
  if (child == 0) run_child(work, seconds, writer.get());
  writer = UniqueFd();
  Result<std::string> text = read_all(reader.get(), "a pipe", SIZE_MAX);
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  if (WIFSIGNALED(status)) {
    return internal_error(WTERMSIG(status) == SIGALRM
                              ? "reading the rules took too long"
                              : "the process that reads the rules died of signal " +
                                    std::to_string(WTERMSIG(status)));
  }
  if (text && WEXITSTATUS(status) != 0) return internal_error(*text);
  return text;
}

}  // namespace

bool has_legacy_firewall() {
  return foreign::has_legacy_table(Family::kV4) || foreign::has_legacy_table(Family::kV6);
}

bool has_legacy_nat() {
  return foreign::has_legacy_table(Family::kV4, "nat") ||
         foreign::has_legacy_table(Family::kV6, "nat");
}

Result<std::optional<HealthWarning>> check_foreign_firewalls(const FirewallNeeds& needs) {
  std::optional<HealthWarning> out;
  if (needs.empty()) return out;
  Result<NetlinkSocket> socket = NetlinkSocket::open_here(NETLINK_NETFILTER);
  if (watched(chains_of(socket)).empty() && !has_legacy_firewall()) return out;
  const ChildWork work = [&] { return read_firewalls(needs); };
  const std::string text = SHOAL_TRY(ask_child(work, kChildSeconds));
  const size_t first = text.find('\n');
  const size_t last = text.rfind('\n');
  if (first == last) return out;
  out = {WarningCode::received(text.substr(0, first)), text.substr(first + 1, last - first - 1),
         text.substr(last + 1)};
  return out;
}

Result<std::vector<std::optional<FirewallDrop>>> find_firewall_drops(
    std::span<const FirewallQuery> queries) {
  std::vector<std::optional<FirewallDrop>> out(queries.size());
  if (queries.empty() || !has_chains_for(queries)) return out;
  const ChildWork work = [&] { return answer_queries(queries); };
  const std::string text = SHOAL_TRY(ask_child(work, kQuerySeconds));
  constexpr size_t kFields = 4;
  std::vector<std::string_view> fields = split(text, '\0');
  fields.resize(kFields * out.size());
  auto field = fields.begin();
  for (std::optional<FirewallDrop>& answer : out) {
    FirewallDrop drop;
    const std::string_view flags = *field++;
    for (std::string* part : {&drop.table, &drop.rule, &drop.remedy}) *part = *field++;
    drop.certain = flags.starts_with('c');
    drop.rejects = flags.ends_with('r');
    if (!drop.rule.empty()) answer = std::move(drop);
  }
  return out;
}

Result<std::vector<HostInlet>> find_inlets(std::span<const std::string> own) {
  NetlinkSocket routes = SHOAL_TRY(NetlinkSocket::open_here());
  const auto addresses = SHOAL_TRY(dump_addresses(routes));
  std::vector<HostInlet> out;
  for (const auto& [index, prefix] : addresses) {
    std::array<char, IF_NAMESIZE> name{};
    if (prefix.ip.is_loopback() || prefix.ip.is_link_local()) continue;
    if (if_indextoname(static_cast<unsigned>(index), name.data()) == nullptr) continue;
    const std::string link = name.data();
    // nft could not reload a saved ruleset that contains such a name.
    if (link.find_first_of("\"\\*") != link.npos) continue;
    if (link == "lo" || link.starts_with("shoal") || std::ranges::contains(own, link)) continue;
    out.push_back({link, prefix.ip});
  }
  const std::string v4 = routed_link(routes, Family::kV4);
  const std::string v6 = routed_link(routes, Family::kV6);
  std::ranges::stable_partition(
      out, [&](const HostInlet& each) { return each.link == (each.address.is_v4() ? v4 : v6); });
  if (out.size() > kMaxInlets) out.resize(kMaxInlets);
  return out;
}

Result<InputVerdict> read_input_verdict(const std::vector<HostInlet>& inlets) {
  NetlinkSocket socket = SHOAL_TRY(NetlinkSocket::open_here(NETLINK_NETFILTER));
  const std::vector<BaseChain> chains = SHOAL_TRY(foreign::nftables_chains(socket));
  if (std::ranges::none_of(chains, filters_input) && !has_any_legacy_table()) return InputVerdict();
  const ChildWork work = [&] { return sweep_input_rules(inlets); };
  const std::string text = SHOAL_TRY(ask_child(work, kChildSeconds));
  std::optional<InputVerdict> verdict = InputVerdict::parse(text);
  if (!verdict) return internal_error("the process that reads the rules gave a damaged answer");
  return *std::move(verdict);
}

Result<Bytes> read_nat_exemptions() {
  NetlinkSocket names = SHOAL_TRY(NetlinkSocket::open_here(NETLINK_NETFILTER));
  if (SHOAL_TRY(foreign::nftables_nat_chains(names)).empty() && !has_legacy_nat()) return Bytes();
  const ChildWork work = []() -> Result<std::string> {
    NetlinkSocket socket = SHOAL_TRY(NetlinkSocket::open_here(NETLINK_NETFILTER));
    std::vector<foreign::NatChain> chains = SHOAL_TRY(foreign::nftables_nat_chains(socket));
    for (const Family family : {Family::kV4, Family::kV6}) {
      chains.append_range(SHOAL_TRY(foreign::legacy_nat_chains(family)));
    }
    const foreign::ChosenSources chosen = foreign::read_chosen_sources(socket);
    const Bytes batch = SHOAL_TRY(foreign::encode_nat_exemptions(chains, chosen));
    return std::string(as_text(batch));
  };
  const std::string text = SHOAL_TRY(ask_child(work, kChildSeconds));
  return Bytes(text.begin(), text.end());
}

}  // namespace shoal::vxlan
