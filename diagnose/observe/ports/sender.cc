#include "diagnose/observe/ports/sender.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "base/runtime/socket_address.h"
#include "base/runtime/unique_fd.h"
#include "diagnose/observe/host.h"
#include "diagnose/observe/ports/datagram.h"
#include "vxlan/filter/foreign_check.h"

namespace shoal::diagnose {
namespace {

using agent::SentProbe;

constexpr uint32_t kSmallDatagrams = 3;
constexpr uint32_t kFullSizeDatagrams = 2;
// A jumbo frame. Only virtual links have a larger MTU.
constexpr int kMaxProbeSize = 9216;

bool set_int_option(const UniqueFd& fd, int level, int name, int value) {
  return setsockopt(fd.get(), level, name, &value, sizeof value) == 0;
}

int int_option(const UniqueFd& fd, int level, int name) {
  int value = 0;
  socklen_t size = sizeof value;
  return getsockopt(fd.get(), level, name, &value, &size) == 0 ? value : 0;
}

void record_error(const PortProbe& probe, int error) {
  if (probe.result->outcome() == SentProbe::PASSED) return;
  SentProbe::Outcome outcome = SentProbe::UNTESTED;
  if (error == ECONNREFUSED || error == ECONNRESET) outcome = SentProbe::REFUSED;
  if (error == EPERM) outcome = SentProbe::DROPPED_LOCALLY;
  if (error == ENETUNREACH || error == EHOSTUNREACH || error == EACCES || error == ENOPROTOOPT) {
    outcome = SentProbe::UNREACHABLE;
  }
  probe.result->set_outcome(error == EINVAL ? SentProbe::UNREACHABLE : outcome);
  probe.result->set_error(error == EINVAL ? "Invalid argument, as from a blackhole route"
                                          : std::generic_category().message(error));
}

// The manager listens on that port. Repair mode is the only way to bind it a second time without
// the listener's consent, and it ends before the socket sends anything.
bool bind_to_control_port(const UniqueFd& fd, const PortProbe& probe) {
  SocketAddress local =
      SocketAddress::of({Ip::from_number(probe.to.ip.family(), 0), probe.own_port});
  return set_int_option(fd, IPPROTO_TCP, TCP_REPAIR, 1) &&
         bind(fd.get(), local.get(), local.size) == 0 &&
         set_int_option(fd, IPPROTO_TCP, TCP_REPAIR, 0) &&
         set_int_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
}

// Returns an invalid descriptor after it has recorded the error.
UniqueFd start_connecting(const PortProbe& probe) {
  const bool v4 = probe.to.ip.is_v4();
  const int type = probe.is_udp() ? SOCK_DGRAM : SOCK_STREAM;
  UniqueFd fd(socket(v4 ? AF_INET : AF_INET6, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  bool ready = fd.valid();
  if (ready && probe.kind == agent::FROM_CONTROL_PORT) ready = bind_to_control_port(fd, probe);
  if (ready && probe.source) {
    SocketAddress local = SocketAddress::of({*probe.source, 0});
    ready = bind(fd.get(), local.get(), local.size) == 0;
  }
  if (!ready) {
    probe.result->set_error(std::generic_category().message(errno));
    return {};
  }
  if (!probe.is_udp()) {
    // After a reset, the server has nothing to serve or to log, and no TIME_WAIT state remains.
    const linger reset{.l_onoff = 1, .l_linger = 0};
    setsockopt(fd.get(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    set_int_option(fd, v4 ? IPPROTO_IP : IPPROTO_IPV6, v4 ? IP_RECVERR : IPV6_RECVERR, 1);
  }
  SocketAddress to = SocketAddress::of(probe.to);
  if (connect(fd.get(), to.get(), to.size) == 0 || errno == EINPROGRESS) return fd;
  record_error(probe, errno);
  return {};
}

bool has_icmp_error(const UniqueFd& fd) {
  msghdr message{};
  return recvmsg(fd.get(), &message, MSG_ERRQUEUE) >= 0;
}

struct ProbeConnection {
  const PortProbe* probe = nullptr;
  UniqueFd fd;  // invalid once the outcome is known
  bool sent_segment = false;

  // Handles an event of poll().
  void advance() {
    const int error = int_option(fd, SOL_SOCKET, SO_ERROR);
    if (probe->kind == agent::FULL_SIZE_TCP && !sent_segment) {
      if (error == 0 && send_segment()) return;
    } else if (sent_segment || error == 0) {
      // The peer closes the connection when it reads the segment. An ICMP error is no black hole.
      record_success();
    } else if (probe->result->outcome() != SentProbe::PASSED) {
      record_error(*probe, error);
      if (error == ECONNREFUSED && has_icmp_error(fd)) {
        probe->result->set_outcome(SentProbe::UNREACHABLE);
        probe->result->set_error("ICMP port unreachable");
      }
    }
    fd = {};
  }

  void record_success() const {
    SentProbe& result = *probe->result;
    result.set_outcome(SentProbe::PASSED);
    result.set_connected(result.connected() + 1);
    // The kernel's figure does not include the time that this thread waited for a CPU.
    tcp_info info{};
    socklen_t size = sizeof info;
    if (getsockopt(fd.get(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return;
    if (result.round_trip_us() == 0 || info.tcpi_rtt < result.round_trip_us()) {
      result.set_round_trip_us(info.tcpi_rtt);
    }
  }

  bool send_segment() {
    const Bytes segment(static_cast<size_t>(int_option(fd, IPPROTO_TCP, TCP_MAXSEG)));
    probe->result->set_full_size(static_cast<uint32_t>(segment.size()));
    sent_segment = send(fd.get(), segment.data(), segment.size(), MSG_NOSIGNAL) > 0;
    return sent_segment;
  }

  void time_out() const {
    if (probe->kind == agent::FULL_SIZE_TCP && !sent_segment) return;
    // Another connection of the probe may have had an answer.
    if (probe->result->outcome() != SentProbe::UNTESTED) return;
    int unacknowledged = 1;
    if (sent_segment) ioctl(fd.get(), SIOCOUTQ, &unacknowledged);
    probe->result->set_outcome(unacknowledged == 0 ? SentProbe::PASSED : SentProbe::TIMED_OUT);
  }
};

struct RuleQuestion {
  const PortProbe* probe;
  bool inbound;  // about the flow from the target to this host
  bool reply;
};

vxlan::FirewallQuery query_of(const RuleQuestion& question, const Ip& local,
                              const std::string& link) {
  using State = vxlan::SamplePacket::State;
  constexpr uint8_t kSyn = 0x02, kSynAck = 0x12;
  const PortProbe& probe = *question.probe;
  const bool arrives = question.inbound != question.reply;
  vxlan::FirewallQuery query;
  query.path = arrives ? vxlan::FirewallQuery::Path::kInput : vxlan::FirewallQuery::Path::kOutput;
  vxlan::SamplePacket& packet = query.packet;
  packet.family = local.family();
  (arrives ? packet.in : packet.out) = link;
  packet.source = arrives ? probe.to.ip : local;
  packet.destination = arrives ? local : probe.to.ip;
  (question.reply ? packet.source_port : packet.port) =
      question.inbound ? probe.own_port : probe.to.port;
  packet.protocol = probe.is_udp() ? IPPROTO_UDP : IPPROTO_TCP;
  if (!probe.is_udp()) packet.tcp_flags = question.reply ? kSynAck : kSyn;
  if (question.reply) packet.state = State::kEstablished;
  if (probe.kind == agent::DATA_PATH_UDP) packet.state = State::kUntracked;
  return query;
}

}  // namespace

void send_probe_datagrams(const PortProbe& probe, uint64_t nonce, uint32_t sender) {
  const bool v4 = probe.to.ip.is_v4();
  const int level = v4 ? IPPROTO_IP : IPPROTO_IPV6;
  const uint32_t small = small_probe_size(v4);
  UniqueFd fd;
  SentProbe& result = *probe.result;
  const auto send_one = [&](uint32_t size) {
    const ProbeDatagram datagram{nonce, sender, static_cast<uint8_t>(probe.kind), probe.to.port,
                                 static_cast<uint16_t>(size)};
    const Bytes payload = datagram.encode(size - probe_header_bytes(v4));
    // An ICMP error about an earlier datagram fails one call, which clears the error.
    return send(fd.get(), payload.data(), payload.size(), 0) >= 0 ||
           send(fd.get(), payload.data(), payload.size(), 0) >= 0;
  };
  // Each small datagram has its own source port. GRO then joins none, and they take all links of a
  // bond.
  const auto open = [&] {
    fd = start_connecting(probe);
    if (fd.valid()) {
      set_int_option(fd, level, v4 ? IP_MTU_DISCOVER : IPV6_MTU_DISCOVER, IP_PMTUDISC_DO);
    }
    return fd.valid();
  };
  if (!open()) return;
  const uint32_t count = probe.datagrams == 0 ? kSmallDatagrams : probe.datagrams;
  // A router that reports a smaller MTU lowers this value for the next call, so only a path that
  // drops packets silently keeps losing the largest ones.
  const auto full_size =
      static_cast<uint32_t>(std::min(int_option(fd, level, v4 ? IP_MTU : IPV6_MTU), kMaxProbeSize));
  const bool sized = probe.kind == agent::DATA_PATH_UDP && full_size > small;
  // The large datagrams go first, so that a rate limit does not look like a size limit.
  for (uint32_t i = 0; sized && i < std::max(kFullSizeDatagrams, count / 2); ++i) {
    // A router's error about the first one makes the kernel refuse the others.
    if (!send_one(full_size) && errno != EPERM) continue;
    result.set_full_size(full_size);
    result.set_full_size_datagrams(result.full_size_datagrams() + 1);
  }
  int error = 0;
  for (uint32_t i = 0; i < count; ++i) {
    if (!open()) return;
    if (send_one(small)) {
      result.set_datagrams(result.datagrams() + 1);
    } else {
      error = errno;
    }
  }
  if (result.datagrams() == 0) return record_error(probe, error);
  result.set_outcome(SentProbe::SENT);
  // The sizes ascend, because GRO would append a smaller datagram to a larger one.
  for (const uint32_t size : probe.sizes) {
    if (sized && size > small && size < full_size) send_one(size);
  }
}

void probe_connections(std::span<const PortProbe> probes, Duration timeout) {
  using std::chrono::steady_clock;
  const auto deadline = steady_clock::now() + timeout;
  std::vector<ProbeConnection> open;
  for (const PortProbe& probe : probes) {
    const bool repeatable = probe.kind == agent::CONTROL_TCP || probe.kind == agent::GOSSIP_TCP;
    for (uint32_t i = 0; i < (repeatable ? std::max(probe.connections, 1U) : 1); ++i) {
      open.push_back({&probe, start_connecting(probe)});
      if (!open.back().fd.valid()) break;
      probe.result->set_connections(i + 1);
    }
  }
  std::vector<pollfd> polled;
  while (true) {
    std::erase_if(open, [](const ProbeConnection& each) { return !each.fd.valid(); });
    if (open.empty()) return;
    polled.clear();
    for (const ProbeConnection& each : open) {
      polled.push_back({each.fd.get(), static_cast<short>(each.sent_segment ? POLLIN : POLLOUT)});
    }
    // A thread that had no CPU until after the deadline still looks once.
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - steady_clock::now());
    const int ready =
        poll(polled.data(), polled.size(), static_cast<int>(std::max<int64_t>(left.count(), 0)));
    if (ready == 0) break;
    if (ready < 0 && errno != EINTR) return;
    for (size_t i = 0; i < open.size(); ++i) {
      if (polled[i].revents != 0) open[i].advance();
    }
  }
  for (const ProbeConnection& each : open) each.time_out();
}

Status find_dropping_rules(std::span<const PortProbe> probes) {
  const std::vector<InterfaceAddress> addresses = SHOAL_TRY(interface_addresses());
  std::vector<RuleQuestion> questions;
  std::vector<vxlan::FirewallQuery> queries;
  for (const PortProbe& probe : probes) {
    const Result<Ip> routed = address_towards(probe.to);
    if (!routed) continue;
    const auto link = std::ranges::find(addresses, *routed, &InterfaceAddress::address);
    if (link == addresses.end()) continue;
    for (const bool reply : {false, true}) {
      if (reply && probe.is_udp()) break;
      for (const bool inbound : {false, true}) {
        questions.push_back({&probe, inbound, reply});
        queries.push_back(
            query_of(questions.back(), probe.source.value_or(*routed), link->interface));
      }
    }
  }
  const auto drops = SHOAL_TRY(vxlan::find_firewall_drops(queries));
  for (size_t i = 0; i < drops.size() && i < questions.size(); ++i) {
    const std::optional<vxlan::FirewallDrop>& drop = drops[i];
    if (!drop) continue;
    SentProbe& result = *questions[i].probe->result;
    agent::DroppingRule& rule =
        questions[i].inbound ? *result.mutable_inbound() : *result.mutable_outbound();
    if (!rule.rule().empty() && (rule.certain() || !drop->certain)) continue;
    rule.set_rule(drop->rule);
    rule.set_remedy(drop->remedy);
    rule.set_certain(drop->certain);
    rule.set_replies(questions[i].reply);
  }
  return ok_status();
}

}  // namespace shoal::diagnose
