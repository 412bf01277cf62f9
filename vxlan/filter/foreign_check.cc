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

#include "base/runtime/files.h"
#include "vxlan/filter/foreign_legacy.h"
#include "vxlan/filter/foreign_nftables.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::vxlan {
namespace {

using foreign::BaseChain;
using foreign::Fate;

// A check takes milliseconds. The limit leaves room for huge rule sets on a busy host.
constexpr unsigned kChildSeconds = 10;
constexpr size_t kSysctlSize = 64;

// Returns the interface of the route to the outside. Without such a route, the first interface that
// is not Shoal's stands in for it.
std::string find_uplink(NetlinkSocket& routes, Family family, const FirewallNeeds& needs) {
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
  if (routed && if_indextoname(index, name.data()) != nullptr) return name.data();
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

std::optional<ForeignDrop> drops_of(const BaseChain& chain, const std::vector<Samples>& samples) {
  ForeignDrop drop = chain.about;
  bool drops = false;
  for (const Samples& each : samples) {
    if (each.input != drop.input) continue;
    for (const SamplePacket& packet : each.packets) {
      if (drop.family == (packet.family == Family::kV4 ? "ip6" : "ip")) continue;
      const Fate fate = chain.fate(packet);
      if (fate == Fate::kMayPass) continue;
      drops = true;
      drop.by_rule = drop.by_rule || fate == Fate::kDroppedByRule;
      if (each.in_use) drop.links.insert(each.link);
      break;
    }
  }
  if (!drops) return std::nullopt;
  return drop;
}

// A kernel without nftables has no such chains.
std::vector<BaseChain> chains_of(Result<NetlinkSocket>& socket) {
  if (!socket) return {};
  Result<std::vector<BaseChain>> chains = foreign::nftables_chains(*socket);
  return chains ? std::move(*chains) : std::vector<BaseChain>();
}

// Returns the three parts of the warning on a line each, or an empty string.
Result<std::string> read_firewalls(const FirewallNeeds& needs) {
  Result<NetlinkSocket> socket = NetlinkSocket::open_here(NETLINK_NETFILTER);
  std::vector<BaseChain> chains = chains_of(socket);
  for (const Family family : {Family::kV4, Family::kV6}) {
    const std::vector<BaseChain> legacy = SHOAL_TRY(foreign::legacy_chains(family));
    chains.insert(chains.end(), legacy.begin(), legacy.end());
  }
  const std::vector<Samples> samples = SHOAL_TRY(samples_for(needs));
  std::vector<ForeignDrop> drops;
  for (const BaseChain& chain : chains) {
    if (auto drop = drops_of(chain, samples)) drops.push_back(std::move(*drop));
  }
  const std::optional<HealthWarning> warning = advise(drops, needs, legacy_is_default());
  if (!warning) return std::string();
  return warning->code + "\n" + warning->cause + "\n" + warning->remedy;
}

// The child has only this thread, so it must not log or take any other lock of the daemon. The C
// library keeps malloc usable across fork(). An exception must end the child, not unwind into the
// daemon's code.
// NOLINTNEXTLINE(bugprone-exception-escape)
[[noreturn]] void run_child(const FirewallNeeds& needs, int pipe) noexcept {
  // The child must not keep the daemon's sockets and file locks alive, or outlive it for long.
  dup2(pipe, STDOUT_FILENO);
  close_range(STDERR_FILENO + 1, ~0U, 0);
  const rlimit no_core{0, 0};
  setrlimit(RLIMIT_CORE, &no_core);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  for (const int each : {SIGALRM, SIGTERM, SIGINT, SIGHUP}) signal(each, SIG_DFL);
  alarm(kChildSeconds);
  const Result<std::string> found = read_firewalls(needs);
  const std::string& text = found ? *found : found.error().message;
  const bool written =
      write(STDOUT_FILENO, text.data(), text.size()) == static_cast<ssize_t>(text.size());
  _exit(found && written ? 0 : 1);
}

// The child's alarm ends the wait at the latest.
Result<std::string> ask_child(const FirewallNeeds& needs) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return errno_error(errno, "create a pipe");
  const UniqueFd reader(ends[0]);
  UniqueFd writer(ends[1]);
  const pid_t child = fork();
  if (child < 0) return errno_error(errno, "start a process");
  if (child == 0) run_child(needs, writer.get());
  writer = UniqueFd();
  std::string text;
  std::array<char, 4096> chunk{};
  for (ssize_t size = -1; size != 0;) {
    size = read(reader.get(), chunk.data(), chunk.size());
    if (size < 0 && errno != EINTR) break;
    if (size > 0) text.append(chunk.data(), static_cast<size_t>(size));
  }
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  if (WIFSIGNALED(status)) {
    return internal_error(WTERMSIG(status) == SIGALRM
                              ? "reading the rules took too long"
                              : "the process that reads the rules died of signal " +
                                    std::to_string(WTERMSIG(status)));
  }
  if (WEXITSTATUS(status) != 0) return internal_error(text);
  return text;
}

}  // namespace

bool has_legacy_firewall() {
  return foreign::has_legacy_table(Family::kV4) || foreign::has_legacy_table(Family::kV6);
}

Result<std::optional<HealthWarning>> check_foreign_firewalls(const FirewallNeeds& needs) {
  std::optional<HealthWarning> out;
  if (needs.empty()) return out;
  Result<NetlinkSocket> socket = NetlinkSocket::open_here(NETLINK_NETFILTER);
  if (chains_of(socket).empty() && !has_legacy_firewall()) return out;
  const std::string text = SHOAL_TRY(ask_child(needs));
  const size_t first = text.find('\n');
  const size_t last = text.rfind('\n');
  if (first == last) return out;
  out = {text.substr(0, first), text.substr(first + 1, last - first - 1), text.substr(last + 1)};
  return out;
}

}  // namespace shoal::vxlan
