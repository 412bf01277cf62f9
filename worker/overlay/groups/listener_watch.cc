#include "worker/overlay/groups/listener_watch.h"

#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <mutex>
#include <optional>
#include <thread>
#include <tuple>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "base/runtime/thread_start.h"
#include "base/types/list_changes.h"
#include "vxlan/model/groups.h"
#include "vxlan/model/host.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/overlay/groups/listeners.h"
#include "worker/overlay/reconcile/replication.h"

namespace shoal::worker {
namespace {

// After this many reports a socket rests, which bounds the CPU time that a flood can take.
constexpr int kMaxReportsPerTurn = 256;
constexpr Duration kReportPause = std::chrono::milliseconds(50);
// All 1,023 ports of a bridge may answer a query together.
constexpr int kReportBufferBytes = 1 << 20;
// The kernel's list takes at most 80 bytes for a group. Far shorter lists already mean "all".
constexpr size_t kMaxGroupListBytes = 1 << 20;

// A socket for ETH_P_ALL on one device sees only that device's frames. For br0 those are the group
// frames, and not the unicast between its ports.
Result<UniqueFd> open_report_socket_here(int bridge) {
  UniqueFd fd(socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!fd.valid()) return vxlan::errno_error(errno, "open a packet socket");
  // This accepts IGMP, and ICMPv6 behind a hop-by-hop header.
  sock_filter code[] = {BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 12),
                        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_IP, 0, 2),
                        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, ETH_HLEN + 9),
                        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_IGMP, 5, 6),
                        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_IPV6, 0, 5),
                        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, ETH_HLEN + 6),
                        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_HOPOPTS, 0, 3),
                        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, ETH_HLEN + 40),
                        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_ICMPV6, 0, 1),
                        BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
                        BPF_STMT(BPF_RET | BPF_K, 0)};
  const sock_fprog program{std::size(code), code};
  sockaddr_ll address{};
  address.sll_family = AF_PACKET;
  address.sll_protocol = htons(ETH_P_ALL);
  address.sll_ifindex = bridge;
  // A smaller buffer overflows sooner, which Listeners handles.
  (void)setsockopt(fd.get(), SOL_SOCKET, SO_RCVBUFFORCE, &kReportBufferBytes, sizeof(int));
  if (setsockopt(fd.get(), SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) != 0 ||
      bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return vxlan::errno_error(errno, "configure a packet socket");
  }
  return fd;
}

// Reading the statistics resets them.
bool has_dropped_reports(int fd) {
  tpacket_stats stats{};
  socklen_t size = sizeof stats;
  return getsockopt(fd, SOL_PACKET, PACKET_STATISTICS, &stats, &size) == 0 && stats.tp_drops > 0;
}

// Returns the groups of the interfaces with that MAC. After a failure the queries must do alone.
std::vector<Ip> read_joined_groups(const NamespaceRef& space, const Mac& mac) {
  std::vector<Ip> groups;
  if (space.is_host()) return groups;
  const Result<OpenedNamespace> opened = open_namespace(space);
  if (!opened) return groups;
  (void)vxlan::run_in_namespace(opened->fd, [&]() -> Status {
    vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
    const std::vector<vxlan::Link> links = SHOAL_TRY(vxlan::dump_links(socket));
    for (const auto& [path, parse] :
         {std::pair("/proc/thread-self/net/igmp", &parse_proc_igmp),
          std::pair("/proc/thread-self/net/igmp6", &parse_proc_igmp6)}) {
      const Result<std::string> text = read_file(path, kMaxGroupListBytes);
      for (const vxlan::Link& link : links) {
        if (!text || link.mac != mac) continue;
        const std::vector<Ip> found = parse(*text, link.index);
        groups.insert(groups.end(), found.begin(), found.end());
      }
    }
    return ok_status();
  });
  return groups;
}

}  // namespace

struct ListenerWatch::Socket {
  UniqueFd fd;
  vxlan::NamespaceIdentity space;
  int bridge = 0;
};

class ListenerWatch::Thread {
 public:
  Thread(const DataPlaneOptions& options, UniqueFd wake)
      : options_(options), wake_(std::move(wake)), thread_([this] { run(); }) {}
  ~Thread() {
    stopping_ = true;
    eventfd_write(wake_.get(), 1);
    thread_.join();
  }

  void set_targets(Targets targets) {
    const std::lock_guard lock(mutex_);
    pending_ = std::move(targets);
    eventfd_write(wake_.get(), 1);
  }

 private:
  struct Watched {
    std::shared_ptr<const Socket> socket;
    Listeners listeners;
    std::optional<Instant> paused_until;
    bool readable = false;

