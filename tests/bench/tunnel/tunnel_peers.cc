// tunnel_peers PEERS SECONDS
//
// What many peers cost a node: its NodeTunnel, on one core, in a namespace of its own, and a
// process that is all the others, each with an identity and an address. All start at once and call
// each other, as after a power cut. Says how long it took until there were keys with all, and what
// that and the next SECONDS without traffic cost. With one core in the machine, or under `taskset`,
// the others share it.
#include <arpa/inet.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "vxlan/crypt/node_tunnel.h"

namespace shoal::vxlan {
namespace {

using std::chrono::milliseconds;

constexpr uint16_t kOthersPort = kTunnelPort + 1;
const HostPort kNode{Ip::v4(INADDR_LOOPBACK), kTunnelPort};

// Number 0 is the node that is measured.
KeyPair identity_of(uint32_t number) {
  crypto::Key secret{};
  std::memcpy(&secret[1], &number, sizeof number);  // some bits of the first byte do not count
  return KeyPair::from_secret(secret);
}
HostPort address_of(uint32_t number) { return {Ip::v4(0x7f010000U + number), kOthersPort}; }

// All other nodes: the real key exchange of each, behind one socket that has all of their
// addresses.
class Others {
 public:
  explicit Others(uint32_t count) : socket_(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
    const int on = 1;
    const int buffer = 8 << 20;
    SocketAddress any = SocketAddress::of({Ip::v4(INADDR_ANY), kOthersPort});
    SHOAL_CHECK(
        setsockopt(socket_.get(), IPPROTO_IP, IP_PKTINFO, &on, sizeof on) == 0 &&
            setsockopt(socket_.get(), SOL_SOCKET, SO_RCVBUFFORCE, &buffer, sizeof buffer) == 0 &&
            bind(socket_.get(), any.get(), any.size) == 0,
        "the namespace is new");
    for (uint32_t number = 1; number <= count; ++number) {
      cores_.push_back(std::make_unique<TunnelCore>(identity_of(number), ByteView(), HostPort(),
                                                    rng_, clock_.now(), clock_.wall()));
    }
  }

  [[noreturn]] void work() {
    const PublicKey node = identity_of(0).public_key;
    for (uint32_t number = 1; number <= cores_.size(); ++number) {
      TunnelCore& core = *cores_[number - 1];
      core.set_peer({node, kNode, {}}, clock_.now());
      core.want(node, clock_.now());
      settle(number);
    }
    for (;;) {
      const Duration left = std::max(deadlines_.next() - clock_.now(), Duration(0));
      pollfd ready{socket_.get(), POLLIN, 0};
      poll(&ready, 1,
           static_cast<int>(std::min(left, Duration(milliseconds(1000))) / milliseconds(1)) + 1);
      while (receive()) continue;
      const Instant now = clock_.now();
      for (const uint32_t number : deadlines_.take_due(now)) {
        cores_[number - 1]->tick(now);
        settle(number);
      }
    }
  }

 private:
  // A datagram with the address of that of the others which it came to, or goes from.
  struct Letter {
    explicit Letter(std::span<uint8_t> bytes) : part{bytes.data(), bytes.size()} {
      header = {from.get(), sizeof from.storage, &part, 1, control, sizeof control, 0};
    }
    in_pktinfo& info() { return *reinterpret_cast<in_pktinfo*>(CMSG_DATA(CMSG_FIRSTHDR(&header))); }

    SocketAddress from;
    iovec part;
    alignas(cmsghdr) uint8_t control[CMSG_SPACE(sizeof(in_pktinfo))] = {};
    msghdr header;
  };

  bool receive() {
    std::array<uint8_t, 2048> room;
    Letter letter(room);
    const ssize_t size = recvmsg(socket_.get(), &letter.header, MSG_DONTWAIT);
    if (size < 0) return false;
    const uint32_t number = ntohl(letter.info().ipi_addr.s_addr) - 0x7f010000U;
    letter.from.size = letter.header.msg_namelen;
    cores_.at(number - 1)
        ->receive(letter.from.host_port(), std::span(room).first(static_cast<size_t>(size)),
                  clock_.now());
    settle(number);
    return true;
  }

  void settle(uint32_t number) {
    TunnelCore& core = *cores_[number - 1];
    for (TunnelEffect& effect : core.take_effects()) {
      auto* const send = std::get_if<SendPacket>(&effect);
      if (send == nullptr) continue;
      Letter letter(send->packet);
      letter.from = SocketAddress::of(send->to);
      letter.header.msg_namelen = letter.from.size;
      cmsghdr* const control = CMSG_FIRSTHDR(&letter.header);
      control->cmsg_level = IPPROTO_IP;
      control->cmsg_type = IP_PKTINFO;
      control->cmsg_len = CMSG_LEN(sizeof(in_pktinfo));
      letter.info().ipi_spec_dst.s_addr = htonl(0x7f010000U + number);
      (void)sendmsg(socket_.get(), &letter.header, 0);  // as on any network
    }
    deadlines_.set(number, core.next_deadline());
  }

