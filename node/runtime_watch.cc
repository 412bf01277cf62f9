#include "node/runtime_watch.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>

#include "base/runtime/unique_fd.h"

namespace shoal::node {
namespace {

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

RuntimeWatch::RuntimeWatch(const std::string& socket, Strand& strand, Clock& clock)
    : check_(socket, [socket] { return !has_no_listener(socket); }),
      clock_(clock),
      timer_(strand.make_timer()) {}

void RuntimeWatch::on_reports(const std::vector<manager::TaskReport>& reports) {
  if (check_.on_reports(reports, clock_.now())) publish();
}

void RuntimeWatch::publish() {
  health_.set(check_.warnings());
  if (check_.next_deadline() == Instant::max()) return;
  timer_->wake_at(check_.next_deadline(), [this] {
    check_.tick(clock_.now());
    publish();
  });
}

}  // namespace shoal::node
