#include "node/process/systemd_notifier.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/number.h"

namespace shoal::node {
namespace {

constexpr char kLog[] = "systemd";
// Each extension is much longer than the interval, so a busy host may delay several of them.
constexpr std::chrono::seconds kExtendInterval{5};
constexpr std::chrono::microseconds kExtension = std::chrono::seconds(90);
// systemd's queue may be full while the host boots, and READY=1 is sent only once.
constexpr timeval kSendTimeout{.tv_sec = 10, .tv_usec = 0};
// These bounds keep the main thread from spinning, and its deadlines from overflowing.
constexpr uint64_t kMinWatchdogIntervalUs = 1'000;
constexpr uint64_t kMaxWatchdogIntervalUs = 3'600'000'000;

std::string take_variable(const char* name) {
  const char* const found = getenv(name);
  std::string value = found == nullptr ? "" : found;
  unsetenv(name);
  return value;
}

std::optional<std::chrono::microseconds> parse_watchdog_interval(const std::string& text) {
  const uint64_t timeout = parse_number<uint64_t>(text).value_or(0);
  if (timeout == 0) {
    log::warn(kLog, "ignored WATCHDOG_USEC because it is not a positive number value={}", text);
    return std::nullopt;
  }
  const uint64_t half = std::clamp(timeout / 2, kMinWatchdogIntervalUs, kMaxWatchdogIntervalUs);
  return std::chrono::microseconds(static_cast<int64_t>(half));
}

}  // namespace

SystemdNotifier::SystemdNotifier() {
  const std::string address = take_variable("NOTIFY_SOCKET");
  const std::string timeout = take_variable("WATCHDOG_USEC");
  const std::string watched = take_variable("WATCHDOG_PID");
  if (address.empty()) return;
  if (const Status opened = open_socket(address); !opened) {
    log::warn(kLog, "ignored NOTIFY_SOCKET value={} error={}", address, opened.error().message);
    return;
  }
  if (!timeout.empty() && (watched.empty() || watched == std::to_string(getpid()))) {
    watchdog_interval_ = parse_watchdog_interval(timeout);
  }
}

Status SystemdNotifier::open_socket(const std::string& address) {
  if (!address.starts_with('/') && !address.starts_with('@')) {
    return invalid_argument("expected an absolute path or @NAME");
  }
  if (address.size() >= sizeof(sockaddr_un::sun_path)) {
    return invalid_argument("the address is too long for a Unix socket");
  }
  UniqueFd fd(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!fd.valid() ||
      setsockopt(fd.get(), SOL_SOCKET, SO_SNDTIMEO, &kSendTimeout, sizeof kSendTimeout) != 0) {
    return internal_error(std::string("cannot create a socket: ") + std::strerror(errno));
  }
  socket_ = std::move(fd);
  address_ = address;
  if (address_.front() == '@') address_.front() = '\0';
  return ok_status();
}

// The socket is not connected, because `systemctl daemon-reexec` may replace systemd's end of it.
void SystemdNotifier::send(std::string_view lines) {
  if (!enabled()) return;
  sockaddr_un to{};
  to.sun_family = AF_UNIX;
  address_.copy(to.sun_path, address_.size());
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address_.size());
  ssize_t sent = 0;
  do {
    sent = sendto(socket_.get(), lines.data(), lines.size(), MSG_NOSIGNAL,
                  reinterpret_cast<const sockaddr*>(&to), size);
  } while (sent < 0 && errno == EINTR);
  if (sent < 0 && !failing_) {
    log::warn(kLog, "cannot notify systemd error={}", std::strerror(errno));
  }
  failing_ = sent < 0;
}

void SystemdNotifier::starting() {
  if (!enabled()) return;
  extender_ = std::jthread([this](const std::stop_token& stop) {
    std::mutex mutex;
    std::condition_variable_any stopped;
    std::unique_lock lock(mutex);
    do {
      send("STATUS=Starting\nEXTEND_TIMEOUT_USEC=" + std::to_string(kExtension.count()));
      stopped.wait_for(lock, stop, kExtendInterval, [] { return false; });
    } while (!stop.stop_requested());
  });
}

void SystemdNotifier::ready(const std::string& status) {
  extender_ = std::jthread();
  status_ = status;
  send("READY=1\nSTATUS=" + status);
}

void SystemdNotifier::set_status(const std::string& status) {
  if (std::exchange(status_, status) != status) send("STATUS=" + status);
}

void SystemdNotifier::keep_alive() { send("WATCHDOG=1"); }

void SystemdNotifier::stopping() { send("STOPPING=1\nSTATUS=Stopping"); }

}  // namespace shoal::node
