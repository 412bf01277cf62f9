#include "base/rpc/connection_budget.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <unordered_map>

namespace shoal {
namespace {

// A scan costs about a microsecond per descriptor. This pause keeps scans to a few percent of a CPU
// during a flood, and lets small tables be exact.
Duration pause_after_scan(size_t descriptors) {
  return std::chrono::microseconds(20) * static_cast<int64_t>(descriptors);
}

// Returns 0 if `fd` is not an open socket.
ino_t inode_of_socket(int fd) {
  struct stat status{};
  return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

bool is_unix_socket(int fd) {
  int domain = 0;
  socklen_t size = sizeof domain;
  return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_UNIX;
}

pid_t peer_process(int fd) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 ? peer.pid : 0;
}

UniqueFd open_placeholder() { return UniqueFd(open("/dev/null", O_RDONLY | O_CLOEXEC)); }

}  // namespace

ConnectionBudget::ConnectionBudget(int listening_socket, size_t max_connections, size_t spares)
    : local_(is_unix_socket(listening_socket)),
      max_connections_(max_connections),
      max_spares_(spares),
      descriptors_(opendir("/proc/self/fd"), closedir),
      placeholder_(open_placeholder()),
      scratch_(open_placeholder()) {
  refill_spares({});
}

bool ConnectionBudget::admit(int connection, Instant now) {
  const std::lock_guard lock(mutex_);
  connections_.erase(connection);
  if (is_spent(now)) {
    if (!local_) return false;
    evict();
  }
  connections_[connection] = {inode_of_socket(connection), local_ ? peer_process(connection) : 0,
                              next_sequence_++};
  ++open_descriptors_;
  return true;
}

bool ConnectionBudget::is_spent(Instant now) {
  rlimit files{RLIM_INFINITY, RLIM_INFINITY};
  getrlimit(RLIMIT_NOFILE, &files);
  const size_t limit = files.rlim_cur;
  const size_t max_connections = std::min(max_connections_, limit / (local_ ? 4 : 2));
  const bool no_headroom = open_descriptors(now) + std::min(kHeadroom, limit / 4) > limit;
  if (no_headroom || connections_.size() >= max_connections) forget_closed(now);
  return no_headroom || connections_.size() >= max_connections;
}

void ConnectionBudget::forget_closed(Instant now) {
  if (now < next_sweep_) return;
  std::erase_if(connections_, [](const auto& entry) {
    return inode_of_socket(entry.first) != entry.second.inode;
  });
  next_sweep_ = now + pause_after_scan(connections_.size());
}

size_t ConnectionBudget::open_descriptors(Instant now) {
  if (descriptors_ == nullptr) return 0;
  // Since Linux 6.2, the size of this directory is the number of open descriptors.
  if (struct stat status{}; fstat(dirfd(descriptors_.get()), &status) == 0 && status.st_size > 0) {
    return static_cast<size_t>(status.st_size);
  }
  // A large table is slow to count, and an old count is good enough far below the limit.
  constexpr size_t kLargeTable = 512;
  constexpr Duration kMaxAge = std::chrono::seconds(10);
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  const bool ample = open_descriptors_ > kLargeTable && open_descriptors_ < files.rlim_cur / 4;
  if (now < (ample ? next_count_ + kMaxAge : next_count_)) return open_descriptors_;
  open_descriptors_ = 0;
  rewinddir(descriptors_.get());
  while (const dirent* entry = readdir(descriptors_.get())) {
    if (entry->d_name[0] != '.') ++open_descriptors_;
  }
  next_count_ = now + pause_after_scan(open_descriptors_);
  return open_descriptors_;
}

void ConnectionBudget::evict() {
  if (connections_.size() < kAlwaysKept) return;
  std::unordered_map<pid_t, size_t> held;
  for (const auto& [fd, connection] : connections_) ++held[connection.peer];
  const auto victim = std::ranges::max_element(connections_, {}, [&held](const auto& entry) {
    return std::pair(held.at(entry.second.peer), UINT64_MAX - entry.second.sequence);
  });
  disconnect(victim->first, victim->second.inode);
  connections_.erase(victim);
}

// The owner may close `fd` at any moment, and its number may be reused, so this works on a copy.
void ConnectionBudget::disconnect(int fd, ino_t inode) {
  if (inode_of_socket(fd) != inode || dup3(fd, scratch_.get(), O_CLOEXEC) < 0) return;
  if (inode_of_socket(scratch_.get()) == inode) shutdown(scratch_.get(), SHUT_RDWR);
  dup3(placeholder_.get(), scratch_.get(), O_CLOEXEC);
}

void ConnectionBudget::disconnect_all() {
  const std::lock_guard lock(mutex_);
  for (const auto& [fd, connection] : connections_) disconnect(fd, connection.inode);
  connections_.clear();
}

bool ConnectionBudget::release_spares(Instant now) {
  if (!local_) return false;
  const std::lock_guard lock(mutex_);
  next_refill_ = now + kRefillDelay;
  if (spares_.empty()) {
    forget_closed(now);
    evict();
    return false;
  }
  spares_.resize(spares_.size() - std::min(spares_.size(), kSparesPerConnection));
  return true;
}

bool ConnectionBudget::refill_spares(Instant now) {
  if (!local_) return true;
  const std::lock_guard lock(mutex_);
  while (spares_.size() < max_spares_ && now >= next_refill_) {
    UniqueFd spare = open_placeholder();
    if (!spare.valid()) break;
    spares_.push_back(std::move(spare));
  }
  return spares_.size() == max_spares_;
}

}  // namespace shoal