    Instant deadline() const { return paused_until ? *paused_until : listeners.next_deadline(); }
  };

  void run() {
    pthread_setname_np(pthread_self(), "shoal-groups");
    while (!stopping_) {
      take_targets();
      for (auto& [network, watched] : watched_) serve(network, watched);
      wait();
    }
  }

  void take_targets() {
    std::optional<Targets> targets;
    {
      const std::lock_guard lock(mutex_);
      targets.swap(pending_);
    }
    if (!targets) return;
    const Instant now = clock_.now();
    std::erase_if(watched_, [&](const auto& item) {
      const auto socket = targets->sockets.find(item.first);
      return socket == targets->sockets.end() || socket->second != item.second.socket;
    });
    change_endpoints(std::move(targets->endpoints), now);
    for (auto& [network, socket] : targets->sockets) {
      if (!socket) {
        options_.on_groups(network, {.all = true});
      } else if (!watched_.contains(network)) {
        std::set<Mac> macs;
        for (const LocalEndpoint& endpoint : endpoints_) {
          if (endpoint.network == network) macs.insert(endpoint.mac);
        }
        watched_.emplace(network, Watched{std::move(socket), Listeners(macs, now)});
      }
    }
  }

  void change_endpoints(SharedList<LocalEndpoint> next, Instant now) {
    const auto [removed, added] = list_changes(endpoints_, next, &LocalEndpoint::id);
    std::map<NetworkId, std::set<Mac>> changed;
    for (const LocalEndpoint* const endpoint : removed) {
      spaces_.erase({endpoint->network, endpoint->mac, endpoint->id});
      changed[endpoint->network].insert(endpoint->mac);
    }
    for (const LocalEndpoint* const endpoint : added) {
      spaces_[{endpoint->network, endpoint->mac, endpoint->id}] = endpoint->space;
      changed[endpoint->network].insert(endpoint->mac);
    }
    endpoints_ = std::move(next);
    for (const auto& [network, macs] : changed) {
      const auto watched = watched_.find(network);
      if (watched == watched_.end()) continue;
      // The last reports of a removed endpoint must not count as those of an unknown MAC.
      read_reports(watched->second, now);
      for (const Mac& mac : macs) {
        if (find_space(network, mac) != nullptr) {
          watched->second.listeners.add_endpoint(mac, now);
        } else {
          watched->second.listeners.remove_endpoint(mac, now);
        }
      }
    }
  }

  const NamespaceRef* find_space(const NetworkId& network, const Mac& mac) const {
    const auto found = spaces_.lower_bound({network, mac, EndpointId()});
    if (found == spaces_.end()) return nullptr;
    const auto& [its_network, its_mac, id] = found->first;
    return its_network == network && its_mac == mac ? &found->second : nullptr;
  }

  void serve(const NetworkId& network, Watched& watched) {
    const Instant now = clock_.now();
    if (std::exchange(watched.readable, false) || watched.deadline() <= now) {
      watched.paused_until.reset();
      if (read_reports(watched, now)) {
        for (const Listeners::Query& query : watched.listeners.tick(now)) {
          send_query(network, watched, query);
        }
      } else {
        watched.paused_until = clock_.now() + kReportPause;
      }
    }
    if (auto groups = watched.listeners.take_change()) {
      options_.on_groups(network, std::move(*groups));
    }
  }

  // Returns false if reports may still be waiting.
  bool read_reports(Watched& watched, Instant now) {
    const int fd = watched.socket->fd.get();
    int count = 0;
    for (; count < kMaxReportsPerTurn; ++count) {
      const ssize_t size = recv(fd, frame_.data(), frame_.size(), 0);
      if (size < 0 && errno != ENETDOWN) break;
      if (size < 0) {
        watched.listeners.check_all(now);
      } else if (auto report = parse_group_report({frame_.data(), static_cast<size_t>(size)})) {
        watched.listeners.receive(*report, now);
      }
    }
    if (has_dropped_reports(fd)) watched.listeners.lose_reports(now);
    return count < kMaxReportsPerTurn;
  }

  void send_query(const NetworkId& network, Watched& watched, const Listeners::Query& query) {
    for (const Family family : {Family::kV4, Family::kV6}) {
      const Mac to =
          query.to_everybody ? vxlan::group_mac(vxlan::all_hosts(family)) : query.endpoint;
      const Bytes frame = render_group_query(family, vxlan::bridge_mac(network), to);
      // A bridge that is down causes another check, and one that was deleted a new socket.
      (void)send(watched.socket->fd.get(), frame.data(), frame.size(), 0);
    }
    const NamespaceRef* const space = find_space(network, query.endpoint);
    if (!query.first || space == nullptr) return;
    watched.listeners.receive(
        {.sender = query.endpoint, .joined = read_joined_groups(*space, query.endpoint)},
        clock_.now());
  }

