#include "diagnose/observe/trace/probes.h"

#include <linux/errqueue.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <random>
#include <system_error>
#include <vector>

#include "base/codec/bytes.h"
#include "base/runtime/socket_address.h"
#include "base/runtime/unique_fd.h"

namespace shoal::diagnose {
namespace {

using agent::ProbeResult;
using ProbeClock = std::chrono::steady_clock;

constexpr int kProbeRounds = 3;
// After a first packet is lost, a round has this many, so that loss does not look like a block.
constexpr uint32_t kPacketsPerRound = 8;
constexpr std::chrono::milliseconds kProbeInterval{350};
constexpr size_t kEchoHeaderSize = 8;
// A flood of other ICMP packets must not keep a probe reading past its deadline.
constexpr int kMaxReadsAtOnce = 64;

ProbeResult::Outcome outcome_of(int error) {
  if (error == 0) return ProbeResult::ANSWERED;
  if (error == ECONNREFUSED || error == ECONNRESET) return ProbeResult::REFUSED;
  if (error == EMSGSIZE) return ProbeResult::TOO_BIG;
  if (error == EPERM) return ProbeResult::BLOCKED;
  return error == ETIMEDOUT ? ProbeResult::TIMED_OUT : ProbeResult::UNREACHABLE;
}

void set_socket_option(int fd, int level, int name, int value) {
  setsockopt(fd, level, name, &value, sizeof value);
}

// Some echoes or one handshake. Each attempt has its own socket, and stays open to the end, so that
// a slow answer still counts.
class ProbeAttempt {
 public:
  ProbeAttempt(const LiveProbe& probe, uint32_t token, uint32_t packets)
      : probe_(&probe), token_(token), answered_(packets) {}

  bool pending() const {
    const ProbeResult::Outcome outcome = probe_->result->outcome();
    return fd_.valid() && (outcome == ProbeResult::TIMED_OUT ||
                           (outcome == ProbeResult::ANSWERED && probe_->measures_loss));
  }
  bool is_measuring() const { return probe_->measures_loss && pending(); }
  // Adds the packets to the result, unless their answers may still be on the way.
  void count() const {
    ProbeResult& result = *probe_->result;
    const auto answers = static_cast<uint32_t>(std::ranges::count(answered_, true));
    const auto needed = 2 * std::chrono::microseconds(result.round_trip_us());
    if (answers == 0 && result.outcome() == ProbeResult::ANSWERED &&
        ProbeClock::now() - started_ < needed) {
      return;
    }
    result.set_sent(result.sent() + static_cast<uint32_t>(answered_.size()));
    result.set_answered(result.answered() + answers);
  }
  pollfd awaited() const {
    return {pending() ? fd_.get() : -1, static_cast<short>(is_echo() ? POLLIN : POLLOUT), 0};
  }

  void start() {
    const int protocol = is_v4() ? int{IPPROTO_ICMP} : int{IPPROTO_ICMPV6};
    fd_ = UniqueFd(socket(is_v4() ? AF_INET : AF_INET6,
                          (is_echo() ? SOCK_RAW : SOCK_STREAM) | SOCK_NONBLOCK | SOCK_CLOEXEC,
                          is_echo() ? protocol : 0));
    if (!fd_.valid()) {
      const int error = errno;
      probe_->result->set_outcome(ProbeResult::NOT_SENT);
      probe_->result->set_detail("cannot open a socket: " + std::generic_category().message(error));
      return;
    }
    int error = connect_socket(fd_.get(), probe_->destination);
    for (uint32_t i = 0; error == 0 && is_echo() && i < answered_.size(); ++i) {
      error = send_echo(token_ + i);
    }
    // A full queue loses the packet, like any other place on the path.
    if (error != 0 && error != EINPROGRESS && error != ENOBUFS && error != EAGAIN) finish(error);
  }

  void on_ready() {
    if (is_echo()) return read_icmp();
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(fd_.get(), SOL_SOCKET, SO_ERROR, &error, &size);
    finish(error);
  }

 private:
  bool is_echo() const { return probe_->destination.port == 0; }
  bool is_v4() const { return probe_->destination.ip.is_v4(); }

  int send_echo(uint32_t token) {
    const int level = is_v4() ? SOL_IP : SOL_IPV6;
    set_socket_option(fd_.get(), level, is_v4() ? IP_RECVERR : IPV6_RECVERR, 1);
    static_assert(IP_PMTUDISC_DO == IPV6_PMTUDISC_DO);
    set_socket_option(fd_.get(), level, is_v4() ? IP_MTU_DISCOVER : IPV6_MTU_DISCOVER,
                      IP_PMTUDISC_DO);
    const size_t ip_header = is_v4() ? 20 : 40;
    Bytes echo(std::max<size_t>(probe_->size, ip_header + kEchoHeaderSize) - ip_header);
    echo[0] = is_v4() ? ICMP_ECHO : ICMP6_ECHO_REQUEST;
    std::memcpy(&echo[4], &token, sizeof token);
    // The payload is zero, so only the header counts. The kernel computes the checksum of ICMPv6.
    uint32_t sum = 0;
    for (size_t at = 0; at < kEchoHeaderSize; at += 2) sum += echo[at] * 256U + echo[at + 1];
    while (sum > UINT16_MAX) sum = (sum & UINT16_MAX) + (sum >> 16U);
    echo[2] = static_cast<uint8_t>(~sum >> 8U);
    echo[3] = static_cast<uint8_t>(~sum);
    return send(fd_.get(), echo.data(), echo.size(), 0) < 0 ? errno : 0;
  }

