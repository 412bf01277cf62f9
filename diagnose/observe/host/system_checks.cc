// Examines containerd, disks, limits, the clock and the sockets of other programs; see checks.h.
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/timex.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <thread>

#include "base/codec/unicode.h"
#include "base/runtime/files.h"
#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "containers/containerd/containerd.h"
#include "diagnose/observe/host.h"
#include "diagnose/observe/host/checks.h"
#include "diagnose/verdict/host/kernel_limits.h"
#include "vxlan/crypt/node_tunnel.h"
#include "worker/host/hostnet/port_owner.h"
#include "worker/overlay/attach/data_path_port.h"

namespace shoal::diagnose::host_check {
namespace {

constexpr size_t kMaxRemoteText = 256;

bool path_exists(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

std::string remote_text(const std::string& text) {
  return escape_line(utf8_prefix(text, kMaxRemoteText));
}

// Returns what the host itself suggests about containerd.
std::string reason_to_expect_runtime(const AgentSettings& settings) {
  const std::string& socket = settings.containerd;
  if (path_exists(socket)) return "the socket exists, so containerd has run here";
  std::error_code error;
  const std::string target = std::filesystem::read_symlink(socket, error).string();
  // A daemon in another mount namespace reaches the default socket through /proc/1/root.
  if (!(error ? socket : target).ends_with(settings.default_containerd)) {
    return "shoald is configured to use this socket";
  }
  if (path_exists("/run/systemd/system") && path_exists("/lib/systemd/system/containerd.service")) {
    return "containerd.service is installed";
  }
  return "";
}

void examine_snapshotter(worker::Containerd& client, Duration timeout, RuntimeFacts& out) {
  containerd::PluginsRequest request;
  request.add_filters("type==io.containerd.snapshotter.v1,id==overlayfs");
  const auto answer = client.call(worker::kContainerdPlugins, request, timeout);
  if (!answer) return;
  if (answer->plugins().empty()) out.snapshotter_error = "containerd has not loaded the plugin";
  for (const auto& plugin : answer->plugins()) {
    out.snapshotter_error = remote_text(plugin.init_err().message());
    const auto root = plugin.exports().find("root");
    if (root != plugin.exports().end()) out.root = root->second;
  }
}

std::optional<uint64_t> sysctl_number(const std::string& key) {
  const Result<std::string> text = read_file("/proc/sys/" + key);
  return text ? leading_number<uint64_t>(*text) : std::nullopt;
}

// Returns the inodes of the listening TCP sockets or the unconnected UDP sockets, by port.
std::multimap<uint16_t, std::string> serving_sockets(bool tcp) {
  std::multimap<uint16_t, std::string> out;
  const std::string base = tcp ? "/proc/thread-self/net/tcp" : "/proc/thread-self/net/udp";
  for (const std::string& file : {base, base + "6"}) {
    std::ifstream in(file);
    std::string line;
    std::getline(in, line);
    while (std::getline(in, line)) {
      std::vector<std::string_view> fields = split_words(line);
      fields.resize(10);
      const bool serving = fields[3] == (tcp ? "0A" : "07");
      if (!serving && tcp) break;  // The kernel lists the listeners first.
      const auto port = parse_number<uint16_t>(split(fields[1], ':').back(), 16);
      if (serving) out.emplace(port.value_or(0), format("socket:[{}]", fields[9]));
    }
  }
  return out;
}

std::set<std::string> own_descriptors() {
  std::set<std::string> out;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc/self/fd", error), end; !error && at != end;
       at.increment(error)) {
    std::error_code closed;
    out.insert(std::filesystem::read_symlink(at->path(), closed).string());
  }
  return out;
}

// On newer kernels, ext4 refuses writes after an error without marking its mounts read-only.
// Unlike a trial write, reading its options never waits for the disk.
bool has_ext4_emergency(dev_t device) {
  const std::string number = std::to_string(major(device)) + ":" + std::to_string(minor(device));
  std::error_code error;
  const auto name = std::filesystem::read_symlink("/sys/dev/block/" + number, error).filename();
  if (error) return false;
  const Result<std::string> options = read_file("/proc/fs/ext4/" + name.string() + "/options");
  return options && std::ranges::contains(split_words(*options), std::string_view("emergency_ro"));
}

std::optional<DiskFacts> examine_disk(std::string purpose, const std::string& path) {
  struct statvfs usage{};
  struct stat file{};
  if (statvfs(path.c_str(), &usage) != 0 || stat(path.c_str(), &file) != 0) return std::nullopt;
  return DiskFacts{.purpose = std::move(purpose),
                   .path = escape_line(path),
                   .device = file.st_dev,
                   .bytes = usage.f_blocks * usage.f_frsize,
                   .free_bytes = usage.f_bavail * usage.f_frsize,
                   .inodes = usage.f_files,
                   .free_inodes = usage.f_favail,
                   .read_only = (usage.f_flag & ST_RDONLY) != 0 || has_ext4_emergency(file.st_dev)};
}

// Searching all processes for a socket is slow, so it is done only for a real conflict.
class PortSurvey {
 public:
  explicit PortSurvey(const NodeView& view) : view_(view) {}