  void wait() {
    std::vector<pollfd> fds;
    fds.reserve(watched_.size() + 1);
    Instant until = Instant::max();
    for (const auto& [network, watched] : watched_) {
      // poll() ignores a negative descriptor.
      fds.push_back({watched.paused_until ? -1 : watched.socket->fd.get(), POLLIN, 0});
      until = std::min(until, watched.deadline());
    }
    fds.push_back({wake_.get(), POLLIN, 0});
    int timeout_ms = -1;
    if (until != Instant::max()) {
      const Duration left = std::max(until - clock_.now(), Duration(0));
      timeout_ms = static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count());
    }
    if (poll(fds.data(), fds.size(), timeout_ms) <= 0) return;
    auto fd = fds.begin();
    for (auto& [network, watched] : watched_) watched.readable = (fd++)->revents != 0;
    eventfd_t count = 0;
    if (fd->revents != 0) eventfd_read(wake_.get(), &count);
  }

  const DataPlaneOptions& options_;
  const SystemClock clock_;
  const UniqueFd wake_;
  std::map<NetworkId, Watched> watched_;
  SharedList<LocalEndpoint> endpoints_;
  std::map<std::tuple<NetworkId, Mac, EndpointId>, NamespaceRef> spaces_;  // of `endpoints_`
  Bytes frame_ = Bytes(ETH_HLEN + UINT16_MAX);

  std::mutex mutex_;  // guards `pending_`
  std::optional<Targets> pending_;
  std::atomic<bool> stopping_ = false;
  std::thread thread_;  // It uses all the members above, so it must be the last.
};

ListenerWatch::ListenerWatch(const DataPlaneOptions& options) : options_(options) {}
ListenerWatch::~ListenerWatch() = default;

Result<std::shared_ptr<const ListenerWatch::Socket>> ListenerWatch::open(
    OverlayHandle& overlay, const std::shared_ptr<const Socket>& old) {
  Socket made{.space = overlay.space.identity()};
  made.bridge = SHOAL_TRY(vxlan::get_link(overlay.socket, std::string(vxlan::kBridgeName))).index;
  if (old && old->space == made.space && old->bridge == made.bridge) return old;
  SHOAL_TRY(vxlan::run_in_namespace(overlay.space, [&]() -> Status {
    made.fd = SHOAL_TRY(open_report_socket_here(made.bridge));
    return ok_status();
  }));
  return std::make_shared<const Socket>(std::move(made));
}

void ListenerWatch::ensure(const WorkerState& state, std::map<NetworkId, OverlayHandle>& overlays,
                           const std::function<bool(const NetworkId&)>& changed) {
  if (!options_.on_groups) return;
  Targets targets;
  for (const OverlayNetwork& network : state.networks) {
    const auto overlay = overlays.find(network.id);
    if (!replicates(network) || overlay == overlays.end()) continue;
    const auto old = targets_.sockets.find(network.id);
    const bool known = old != targets_.sockets.end();
    const bool applied = overlay->second.applied.has_value();
    if (!known && !applied) continue;
    std::shared_ptr<const Socket>& socket = targets.sockets[network.id];
    if (known) socket = old->second;
    if (!applied || (known && !changed(network.id))) continue;
    auto opened = open(overlay->second, socket);
    if (!opened && (!known || socket)) {
      log::warn("data_plane",
                "cannot find multicast listeners, so this node receives all groups network={} "
                "error={}",
                network.name, opened.error().message);
    }
    socket = opened.ok() ? *std::move(opened) : nullptr;
  }
  if (!targets.sockets.empty()) targets.endpoints = state.local;
  if (targets.sockets == targets_.sockets &&
      targets.endpoints.size() == targets_.endpoints.size() &&
      list_changes(targets_.endpoints, targets.endpoints, &LocalEndpoint::id).added.empty()) {
    return;
  }
  if (!thread_) {
    UniqueFd wake(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    const auto start = [&] { thread_ = std::make_unique<Thread>(options_, std::move(wake)); };
    if (!wake.valid() || !try_start_thread(start)) return;  // The next pass tries again.
  }
  // The thread gets its copy last, so that it is the one to close a socket, which takes a while.
  targets_ = std::move(targets);
  thread_->set_targets(targets_);
}

}  // namespace shoal::worker
