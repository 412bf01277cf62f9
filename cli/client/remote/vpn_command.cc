#include "cli/client/remote/vpn_command.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <climits>
#include <csignal>
#include <cstdio>
#include <random>
#include <utility>

#include "base/codec/call_frame.h"
#include "base/codec/unicode.h"
#include "base/runtime/client_names.h"
#include "base/runtime/vpn_stream.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/client/remote/name_cleaner.h"
#include "cli/client/remote/ssh_tunnel.h"
#include "cli/client/remote/vpn_link.h"

namespace shoal::cli {
namespace {

// Another thread may take a signal, so no wait is longer than this.
constexpr int kVpnPollMs = 250;
constexpr int kMaxVpnRetryMs = 8000;
constexpr std::chrono::seconds kVpnCloseTimeout{3};

std::atomic<bool> vpn_interrupted = false;

void print_vpn_notice(const std::string& text) {
  std::fprintf(stderr, "shoal: %s\n", escape_line(text).c_str());
}

class VpnClient {
 public:
  VpnClient(const Invocation& invocation, const VpnCommand& command) : invocation_(invocation) {
    std::array<char, HOST_NAME_MAX + 1> hostname{};
    gethostname(hostname.data(), HOST_NAME_MAX);
    std::random_device random;
    open_ = {command.network, command.name, hostname.data(), uint64_t{random()} << 32U | random()};
  }

  Status run() {
    const Status ended = reconnect_until_interrupted();
    const Status removed = names_ ? names_->remove() : ok_status();
    return ended ? removed : ended;
  }

 private:
  Status reconnect_until_interrupted() {
    for (int retry_ms = 0;; retry_ms = std::min(2 * retry_ms, kMaxVpnRetryMs)) {
      const Status served = connect_and_serve();
      if (served || vpn_interrupted) return ok_status();
      if (!was_connected_ || served.error().code != ErrorClass::kUnavailable) return served.error();
      if (std::exchange(is_connected_, false)) {
        print_vpn_notice(format("lost the connection to {}, reconnecting: {}", invocation_.host,
                                served.error().message));
        retry_ms = kVpnPollMs;
      } else if (served.error().message != last_failure_) {
        print_vpn_notice(served.error().message);
      }
      last_failure_ = served.error().message;
      for (int waited = 0; waited < retry_ms && !vpn_interrupted; waited += kVpnPollMs) {
        poll(nullptr, 0, kVpnPollMs);
      }
      if (vpn_interrupted) return ok_status();
      // The machine may have moved to a LAN that has the overlay's subnet.
      SHOAL_TRY(link_->check(state_));
    }
  }

  // Succeeds only when the command is interrupted.
  Status connect_and_serve() {
    SshConnection connection =
        SHOAL_TRY(connect_over_ssh(invocation_, [] { return vpn_interrupted.load(); }));
    VpnStream stream(std::move(connection.socket), VpnStream::End::kClient);
    stream.send(VpnFrame::kOpen, encode_vpn_open(open_));
    Status served = serve(stream);
    // The daemon closes the connection once it has removed the endpoint.
    if (served || served.error().code != ErrorClass::kUnavailable) {
      stream.send(VpnFrame::kEnd, {});
      (void)stream.run(kVpnCloseTimeout);
    }
    return served;
  }

  Status serve(VpnStream& stream) {
    while (!vpn_interrupted) {
      const auto received = stream.run(std::chrono::milliseconds(kVpnPollMs));
      if (!received) return is_connected_ ? received.error() : unreachable_daemon();
      if (!*received) continue;
      const VpnStream::Frame& frame = **received;
      if (frame.kind == VpnFrame::kEnd) return daemon_error(frame.payload);
      if (frame.kind != VpnFrame::kState) continue;
      VpnState state = SHOAL_TRY(decode_vpn_state(frame.payload));
      SHOAL_TRY(apply(std::move(state)));
      stream.set_device(link_->device());
    }
    return ok_status();
  }

  // A daemon that has restarted may be locked, or still hold the earlier endpoint's name. Only the
  // removal of the network or the endpoint is final.
  Error daemon_error(ByteView payload) const {
    const std::optional<CallStatus> status = decode_call_status(payload);
    if (!status || !status->error) return unavailable("the daemon closed the connection");
    const Error& error = *status->error;
    const bool is_final = !was_connected_ || error.code == ErrorClass::kNotFound;
    return is_final ? error : unavailable(error.message);
  }

  Error unreachable_daemon() const {
    return unavailable(format(
        "cannot reach the Shoal daemon at {} on {}: check that shoald 0.7.0 or later runs there, "
        "that the user is in the group \"shoal\", and that sshd permits forwarding for this key",
        invocation_.socket, invocation_.host));
  }

  Status create_link(const std::string& network) {
    domain_ = SHOAL_TRY(client_domain(network));
    (void)remove_stale_client_names();
    Result<VpnLink> link = VpnLink::create(client_link_name(domain_));
    if (!link && link.error().code == ErrorClass::kAlreadyExists) {
      return conflict(
          format("this machine already reaches a network {}, by `shoal vpn` or `shoal "
                 "network expose`: end that first",
                 network));
    }
    link_.emplace(SHOAL_TRY(link));
    cleaner_ = SHOAL_TRY(start_name_cleaner(domain_));
    names_.emplace(domain_);
    return ok_status();
  }

  Status apply(VpnState state) {
    if (!link_) SHOAL_TRY(create_link(state.network_name));
    if (!is_connected_ || state.subnets != state_.subnets || state.mtu != state_.mtu) {
      SHOAL_TRY(link_->configure(state));
    }
    state_ = std::move(state);
    names_->set({state_.name_server, state_.records});
    if (std::exchange(is_connected_, true)) return ok_status();
    // Another network of the same name is not the one that the user chose.
    open_.network = state_.network_id;
    if (const Status named = names_->wait(); !named) {
      print_vpn_notice("addresses work, but names do not: " + named.error().message);
    }
    const std::string subnets = join(link_->routes(), ", ", &Prefix::str);
    const std::string line = format("Connected to {} ({}) as {}. Its names are NAME.{}.",
                                    state_.network_name, subnets, state_.endpoint_name, domain_);
    std::printf("%s\n", escape_line(line).c_str());
    if (!std::exchange(was_connected_, true)) {
      std::puts(
          "Every user of this machine, and every container on its network \"host\", can connect.");
    }
    std::fflush(stdout);
    return ok_status();
  }

  const Invocation& invocation_;
  VpnOpen open_;
  VpnState state_;
  std::string domain_;
  std::string last_failure_;
  bool was_connected_ = false;
  bool is_connected_ = false;
  std::optional<VpnLink> link_;
  UniqueFd cleaner_;
  std::optional<ClientNames> names_;
};

}  // namespace

Status run_vpn(const Invocation& invocation, const VpnCommand& command) {
  if (invocation.host.empty()) {
    return invalid_argument(format(
        "`shoal vpn` connects to another host: add -H ssh://USER@HOST, or on a node use `shoal "
        "network expose {}`",
        command.network));
  }
  if (geteuid() != 0) {
    return permission_denied("`shoal vpn` creates a network interface: run it with sudo");
  }
  for (const int number : {SIGHUP, SIGINT, SIGTERM}) {
    const auto before = std::signal(number, [](int) { vpn_interrupted = true; });
    if (number == SIGHUP && before == SIG_IGN) (void)std::signal(number, SIG_IGN);  // nohup
  }
  return VpnClient(invocation, command).run();
}

}  // namespace shoal::cli
