#include "node/identity/host_record.h"

#include <ifaddrs.h>
#include <net/if_arp.h>
#include <netpacket/packet.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/ip.h"
#include "base/types/number.h"
#include "base/types/strings.h"

namespace shoal::node {
namespace {

// A host without physical interfaces may have thousands of virtual ones. The first are its uplinks.
constexpr size_t kMaxRecordedMacs = 16;

std::string first_word_of(const char* path) {
  const Result<std::string> text = read_file(path);
  if (!text) return {};
  const std::vector<std::string_view> words = split_words(*text);
  return words.empty() ? "" : std::string(words.front());
}

// Bridges and Shoal's own links get addresses that a clone would get too, so they never count.
// Virtual links count only where there is no other kind, as in a container.
std::set<std::string> hardware_addresses() {
  ifaddrs* raw = nullptr;
  if (getifaddrs(&raw) != 0) return {};
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> list(raw, freeifaddrs);
  std::set<std::string> physical;
  std::set<std::string> others;
  for (const ifaddrs* item = raw; item != nullptr; item = item->ifa_next) {
    if (item->ifa_addr == nullptr || item->ifa_addr->sa_family != AF_PACKET) continue;
    const auto* link = reinterpret_cast<const sockaddr_ll*>(item->ifa_addr);
    const std::string name = item->ifa_name;
    const std::string directory = "/sys/class/net/" + name;
    std::error_code error;
    if (link->sll_hatype != ARPHRD_ETHER || name.starts_with("shoal") ||
        std::filesystem::exists(directory + "/bridge", error)) {
      continue;
    }
    const unsigned char* b = link->sll_addr;
    const Mac mac({b[0], b[1], b[2], b[3], b[4], b[5]});
    if (mac.is_zero()) continue;  // The kernel's fallback tunnel devices have no address.
    auto& macs = std::filesystem::exists(directory + "/device", error) ? physical : others;
    if (macs.size() < kMaxRecordedMacs) macs.insert(mac.str());
  }
  return physical.empty() ? others : physical;
}

std::optional<HostRecord> load_host_record(const std::string& state_dir) {
  const Result<std::string> text = read_file(host_record_file(state_dir));
  if (!text) return std::nullopt;
  HostRecord record = decode_host_record(*text);
  if (record.boot.empty()) return std::nullopt;
  return record;
}

}  // namespace

HostRecord describe_this_host() {
  HostRecord out;
  struct stat netns{};
  if (stat("/proc/self/ns/net", &netns) != 0) netns.st_ino = 0;
  out.boot = first_word_of("/proc/sys/kernel/random/boot_id") + "/" + std::to_string(netns.st_ino);
  out.machine =
      first_word_of("/etc/machine-id") + "/" + first_word_of("/sys/class/dmi/id/product_uuid");
  out.macs = hardware_addresses();
  return out;
}

std::string encode_host_record(const HostRecord& record) {
  std::string out = "machine " + record.machine + "\n";
  for (const std::string& mac : record.macs) out += "mac " + mac + "\n";
  out += "copied " + std::to_string(record.copied_at.nanoseconds) + "\n";
  // It comes last, so that a truncated file counts as missing.
  return out + "boot " + record.boot + "\n";
}

HostRecord decode_host_record(std::string_view text) {
  HostRecord out;
  const std::vector<std::string_view> words = split_words(text);
  for (size_t i = 0; i + 1 < words.size(); i += 2) {
    const std::string_view key = words[i];
    const std::string_view value = words[i + 1];
    if (key == "boot") out.boot = value;
    if (key == "machine") out.machine = value;
    if (key == "mac") out.macs.emplace(value);
    if (key == "copied") out.copied_at.nanoseconds = leading_number<int64_t>(value).value_or(0);
  }
  return out;
}

worker::StateOrigin origin_of(const HostRecord& recorded, const HostRecord& host, WallTime now) {
  using Kind = worker::StateOrigin::Kind;
  worker::StateOrigin out{.host_id = host.boot};
  // A clock that was set back must not extend the probation without limit.
  const WallTime since = recorded.copied_at;
  if (since.nanoseconds > 0 && since <= now && now - since < manager::kCopyProbation) {
    out.probation = manager::kCopyProbation - (now - since);
  }
  if (recorded.boot == host.boot) return out;
  const auto is_here = [&host](const std::string& mac) { return host.macs.contains(mac); };
  const bool same_links =
      recorded.macs.empty() || host.macs.empty() || std::ranges::any_of(recorded.macs, is_here);
  out.kind = same_links && recorded.machine == host.machine ? Kind::kEarlierBoot : Kind::kOtherHost;
  return out;
}

std::string host_record_file(const std::string& state_dir) { return state_dir + "/host"; }

worker::StateOrigin read_state_origin(const std::string& state_dir, WallTime now) {
  const HostRecord host = describe_this_host();
  const std::optional<HostRecord> recorded = load_host_record(state_dir);
  if (!recorded) record_host(state_dir, now);
  return origin_of(recorded.value_or(host), host, now);
}

void record_host(const std::string& state_dir, WallTime now) {
  HostRecord host = describe_this_host();
  using Kind = worker::StateOrigin::Kind;
  Kind origin = Kind::kThisBoot;
  if (const std::optional<HostRecord> recorded = load_host_record(state_dir)) {
    origin = origin_of(*recorded, host, now).kind;
    host.copied_at = origin == Kind::kOtherHost ? now : recorded->copied_at;
    if (host == *recorded) return;
  }
  const Status written = write_file_atomic(host_record_file(state_dir), encode_host_record(host));
  if (written) return;
  // The next daemon must not take the tasks of this boot for ended. A removal needs no free space.
  if (origin == Kind::kEarlierBoot) (void)remove_file(host_record_file(state_dir));
  log::warn("node", "cannot record this host in the state directory error={}",
            written.error().message);
}

}  // namespace shoal::node
