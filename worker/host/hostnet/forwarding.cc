#include "worker/host/hostnet/forwarding.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/strings.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/kernel/uplinks.h"

namespace shoal::worker {
namespace {

constexpr size_t kSysctlSize = 64;  // a number
constexpr char kEarlier[] = ".earlier";
constexpr char kConf[] = "/proc/sys/net/ipv6/conf";

std::string marker_of(const std::string& run_dir, Family family) {
  return run_dir + (family == Family::kV4 ? "/forwards-ipv4" : "/forwards-ipv6");
}

Status remove_marker(const std::string& marker) {
  SHOAL_TRY(remove_file(marker));
  return remove_file(marker + kEarlier);
}

// Returns nothing, and sets errno, if the open sysctl cannot be read.
std::optional<bool> is_on(const UniqueFd& sysctl) {
  std::array<char, kSysctlSize> value{};
  if (pread(sysctl.get(), value.data(), value.size(), 0) < 0) return std::nullopt;
  return value.front() != '0';
}

// The kernel reports a write when the last copy of its descriptor is closed. A program that another
// thread starts at that moment holds a copy until its exec, so the report can be late.
void discard_own_write(ForwardingClaim& claim) {
  constexpr int kAttempts = 200;
  for (int i = 0; i < kAttempts && !claim.take(); ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
}

std::string accept_ra_of(const std::string& interface) {
  return "net/ipv6/conf/" + interface + "/accept_ra";
}

// Nothing where somebody has removed the file.
Result<std::string> read_marker(const std::string& marker) {
  Result<std::string> names = read_file(marker);
  if (!names && names.error().code == ErrorClass::kNotFound) return std::string();
  return names;
}

std::vector<std::string> ipv6_interfaces() {
  std::vector<std::string> out;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(kConf, error)) {
    if (entry.path().filename() != "all") out.push_back(entry.path().filename().string());
  }
  return out;
}

// Interfaces that take router advertisements as a host that does not forward: 1 becomes 2.
// `marker` says which, a line each, before the first is changed.
Status keep_routers(const std::string& marker, std::vector<std::string> changed) {
  std::erase_if(changed, [](const std::string& name) {
    const Result<std::string> value = read_file("/proc/sys/" + accept_ra_of(name), kSysctlSize);
    return !value || *value != "1\n";
  });
  if (changed.empty()) return ok_status();
  std::string names = SHOAL_TRY(read_marker(marker));
  for (const std::string& name : changed) {
    if (("\n" + names).find("\n" + name + "\n") == names.npos) names += name + "\n";
  }
  SHOAL_TRY(write_file_atomic(marker, names, 0600, Outlives::kProcess));
  for (const std::string& name : changed) {
    SHOAL_TRY(vxlan::write_sysctl(accept_ra_of(name), "2", true));
  }
  return ok_status();
}

// The reverse; what somebody else has changed since stays.
Status release_routers(const std::string& marker) {
  const std::string names = SHOAL_TRY(read_marker(marker));
  for (const std::string_view line : split_words(names, "\n")) {
    const std::string name(line);
    const Result<std::string> value = read_file("/proc/sys/" + accept_ra_of(name), kSysctlSize);
    if (value && *value == "2\n") SHOAL_TRY(vxlan::write_sysctl(accept_ra_of(name), "1", true));
  }
  return ok_status();
}

}  // namespace

Forwarding::Forwarding(std::string run_dir, Family family, bool allowed)
    : family_(family),
      key_(family == Family::kV4 ? "net/ipv4/ip_forward" : "net/ipv6/conf/all/forwarding"),
      allowed_(allowed),
      marker_(marker_of(run_dir, family)),
      claim_(family) {
  std::error_code error;
  ours_ = std::filesystem::exists(marker_, error);
  if (Result<std::string> names = read_file(marker_ + kEarlier)) earlier_ = *std::move(names);
  const auto since = std::filesystem::last_write_time(marker_, error);
  configured_ = !error && configures_forwarding("/etc", family, since);
}

// The kernel's record of a write ends with this process.
Forwarding::~Forwarding() {
  if (!ours_ || !claim_.take() || !is_on(state_).value_or(false)) return;
  if (const Status done = hand_over(); !done) {
    log::warn("host_plane", "cannot record that forwarding must stay enabled error={}",
              done.error().message);
  }
}

Result<bool> Forwarding::disown(const std::string& run_dir, Family family) {
  const std::string marker = marker_of(run_dir, family);
  std::error_code error;
  if (!std::filesystem::exists(marker, error)) return false;
  SHOAL_TRY(remove_marker(marker));
  return true;
}

// accept_ra stays at 2, because the host would otherwise lose its default route.
Status Forwarding::hand_over() {
  ours_ = false;
  log::info("host_plane",
            "another process enabled IP forwarding, so it stays on and is no longer restricted to "
            "Shoal's networks family={}",
            family_ == Family::kV4 ? "IPv4" : "IPv6");
  return remove_marker(marker_);
}

Result<bool> Forwarding::read_state(const vxlan::NamespaceFd& host) {
  const std::string path = "/proc/sys/" + key_;
  if (!state_.valid()) {
    SHOAL_TRY(vxlan::run_in_namespace(host, [&]() -> Status {
      state_ = UniqueFd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
      if (state_.valid() || errno == ENOENT) return ok_status();
      return vxlan::errno_error(errno, "open " + path);
    }));
    // A kernel without that family forwards none of it.
    if (!state_.valid()) return false;
  }
  const std::optional<bool> on = is_on(state_);
  if (!on) return vxlan::errno_error(errno, "read " + path);
  return *on;
}

Status Forwarding::decide(const vxlan::NamespaceFd& host, bool needed,
                          const std::set<std::string>& bridges) {
  if (ours_) claim_.watch(host);
  // The value is read second, so that a write of 0 is never taken for a write of 1.
  const bool claimed = claim_.take() || std::exchange(configured_, false);
  on_ = SHOAL_TRY(read_state(host));
  if (ours_ && on_ && claimed) SHOAL_TRY(hand_over());
  dependants_.clear();
  for (const std::string& name : bridges) {
    const bool came_later = ours_ && earlier_.find("\n" + name + "\n") == earlier_.npos;
    if (came_later && is_runtime_bridge(name)) dependants_.insert(name);
  }
  needed_ = (needed || !dependants_.empty()) && allowed_;
  if (needed && !allowed_ && (!on_ || ours_)) {
    return unavailable(std::string(family_ == Family::kV4 ? "IPv4" : "IPv6") +
                       " forwarding is disabled on this host and shoald is configured not to "
                       "enable it (ip-forward = false): endpoints on bridge networks cannot reach "
                       "other hosts; enable forwarding with sysctl, or set ip-forward = true");
  }
  if (!needed_ || on_ || ours_) return ok_status();
  earlier_ = "\n";
  for (const std::string& name : bridges) earlier_ += name + "\n";
  SHOAL_TRY(write_file_atomic(marker_ + kEarlier, earlier_, 0600, Outlives::kProcess));
  SHOAL_TRY(write_file_atomic(marker_, "", 0600, Outlives::kProcess));
  ours_ = true;
  claim_.watch(host);
  return ok_status();
}

Status Forwarding::turn_off(const vxlan::NamespaceFd& host) {
  if (needed_ || !ours_) return ok_status();
  SHOAL_TRY(vxlan::run_in_namespace(host, [&]() -> Status {
    SHOAL_TRY(vxlan::write_sysctl(key_, "0", true));
    return release_routers(marker_);
  }));
  on_ = false;
  ours_ = false;
  return remove_marker(marker_);
}

Status Forwarding::turn_on(const vxlan::NamespaceFd& host) {
  if (!needed_ || on_) return ok_status();
  SHOAL_TRY(vxlan::run_in_namespace(host, [&]() -> Status {
    if (family_ == Family::kV6) SHOAL_TRY(keep_routers(marker_, ipv6_interfaces()));
    return vxlan::write_sysctl(key_, "1", true);
  }));
  discard_own_write(claim_);
  log::info("host_plane", "enabled IP forwarding for bridge networks family={}",
            family_ == Family::kV4 ? "IPv4" : "IPv6");
  on_ = true;
  return ok_status();
}

Status Forwarding::keep_routers_of(const vxlan::NamespaceFd& host,
                                   std::vector<std::string> interfaces) {
  if (family_ != Family::kV6 || !ours_ || !on_) return ok_status();
  interfaces.emplace_back("default");
  return vxlan::run_in_namespace(host,
                                 [&] { return keep_routers(marker_, std::move(interfaces)); });
}

}  // namespace shoal::worker
