#include "worker/host/hostnet/forwarding_claim.h"

#include <fcntl.h>
#include <sys/inotify.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <string>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "base/types/strings.h"
#include "vxlan/filter/host_table.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::worker {
namespace {

// A few stray packets cause no warning.
constexpr Duration kLastingDrops = std::chrono::seconds(3);
constexpr Duration kDropsOver = std::chrono::seconds(30);
// Linux trusts a neighbor entry for up to 45 seconds, and then probes it for 8 more.
constexpr Duration kNeighborLife = std::chrono::seconds(60);

std::atomic<int64_t> strays_until_ns{0};

// The two IPv4 keys are the same setting.
std::vector<std::string> forwarding_keys(Family family) {
  if (family == Family::kV6) return {"net/ipv6/conf/all/forwarding"};
  return {"net/ipv4/ip_forward", "net/ipv4/conf/all/forwarding"};
}

// sysctl.d(5) allows spaces, dots or slashes, and a leading "-". The last assignment wins.
bool enables_forwarding(const std::string& text, const std::vector<std::string>& keys) {
  bool enabled = false;
  for (const std::string_view written : split(text, '\n')) {
    std::string line(written);
    std::erase_if(line, [](char each) { return each == ' ' || each == '\t' || each == '\r'; });
    std::replace(line.begin(), line.end(), '.', '/');
    if (line.starts_with('-')) line.erase(0, 1);
    for (const std::string& key : keys) {
      if (line.starts_with(key + "=")) enabled = line == key + "=1";
    }
  }
  return enabled;
}

}  // namespace

void ForwardingClaim::watch(const vxlan::NamespaceFd& host) {
  if (inotify_.valid()) return;
  const Status watched = vxlan::run_in_namespace(host, [&]() -> Status {
    UniqueFd inotify(inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
    if (!inotify.valid()) return vxlan::errno_error(errno, "create an inotify instance");
    pinned_.clear();
    for (const std::string& key : forwarding_keys(family_)) {
      const std::string path = "/proc/sys/" + key;
      pinned_.emplace_back(open(path.c_str(), O_RDONLY | O_CLOEXEC));
      // IN_MODIFY would miss a program that opens the file for writing and skips an equal value.
      if (inotify_add_watch(inotify.get(), path.c_str(), IN_CLOSE_WRITE) < 0) {
        return vxlan::errno_error(errno, "watch " + path);
      }
    }
    inotify_ = std::move(inotify);
    return ok_status();
  });
  if (!watched) {
    log::debug("host_plane", "cannot watch IP forwarding error={}", watched.error().message);
  }
}

bool ForwardingClaim::take() {
  bool written = false;
  // An event of a watched file carries no name, so each read returns exactly one.
  for (inotify_event event{}; inotify_.valid() && read(inotify_.get(), &event, sizeof event) > 0;) {
    written = written || (event.mask & IN_CLOSE_WRITE) != 0;
  }
  return written;
}

bool configures_forwarding(const std::filesystem::path& etc, Family family,
                           std::filesystem::file_time_type since) {
  std::vector<std::filesystem::path> files = {etc / "sysctl.conf"};
  std::error_code error;
  for (std::filesystem::directory_iterator at(etc / "sysctl.d", error), end; !error && at != end;
       at.increment(error)) {
    if (at->path().extension() == ".conf") files.push_back(at->path());
  }
  return std::any_of(files.begin(), files.end(), [&](const std::filesystem::path& file) {
    if (std::filesystem::last_write_time(file, error) <= since || error) return false;
    const Result<std::string> text = read_file(file);
    return text && enables_forwarding(*text, forwarding_keys(family));
  });
}

void note_lost_address(Instant now) { strays_until_ns = (now + kNeighborLife).nanoseconds; }

void GuardWatch::check(const vxlan::NamespaceFd& host, bool v4, bool v6) {
  const Instant now = SystemClock().now();
  if (!(v4 || v6) || (first_drop_ && now - last_drop_ > kDropsOver)) {
    first_drop_.reset();
    warning_.clear();
  }
  if (!v4 && !v6) return;
  if (!socket_) {
    Result<vxlan::NetfilterSocket> opened = vxlan::NetfilterSocket::open(host);
    if (!opened) return;
    socket_.emplace(std::move(*opened));
  }
  // The counter restarts from zero whenever the table is replaced.
  const Result<uint64_t> dropped = socket_->count(vxlan::kHostTable, vxlan::kGuardCounter);
  if (!dropped || std::exchange(dropped_, *dropped) >= *dropped) return;
  if (now.nanoseconds < strays_until_ns) return;
  last_drop_ = now;
  if (!first_drop_) first_drop_ = now;
  if (now - *first_drop_ < kLastingDrops) return;
  warning_.raise(
      {Code::kForwardingRestricted,
       "this host drops packets that it is asked to route, because Shoal enabled IP "
       "forwarding only for its own networks",
       std::string("if the host is meant to be a router, run `sysctl -w") +
           (v4 ? " net.ipv4.ip_forward=1" : "") + (v6 ? " net.ipv6.conf.all.forwarding=1" : "") +
           "` now, and add that to /etc/sysctl.d; otherwise correct the sender's routes"});
}

}  // namespace shoal::worker
