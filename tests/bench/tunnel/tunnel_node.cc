// tunnel_node HOST UNDERLAY LOCAL PEER OVERLAY DEVICE LANES [RELAY]
//
// One end of an encrypted tunnel between hosts 1 and 2: HOST is which, UNDERLAY and OVERLAY are
// paths of network namespaces, LOCAL and PEER addresses with port. Makes or adopts the TAP device
// DEVICE in OVERLAY, calls the other, says "ready", and ends with its standard input, saying what
// it counted. The identities are made of the hosts' numbers, and so no secret.
//
// RELAY is the address of host 3. Hosts 1 and 2 then count as behind NAT, and host 3 only relays.
// It accepts streams on the TCP port with the same number, so all three must run in their UNDERLAY.
#include <sys/socket.h>

#include <cstdio>
#include <cstdlib>
#include <thread>

#include "vxlan/crypt/node_tunnel.h"

namespace shoal::vxlan {
namespace {

constexpr Vni kVni{4097};
constexpr uint8_t kRelay = 3;

KeyPair identity_of(uint8_t host) {
  crypto::Key secret{};
  secret.fill(host);
  return KeyPair::from_secret(secret);
}

// The thread ends with its object.
Result<std::jthread> accept_streams(const HostPort& local, NodeTunnel& tunnel) {
  const SocketAddress address = SocketAddress::of(local);
  UniqueFd listener(socket(AF_INET, SOCK_STREAM, 0));
  if (bind(listener.get(), reinterpret_cast<const sockaddr*>(&address.storage), address.size) !=
          0 ||
      listen(listener.get(), 8) != 0) {
    return unavailable("cannot listen at " + local.str());
  }
  return std::jthread([&tunnel, listener = std::move(listener)](const std::stop_token& stop) {
    const std::stop_callback wake(stop, [&] { shutdown(listener.get(), SHUT_RDWR); });
    for (int fd = 0; (fd = accept4(listener.get(), nullptr, nullptr, SOCK_NONBLOCK)) >= 0;)
      tunnel.accept_stream(UniqueFd(fd));
  });
}

Status run(char** arguments) {
  const auto host = static_cast<uint8_t>(std::atoi(arguments[1]));
  const auto other = static_cast<uint8_t>(3 - host);
  const NamespaceFd underlay = SHOAL_TRY(NamespaceFd::open(arguments[2]));
  const NamespaceFd overlay = SHOAL_TRY(NamespaceFd::open(arguments[5]));
  NodeTunnel::Options options;
  options.identity = identity_of(host);
  options.local = SHOAL_TRY(HostPort::parse(arguments[3]));
  options.lanes = static_cast<size_t>(std::atoi(arguments[7]));
  const HostPort peer = SHOAL_TRY(HostPort::parse(arguments[4]));
  const bool has_relay = arguments[8] != nullptr;
  options.role = {host == kRelay, has_relay && host != kRelay};
  const auto tunnel = SHOAL_TRY(NodeTunnel::start(underlay, options));
  const PublicKey key = identity_of(other).public_key;
  std::vector<TunnelPeer> peers{{key, peer, {}}};
  if (has_relay) {
    const HostPort relay = SHOAL_TRY(HostPort::parse(arguments[8]));
    peers = {{.key = identity_of(1).public_key, .behind_nat = true},
             {.key = identity_of(2).public_key, .behind_nat = true},
             {.key = identity_of(kRelay).public_key,
              .address = relay,
              .relay = true,
              .tcp_ports = {relay}}};
    peers.erase(peers.begin() + host - 1);
  }
  tunnel->set_peers(std::move(peers));
  if (host != kRelay) {
    SHOAL_TRY(tunnel->add_network(kVni, overlay, arguments[6],
                                  NodeTunnel::mtu(1500, options.local.ip.family())));
    tunnel->set_forwarding(kVni, {{{Mac({2, 0, 0, 0, 0x77, other}), key}}, {key}});
  }
  std::jthread acceptor;
  if (host == kRelay) acceptor = SHOAL_TRY(accept_streams(options.local, *tunnel));
  std::puts("ready");
  std::fflush(stdout);
  while (std::getchar() != EOF) continue;
  const TunnelStatus status = tunnel->status();
  std::printf("sent %lu received %lu", status.peers[0].packets_sent,
              status.peers[0].packets_received);
  for (const auto& [reason, count] : status.dropped) {
    if (count != 0) std::printf(" %s %lu", reason.c_str(), count);
  }
  std::puts("");
  return ok_status();
}

}  // namespace
}  // namespace shoal::vxlan

int main(int count, char** arguments) {
  if (count != 8 && count != 9) {
    std::fputs("usage: tunnel_node HOST UNDERLAY LOCAL PEER OVERLAY DEVICE LANES [RELAY]\n",
               stderr);
    return 2;
  }
  const shoal::Status done = shoal::vxlan::run(arguments);
  if (!done) std::fprintf(stderr, "tunnel_node: %s\n", done.error().message.c_str());
  return done ? 0 : 1;
}