  // Returns which of this attempt's echoes an ICMP header belongs to, or a larger number.
  uint32_t index_of(const uint8_t* icmp) const {
    uint32_t token = 0;
    std::memcpy(&token, icmp + 4, sizeof token);
    return token - token_;
  }
  bool has_token(const uint8_t* icmp) const { return index_of(icmp) < answered_.size(); }

  // A raw socket also receives the answers and the errors of all other probes to its destination.
  void read_icmp() {
    for (int reads = 0; reads < kMaxReadsAtOnce && pending(); ++reads) {
      if (read_error()) continue;
      std::array<uint8_t, 128> packet{};
      if (recv(fd_.get(), packet.data(), packet.size(), 0) < 0) return;
      const uint8_t* icmp = packet.data() + (is_v4() ? size_t{packet[0] & 0x0fU} * 4 : 0);
      if (icmp[0] == (is_v4() ? ICMP_ECHOREPLY : ICMP6_ECHO_REPLY) && has_token(icmp)) {
        finish(0, index_of(icmp));
      }
    }
  }

  // Returns false if no error is queued.
  bool read_error() {
    std::array<uint8_t, kEchoHeaderSize> quoted{};
    alignas(cmsghdr) std::array<uint8_t, 256> control{};
    iovec data{quoted.data(), quoted.size()};
    msghdr message{.msg_iov = &data,
                   .msg_iovlen = 1,
                   .msg_control = control.data(),
                   .msg_controllen = control.size()};
    if (recvmsg(fd_.get(), &message, MSG_ERRQUEUE) < 0) return false;
    const cmsghdr* header = CMSG_FIRSTHDR(&message);
    if (header == nullptr || !has_token(quoted.data())) return true;
    sock_extended_err error{};
    std::memcpy(&error, CMSG_DATA(header), sizeof error);
    finish(error.ee_errno != 0 ? static_cast<int>(error.ee_errno) : EHOSTUNREACH);
    if (error.ee_errno == EMSGSIZE) {
      probe_->result->set_detail("the path's MTU is " + std::to_string(error.ee_info));
    }
    return true;
  }

  void finish(int error, uint32_t index = 0) {
    answered_[index] = error == 0;
    if (error != 0 || std::ranges::count(answered_, false) == 0) fd_ = UniqueFd();
    ProbeResult& result = *probe_->result;
    if (result.outcome() == ProbeResult::ANSWERED) return;
    result.set_outcome(outcome_of(error));
    result.set_detail(error == 0 ? "" : std::generic_category().message(error));
    if (probe_->error != nullptr) *probe_->error = error;
    const auto elapsed = ProbeClock::now() - started_;
    result.set_round_trip_us(static_cast<uint32_t>(elapsed / std::chrono::microseconds(1)));
  }

  const LiveProbe* probe_;
  uint32_t token_;  // the identifier and the sequence number of the first echo
  std::vector<bool> answered_;
  UniqueFd fd_;
  ProbeClock::time_point started_ = ProbeClock::now();
};

// Polls at least once, so that a thread that was not scheduled in time still sees the answers.
void await_attempts(std::vector<ProbeAttempt>& attempts, ProbeClock::time_point until) {
  for (bool last = false; !last && std::ranges::any_of(attempts, &ProbeAttempt::pending);) {
    std::vector<pollfd> fds(attempts.size());
    std::ranges::transform(attempts, fds.begin(), &ProbeAttempt::awaited);
    const int64_t left = (until - ProbeClock::now()) / std::chrono::milliseconds(1);
    last = left <= 0;
    poll(fds.data(), fds.size(), last ? 0 : static_cast<int>(left));
    for (size_t i = 0; i < fds.size(); ++i) {
      if (fds[i].revents != 0 && attempts[i].pending()) attempts[i].on_ready();
    }
  }
}

}  // namespace

int connect_socket(int fd, const HostPort& destination, uint32_t scope) {
  SocketAddress to = SocketAddress::of(destination);
  if (destination.ip.is_v6()) to.storage.sin6_scope_id = scope;
  return connect(fd, to.get(), to.size) != 0 ? errno : 0;
}

void run_probes(std::span<const LiveProbe> probes) {
  for (const LiveProbe& probe : probes) {
    probe.result->set_outcome(ProbeResult::TIMED_OUT);
    probe.result->set_size(probe.size);
  }
  const ProbeClock::time_point start = ProbeClock::now();
  uint32_t token = std::random_device()();
  std::vector<ProbeAttempt> attempts;
  for (int round = 1; round <= kProbeRounds; ++round) {
    const bool measuring = std::ranges::any_of(attempts, &ProbeAttempt::is_measuring);
    for (const LiveProbe& probe : probes) {
      const ProbeResult::Outcome outcome = probe.result->outcome();
      const bool again = measuring && probe.measures_loss && outcome == ProbeResult::ANSWERED;
      if (outcome != ProbeResult::TIMED_OUT && !again) continue;
      const uint32_t packets = round == 1 && !probe.measures_loss ? 1 : kPacketsPerRound;
      const uint32_t per_socket = probe.destination.port == 0 ? packets : 1;
      for (uint32_t sent = 0; sent < packets; sent += per_socket, token += per_socket) {
        attempts.emplace_back(probe, token, per_socket).start();
      }
    }
    await_attempts(attempts,
                   start + (round == kProbeRounds ? kProbeTimeout : round * kProbeInterval));
  }
  for (const ProbeAttempt& attempt : attempts) attempt.count();
}

}  // namespace shoal::diagnose