  SystemClock clock_;
  SystemRng rng_;
  UniqueFd socket_;
  std::vector<std::unique_ptr<TunnelCore>> cores_;  // of number 1 and up
  Deadlines<uint32_t> deadlines_;
};

double cpu_seconds() {
  rusage used{};
  getrusage(RUSAGE_SELF, &used);
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  return seconds(used.ru_utime) + seconds(used.ru_stime);
}

void keep_to_core(size_t which) {
  cpu_set_t allowed;
  SHOAL_CHECK(sched_getaffinity(0, sizeof allowed, &allowed) == 0, "of this process");
  std::vector<size_t> cores;
  for (size_t core = 0; core < CPU_SETSIZE; ++core) {
    if (CPU_ISSET(core, &allowed)) cores.push_back(core);
  }
  CPU_ZERO(&allowed);
  CPU_SET(cores[which % cores.size()], &allowed);
  SHOAL_CHECK(sched_setaffinity(0, sizeof allowed, &allowed) == 0, "one of those that it had");
}

Status measure(uint32_t count, int idle) {
  const SystemClock clock;
  std::vector<TunnelPeer> peers;
  NodeTunnel::Forwarding forwarding;
  for (uint32_t number = 1; number <= count; ++number) {
    peers.push_back({identity_of(number).public_key, address_of(number), {}});
    forwarding.peers.insert(peers.back().key);
  }
  NodeTunnel::Options options;
  options.identity = identity_of(0);
  options.local = kNode;
  const double cpu_before = cpu_seconds();
  const WallTime start = clock.wall();
  const auto tunnel = SHOAL_TRY(NodeTunnel::start(SHOAL_TRY(NamespaceFd::open_own()), options));
  tunnel->set_peers(std::move(peers));
  tunnel->set_forwarding(Vni{4097}, std::move(forwarding));
  WallTime last = start;
  for (size_t ready = 0; ready < count;) {
    if (clock.wall() - start > std::chrono::seconds(60)) {
      return unavailable("only " + std::to_string(ready) + " peers have keys after a minute");
    }
    std::this_thread::sleep_for(milliseconds(100));
    ready = 0;
    for (const TunnelPeerStatus& peer : tunnel->status().peers) {
      if (!peer.keys_since) continue;
      ++ready;
      last = std::max(last, *peer.keys_since);
    }
  }
  std::this_thread::sleep_for(milliseconds(500));  // what was under way
  const double cpu_ready = cpu_seconds();
  std::printf("peers %u seconds %.3f cpu %.3f\n", count,
              std::chrono::duration<double>(last - start).count(), cpu_ready - cpu_before);
  std::fflush(stdout);
  std::this_thread::sleep_for(std::chrono::seconds(idle));
  std::printf("idle %d percent %.3f\n", idle, (cpu_seconds() - cpu_ready) / idle * 100);
  return ok_status();
}

Status run(uint32_t count, int idle) {
  if (unshare(CLONE_NEWNET) != 0 || std::system("ip link set lo up") != 0) {
    return permission_denied("a network namespace of its own takes root");
  }
  int ready[2];
  SHOAL_CHECK(pipe(ready) == 0, "two descriptors are left");
  const pid_t others = fork();
  if (others == 0) {
    keep_to_core(1);
    Others all(count);
    (void)!write(ready[1], "", 1);
    all.work();
  }
  char byte = 0;
  (void)!read(ready[0], &byte, 1);
  keep_to_core(0);
  const Status done = measure(count, idle);
  kill(others, SIGKILL);
  waitpid(others, nullptr, 0);
  return done;
}

}  // namespace
}  // namespace shoal::vxlan

int main(int count, char** arguments) {
  const int peers = count == 3 ? std::atoi(arguments[1]) : 0;
  const int idle = count == 3 ? std::atoi(arguments[2]) : 0;
  if (peers < 1 || peers > 65'000 || idle < 1) {
    std::fputs("usage: tunnel_peers PEERS SECONDS\n", stderr);
    return 2;
  }
  const shoal::Status done = shoal::vxlan::run(static_cast<uint32_t>(peers), idle);
  if (!done) std::fprintf(stderr, "tunnel_peers: %s\n", done.error().message.c_str());
  return done ? 0 : 1;
}
