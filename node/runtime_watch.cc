#include "node/runtime_watch.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>

#include "base/runtime/unique_fd.h"
#include "model/node_conditions.h"

namespace shoal::node {
namespace {

constexpr Duration kRuntimeCheckInterval = std::chrono::seconds(2);

// It never blocks. A listener whose backlog is full counts as listening.
bool has_no_listener(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return false;
  std::ranges::copy(path, address.sun_path);
  const UniqueFd fd(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) {
    return false;
  }
  return errno == ENOENT || errno == ECONNREFUSED;
}

}  // namespace

void RuntimeWatch::on_reports(const std::vector<manager::TaskReport>& reports) {
  const auto failed = [](const manager::TaskReport& report) {
    return report.status.state == manager::TaskState::kRejected ||
           report.status.state == manager::TaskState::kFailed;
  };
  if (std::ranges::any_of(reports, failed)) check();
}

void RuntimeWatch::check() {
  if (!has_no_listener(socket_)) return health_.clear();
  health_.raise({manager::kNoRuntimeCode,
                 "containerd does not listen on " + socket_ + ", so tasks cannot start here",
                 "start containerd, or drain the node if it is not meant to run tasks"});
  timer_->wake_at(clock_.now() + kRuntimeCheckInterval, [this] { check(); });
}

}  // namespace shoal::node
