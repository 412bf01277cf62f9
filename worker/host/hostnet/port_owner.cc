#include "worker/host/hostnet/port_owner.h"

#include <sys/stat.h>

#include <algorithm>
#include <bit>
#include <filesystem>
#include <fstream>
#include <functional>
#include <mutex>
#include <optional>
#include <set>

#include "base/runtime/files.h"
#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

namespace fs = std::filesystem;

constexpr size_t kCommSize = 64;  // the kernel's names have 15 bytes

// "00000000:1F90": an address in hexadecimal, a colon, the port.
std::optional<uint16_t> port_of(std::string_view local) {
  const size_t colon = local.find(':');
  return colon == local.npos ? std::nullopt : parse_number<uint16_t>(local.substr(colon + 1), 16);
}

// The kernel prints an address as 32-bit words, each as a number in the host's byte order.
std::optional<Ip> address_of(std::string_view local) {
  constexpr size_t kDigits = 8;
  std::vector<uint8_t> bytes;
  for (size_t at = 0; at + kDigits <= std::min(local.find(':'), local.size()); at += kDigits) {
    const uint32_t word = parse_number<uint32_t>(local.substr(at, kDigits), 16).value_or(0);
    std::ranges::copy(std::bit_cast<std::array<uint8_t, 4>>(word), std::back_inserter(bytes));
  }
  const Result<Ip> ip = Ip::from_bytes(bytes);
  return ip ? std::optional(*ip) : std::nullopt;
}

// /proc does not say whether a socket on [::] also has the IPv4 addresses.
bool may_conflict(const Ip& bound, const Ip& wanted) {
  if (bound.family() == wanted.family()) {
    return bound == wanted || bound.is_unspecified() || wanted.is_unspecified();
  }
  constexpr uint32_t kMappedPrefix = 0xffff;
  const bool is_mapped = bound.number() >> 32 == kMappedPrefix;
  return bound.is_unspecified() ||
         (is_mapped && may_conflict(Ip::v4(static_cast<uint32_t>(bound.number())), wanted));
}

struct ListedSocket {
  std::string_view local;
  std::string_view state;
  std::string_view inode;
};

// Visits the sockets in /proc/net/tcp or its like. The columns are sl, local, remote, state,
// queues, timer, retransmits, uid, timeout and inode. A busy host's list is too long to hold.
void visit_sockets(const std::string& file, const std::function<void(const ListedSocket&)>& visit) {
  std::ifstream in(file);
  std::string line;
  std::getline(in, line);  // the titles
  while (std::getline(in, line)) {
    const std::vector<std::string_view> fields = split_words(line);
    if (fields.size() >= 10) visit({fields[1], fields[3], fields[9]});
  }
}

// Adds the inodes of the sockets that have the port.
void add_inodes(const std::string& file, const Ip& ip, uint16_t port, std::set<std::string>& out) {
  visit_sockets(file, [&](const ListedSocket& each) {
    if (each.inode == "0" || port_of(each.local) != port) return;
    const std::optional<Ip> bound = address_of(each.local);
    if (!bound || may_conflict(*bound, ip)) out.insert(format("socket:[{}]", each.inode));
  });
}

bool has_socket(const fs::path& process, const std::set<std::string>& sockets) {
  std::error_code error;
  for (fs::directory_iterator at(process / "fd", error), end; !error && at != end;
       at.increment(error)) {
    std::error_code unreadable;
    if (sockets.contains(fs::read_symlink(at->path(), unreadable).string())) return true;
  }
  return false;
}

struct PortClaims {
  std::mutex mutex;
  std::set<const PortClaim*> all;
};

PortClaims& port_claims() {
  static PortClaims claims;
  return claims;
}

uint64_t thread_netns_inode() {
  struct stat info {};
  return stat("/proc/thread-self/ns/net", &info) == 0 ? info.st_ino : 0;
}

}  // namespace

PortClaim::PortClaim(std::string holder, std::vector<PortBinding> bindings)
    : holder_(std::move(holder)), bindings_(std::move(bindings)), netns_(thread_netns_inode()) {
  const std::lock_guard lock(port_claims().mutex);
  port_claims().all.insert(this);
}

PortClaim::~PortClaim() {
  const std::lock_guard lock(port_claims().mutex);
  port_claims().all.erase(this);
}

void PortClaim::rename(std::string holder) {
  const std::lock_guard lock(port_claims().mutex);
  holder_ = std::move(holder);
}

std::string PortClaim::find_holder(const PortBinding& binding) {
  const uint64_t netns = thread_netns_inode();
  const std::lock_guard lock(port_claims().mutex);
  for (const PortClaim* claim : port_claims().all) {
    if (claim->netns_ != netns) continue;
    for (const PortBinding& held : claim->bindings_) {
      if (in_the_way(binding, held)) return claim->holder_;
    }
  }
  return {};
}

PortRange ephemeral_ports() {
  const Result<std::string> text = read_file("/proc/sys/net/ipv4/ip_local_port_range");
  if (!text) return {};
  const std::vector<std::string_view> ports = split_words(*text);
  if (ports.size() != 2) return {};
  return {parse_number<uint16_t>(ports[0]).value_or(0),
          parse_number<uint16_t>(ports[1]).value_or(0)};
}

std::set<uint16_t> client_ports(PortProtocol protocol) {
  // These are TCP_LISTEN, and TCP_CLOSE for a UDP socket that is not connected.
  const std::string serving = protocol == PortProtocol::kTcp ? "0A" : "07";
  const std::string base = "/proc/thread-self/net/" + std::string(to_string(protocol));
  std::set<uint16_t> clients;
  std::set<uint16_t> servers;
  for (const std::string& file : {base, base + "6"}) {
    visit_sockets(file, [&](const ListedSocket& each) {
      const auto port = port_of(each.local);
      if (port) (each.state == serving ? servers : clients).insert(*port);
    });
  }
  std::erase_if(clients, [&](uint16_t port) { return servers.contains(port); });
  return clients;
}

std::string find_port_owner(PortProtocol protocol, const Ip& ip, uint16_t port) {
  if (protocol == PortProtocol::kSctp) return {};
  const std::string base = "/proc/thread-self/net/" + std::string(to_string(protocol));
  const auto list_sockets = [&] {
    std::set<std::string> found;
    if (ip.is_v4()) add_inodes(base, ip, port, found);
    add_inodes(base + "6", ip, port, found);
    return found;
  };
  const std::set<std::string> sockets = list_sockets();
  if (sockets.empty()) return {};
  std::error_code error;
  for (fs::directory_iterator at("/proc", error), end; !error && at != end; at.increment(error)) {
    const std::string pid = at->path().filename().string();
    if (pid.find_first_not_of("0123456789") != pid.npos || !has_socket(at->path(), sockets)) {
      continue;
    }
    const Result<std::string> comm = read_file(at->path() / "comm", kCommSize);
    std::string name = comm ? *comm : "a process";
    while (!name.empty() && name.back() == '\n') name.pop_back();
    return name + " (pid " + pid + ")";
  }
  // The owner may have closed its socket during the search.
  const auto was_searched = [&](const std::string& each) { return sockets.contains(each); };
  if (std::ranges::none_of(list_sockets(), was_searched)) return {};
  return "the kernel (VXLAN, for example) or a process in another PID namespace";
}

}  // namespace shoal::worker