  void add(const HostPort& address, bool tcp, bool needed, bool second_look = false) {
    const auto [first, last] = (tcp ? tcp_ : udp_).equal_range(address.port);
    const auto ours = [this](const auto& entry) { return own_.contains(entry.second); };
    if (first == last || std::any_of(first, last, ours)) return;
    if (check_port_free(address, tcp, !tcp, "").ok()) return;
    const PortProtocol protocol = tcp ? PortProtocol::kTcp : PortProtocol::kUdp;
    std::string holder = worker::find_port_owner(protocol, address.ip, address.port);
    // A listener on [::] needs the IPv4 addresses too.
    if (holder.empty() && address.ip == Ip::v6({})) {
      holder = worker::find_port_owner(protocol, Ip(), address.port);
    }
    if (holder.empty() || holder.ends_with("(pid " + std::to_string(getpid()) + ")")) return;
    if (!tcp && address.port == vxlan::kTunnelPort && holder.starts_with("shoal-dataplane (")) {
      return;
    }
    // The kernel's VXLAN socket belongs to no process. Shoal's may linger, and it can share
    // another.
    const bool by_kernel = !holder.ends_with(')');
    if (by_kernel && !tcp && address.port == view_.data_path_port &&
        (view_.member || worker::check_data_path_port(Ip::v4(INADDR_LOOPBACK), address.port))) {
      return;
    }
    // While shoal-dataplane exits, its socket outlives its entries in /proc.
    if (!tcp && address.port == vxlan::kTunnelPort && !second_look) {
      std::this_thread::sleep_for(std::chrono::milliseconds(500));
      return add(address, tcp, needed, true);
    }
    held_.push_back(
        {std::to_string(address.port) + (tcp ? "/tcp" : "/udp"),
         by_kernel && !tcp ? "the kernel (probably for a VXLAN device)" : escape_line(holder),
         needed});
  }

  const std::vector<HeldPort>& held() const { return held_; }

 private:
  const NodeView& view_;
  const std::multimap<uint16_t, std::string> tcp_ = serving_sockets(true);
  const std::multimap<uint16_t, std::string> udp_ = serving_sockets(false);
  const std::set<std::string> own_ = own_descriptors();
  std::vector<HeldPort> held_;
};

}  // namespace

RuntimeFacts examine_runtime(const AgentSettings& settings, std::string expected, Moment deadline) {
  const std::string& socket = settings.containerd;
  RuntimeFacts out{.socket = socket, .expected = std::move(expected)};
  if (out.expected.empty()) out.expected = reason_to_expect_runtime(settings);
  if (!path_exists(socket)) {
    out.error = "the socket does not exist";
    return out;
  }
  // A connection of its own shows whether containerd accepts new ones, without waiting for a retry.
  worker::Containerd client(socket, "default");
  const auto left = [deadline] {
    return std::max<Duration>(deadline - std::chrono::steady_clock::now(),
                              std::chrono::milliseconds(100));
  };
  const auto answer = client.call(worker::kContainerdVersion, containerd::Nothing(), left());
  if (answer) {
    out.version = answer->version().empty() ? "(unknown version)" : remote_text(answer->version());
    examine_snapshotter(client, left(), out);
  } else if (answer.error().code == ErrorClass::kUnavailable) {
    out.error = "cannot connect";
  } else {
    out.hangs = true;
    out.error = answer.error().code == ErrorClass::kDeadlineExceeded
                    ? "the request for its version timed out"
                    : remote_text(answer.error().message);
  }
  return out;
}

std::vector<DiskFacts> examine_disks(const AgentSettings& settings,
                                     const std::string& runtime_root) {
  std::vector<DiskFacts> disks;
  for (const auto& disk : {examine_disk("the state directory", settings.state_dir),
                           examine_disk("the containers' files", settings.containers_dir),
                           examine_disk("the runtime directory", settings.run_dir),
                           examine_disk("containerd's root", runtime_root)}) {
    if (disk) disks.push_back(*disk);
  }
  return disks;
}

// LimitWatch raises the warnings, every three seconds.
std::string describe_limits() {
  std::vector<std::string> low;
  // shoald raises limits only in the initial network namespace, which alone has this sysctl.
  if (sysctl_number("net/ipv4/neigh/default/gc_thresh3")) {
    const int64_t memory = std::max<int64_t>(sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE), 0);
    for (const SysctlMinimum& minimum : sysctl_minimums(static_cast<uint64_t>(memory))) {
      if (sysctl_number(minimum.key).value_or(minimum.value) < minimum.value) {
        low.push_back(minimum.key);
      }
    }
  }
  if (!low.empty()) return "below the recommended value: " + and_list(low);
  const auto used = sysctl_number("net/netfilter/nf_conntrack_count");
  const auto limit = sysctl_number("net/netfilter/nf_conntrack_max");
  if (!used || !limit) return "connection tracking is not loaded";
  return std::to_string(*used) + " of " + std::to_string(*limit) + " tracked connections";
}

bool is_clock_synchronized() {
  timex query{};  // Without a mode, the call changes nothing.
  const int state = adjtimex(&query);
  return state >= 0 && state != TIME_ERROR;
}

Outcome check_ports(const NodeView& view) {
  PortSurvey survey(view);
  survey.add(view.listen, true, !view.member || view.manager);
  for (const bool tcp : {true, false}) survey.add({view.listen.ip, view.gossip_port}, tcp, true);
  const Ip any = view.data_path.is_v4() ? Ip() : Ip::v6({});
  if (!view.holds_vxlan) survey.add({any, view.data_path_port}, false, true);
  survey.add({view.data_path, vxlan::kTunnelPort}, false, view.encrypts);
  return judge_ports(view.host, survey.held(), view.member);
}

}  // namespace shoal::diagnose::host_check
