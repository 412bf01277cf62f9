#include "worker/dataplane/process/floating_ip_part.h"

#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>

#include "base/runtime/thread_start.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/dataplane/wire/codec.h"

namespace shoal::worker::dataplane {
namespace {

// Notifications are read at this interval, because every new container causes several.
constexpr Duration kHostCheckInterval = std::chrono::milliseconds(250);
// Each scan renews the addresses.
constexpr Duration kHostScanInterval = std::chrono::seconds(1);

Status watch_readable(const UniqueFd& epoll, const UniqueFd& fd) {
  epoll_event event{.events = EPOLLIN, .data = {}};
  if (epoll_ctl(epoll.get(), EPOLL_CTL_ADD, fd.get(), &event) == 0) return ok_status();
  return vxlan::errno_error(errno, "watch a socket");
}

}  // namespace

FloatingIpPart::~FloatingIpPart() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  eventfd_write(wake_.get(), 1);
  thread_.join();
}

Status FloatingIpPart::start() {
  if (thread_.joinable()) return ok_status();
  host_.emplace(SHOAL_TRY(FloatingIpHost::open()));
  wake_ = UniqueFd(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  epoll_ = UniqueFd(epoll_create1(EPOLL_CLOEXEC));
  SHOAL_TRY(watch_readable(epoll_, wake_));
  const auto start_thread = [this] { thread_ = std::thread([this] { run(); }); };
  if (!try_start_thread(start_thread)) return thread_refused();
  return ok_status();
}

Status FloatingIpPart::add(const SetFloatingIps& request, const Ip& address,
                           std::array<UniqueFd, 2> sockets) {
  SHOAL_TRY(start());
  SHOAL_CHECK(host_.has_value(), "start() has opened the host");
  for (const UniqueFd& socket : sockets) SHOAL_TRY(watch_readable(epoll_, socket));
  keepers_.try_emplace(address, request.cluster, request.self, address, std::move(sockets), *host_);
  next_scan_ = {};
  return ok_status();
}

Result<Payload> FloatingIpPart::handle(Payload request) {
  const SetFloatingIps set = SHOAL_TRY(decode<SetFloatingIps>(request.bytes));
  if (request.fds.size() != 2 * set.with_sockets.size()) {
    return invalid_argument("each new floating IP needs two sockets");
  }
  // Closing a packet socket takes milliseconds, so these are destroyed after the lock is released.
  std::map<Ip, FloatingIpKeeper> retired;
  const std::lock_guard lock(mutex_);
  for (size_t i = 0; i < set.with_sockets.size(); ++i) {
    if (keepers_.contains(set.with_sockets[i])) continue;  // A restarted daemon sends them all.
    SHOAL_TRY(add(set, set.with_sockets[i],
                  {std::move(request.fds[2 * i]), std::move(request.fds[2 * i + 1])}));
  }
  const Instant now = clock_.now();
  for (auto it = keepers_.begin(); it != keepers_.end();) {
    const auto keeper = it++;
    if (const auto wanted = set.addresses.find(keeper->first); wanted != set.addresses.end()) {
      keeper->second.set_candidacy(wanted->second, now);
    } else {
      keeper->second.retire(now);
      retired.insert(keepers_.extract(keeper));
    }
  }
  reported_.reset();
  if (wake_.valid()) eventfd_write(wake_.get(), 1);
  return Payload();
}

bool FloatingIpPart::idle() {
  const std::lock_guard lock(mutex_);
  return keepers_.empty();
}

void FloatingIpPart::release() {
  const std::lock_guard lock(mutex_);
  for (auto& [address, keeper] : keepers_) {
    FloatingIpCandidacy candidacy = keeper.candidacy();
    candidacy.has_session = false;
    keeper.set_candidacy(candidacy, clock_.now());
  }
}

void FloatingIpPart::expire() {
  const std::lock_guard lock(mutex_);
  for (auto& [address, keeper] : keepers_) keeper.set_candidacy({}, clock_.now());
  keepers_.clear();
}

Instant FloatingIpPart::turn(Instant now) {
  if (keepers_.empty() || !host_) return Instant::max();
  if (now >= next_check_) {
    next_check_ = now + kHostCheckInterval;
    if (host_->take_changed()) next_scan_ = now;
  }
  if (now >= next_scan_ && host_->scan()) {
    next_scan_ = now + kHostScanInterval;
    for (auto& [address, keeper] : keepers_) keeper.follow_host(now);
  }
  Instant next = next_check_;
  std::vector<FloatingIpStatus> statuses;
  for (auto& [address, keeper] : keepers_) {
    keeper.turn(clock_.now());
    next = std::min(next, keeper.next_deadline());
    statuses.push_back(keeper.status(now));
  }
  if (statuses != reported_) send_event_({encode(statuses)});
  reported_ = std::move(statuses);
  return next;
}

void FloatingIpPart::run() {
  pthread_setname_np(pthread_self(), "shoal-claims");
  for (;;) {
    eventfd_t count = 0;
    eventfd_read(wake_.get(), &count);
    std::unique_lock lock(mutex_);
    if (stopping_) return;
    const Instant next = turn(clock_.now());
    lock.unlock();
    const auto left = std::clamp<Duration>(next - clock_.now(), {}, std::chrono::hours(1));
    pollfd polled{epoll_.get(), POLLIN, 0};
    poll(&polled, 1, static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count()));
  }
}

}  // namespace shoal::worker::dataplane
