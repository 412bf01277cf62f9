#include "worker/kernel/handles.h"

#include <linux/rtnetlink.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <mutex>
#include <utility>

#include "vxlan/netlink/announce.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::worker {
namespace {

// One wake-up handles this many; the rest is ready again at once.
constexpr int kEventsPerWait = 64;

// A path below /proc, or a symbolic link, can stop naming a namespace while no mount changes.
bool is_bind_mount(const NamespaceRef& ref) {
  struct stat info {};
  return !ref.path.empty() && !ref.path.starts_with("/proc/") &&
         lstat(ref.path.c_str(), &info) == 0 && info.st_ino == ref.inode &&
         info.st_dev == ref.device;
}

// A container has a handle for each of its networks, in several reconcile loops, and they share one
// pidfd. Returns null if there is none, as before Linux 5.3: the periodic pass then notices an
// exit.
Result<std::shared_ptr<const UniqueFd>> share_pidfd(const NamespaceRef& ref) {
  struct Pidfds {
    std::mutex mutex;  // guards `by_process`
    std::map<std::pair<int32_t, uint64_t>, std::weak_ptr<const UniqueFd>> by_process;
  };
  // It is never destroyed, because a reconcile loop may outlive the static objects.
  static auto* const pidfds = new Pidfds;
  const std::pair key(ref.pid, ref.pid_start_time);
  const std::lock_guard lock(pidfds->mutex);
  if (const auto known = pidfds->by_process.find(key); known != pidfds->by_process.end()) {
    if (std::shared_ptr<const UniqueFd> shared = known->second.lock()) return shared;
  }
  UniqueFd fd(static_cast<int>(syscall(SYS_pidfd_open, ref.pid, 0)));
  if (!fd.valid()) {
    if (errno == ESRCH) return not_found("process " + std::to_string(ref.pid) + " exited");
    return std::shared_ptr<const UniqueFd>();
  }
  std::shared_ptr<const UniqueFd> shared(new UniqueFd(std::move(fd)), [key](const UniqueFd* last) {
    delete last;
    const std::lock_guard erasing(pidfds->mutex);
    const auto known = pidfds->by_process.find(key);
    if (known != pidfds->by_process.end() && known->second.expired()) {
      pidfds->by_process.erase(known);
    }
  });
  pidfds->by_process.insert_or_assign(key, shared);
  return shared;
}

// The overlay namespace only bridges: no addresses are made, no router is listened to, nothing is
// routed, and the host's wish to filter bridged packets (br_netfilter) does not reach here.
Status quieten() {
  SHOAL_TRY(vxlan::write_sysctl("net/ipv6/conf/default/addr_gen_mode", "1", true));
  SHOAL_TRY(vxlan::write_sysctl("net/ipv6/conf/default/accept_ra", "0", true));
  SHOAL_TRY(vxlan::write_sysctl("net/ipv6/conf/all/forwarding", "0", true));
  SHOAL_TRY(vxlan::write_sysctl("net/ipv4/ip_forward", "0", true));
  for (const char* table : {"iptables", "ip6tables", "arptables"}) {
    SHOAL_TRY(vxlan::write_sysctl(std::string("net/bridge/bridge-nf-call-") + table, "0", true));
  }
  return ok_status();
}

}  // namespace

Result<OverlayHandle> OverlayHandle::open(const std::string& path) {
  Result<vxlan::NamespaceFd> space = vxlan::NamespaceFd::open(path);
  // A lack of descriptors says nothing about the namespace, which may be carrying traffic.
  if (!space && space.error().code != ErrorClass::kResourceExhausted) {
    // A file that is no namespace: its mount was taken away, or we died between two steps.
    SHOAL_TRY(vxlan::delete_namespace(path));
    space = vxlan::create_namespace(path);
  }
  if (!space) return space.error();
  vxlan::UniqueFd announcer;
  std::optional<vxlan::NetlinkSocket> socket;
  std::optional<vxlan::NetlinkMonitor> monitor;
  SHOAL_TRY(vxlan::run_in_namespace(*space, [&]() -> Status {
    announcer = SHOAL_TRY(vxlan::open_announcer_here());
    SHOAL_TRY(quieten());
    socket.emplace(SHOAL_TRY(vxlan::NetlinkSocket::open_here()));
    monitor.emplace(SHOAL_TRY(vxlan::NetlinkMonitor::open_here({RTNLGRP_LINK, RTNLGRP_NEIGH})));
    return ok_status();
  }));
  if (!socket || !monitor) return internal_error("cannot open sockets in " + path);
  return OverlayHandle{.space = std::move(*space),
                       .socket = std::move(*socket),
                       .monitor = std::move(*monitor),
                       .announcer = std::move(announcer)};
}

Result<EndpointHandle> EndpointHandle::open(const NamespaceRef& ref) {
  OpenedNamespace opened = SHOAL_TRY(open_namespace(ref));
  std::shared_ptr<const UniqueFd> process;
  if (ref.path.empty()) process = SHOAL_TRY(share_pidfd(opened.ref));
  vxlan::NetlinkSocket socket = vxlan::NetlinkSocket::on_demand(opened.fd);
  const bool bind_mounted = is_bind_mount(opened.ref);
  return EndpointHandle{.requested = ref,
                        .opened = std::move(opened),
                        .socket = std::move(socket),
                        .process = std::move(process),
                        .bind_mounted = bind_mounted};
}

Result<WatchSet> WatchSet::make() {
  vxlan::UniqueFd epoll(epoll_create1(EPOLL_CLOEXEC));
  if (!epoll.valid()) return vxlan::errno_error(errno, "create an epoll instance");
  return WatchSet(std::move(epoll));
}

Result<uint64_t> WatchSet::add(int fd, Tell tell) {
  epoll_event event{};
  event.events = EPOLLIN;
  if (tell == Tell::kOnce) event.events |= EPOLLONESHOT;
  event.data.u64 = next_;
  if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event) != 0) {
    return vxlan::errno_error(errno, "watch a network namespace");
  }
  return next_++;
}

void WatchSet::remove(int fd) { epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, fd, nullptr); }

std::vector<uint64_t> WatchSet::wait(int timeout_ms) {
  std::array<epoll_event, kEventsPerWait> events;
  const int count = epoll_wait(epoll_.get(), events.data(), kEventsPerWait, timeout_ms);
  std::vector<uint64_t> tokens;
  for (int i = 0; i < count; ++i) tokens.push_back(events[static_cast<size_t>(i)].data.u64);
  return tokens;
}

}  // namespace shoal::worker
