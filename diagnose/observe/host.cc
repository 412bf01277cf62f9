#include "diagnose/observe/host.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <set>

#include "base/codec/unicode.h"
#include "base/runtime/socket_address.h"
#include "base/runtime/unique_fd.h"
#include "base/types/overlay_client.h"
#include "base/version/version.h"
#include "manager/scheduler/scheduler.h"
#include "model/command.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/floating_ip.h"

namespace shoal::diagnose {
namespace {

// What `node inspect` shows of the kernel.
constexpr const char* kFeatures[] = {"netns",
                                     "bridge",
                                     "veth",
                                     "vxlan",
                                     "nftables",
                                     manager::kTunnelFeature,
                                     manager::kEspFeature,
                                     manager::kSctpFeature};

Result<HostPort> host_port(const sockaddr* address) {
  const bool v4 = address->sa_family == AF_INET;
  if (!v4 && address->sa_family != AF_INET6) return invalid_argument("not an IP address");
  SocketAddress copy;
  std::memcpy(&copy.storage, address, v4 ? sizeof(sockaddr_in) : sizeof(sockaddr_in6));
  return copy.host_port();
}

UniqueFd socket_for(const HostPort& address, int type) {
  return UniqueFd(socket(address.ip.is_v4() ? AF_INET : AF_INET6, type | SOCK_CLOEXEC, 0));
}

Status check_bind(const HostPort& address, int type, std::string_view what) {
  const UniqueFd socket = socket_for(address, type);
  if (socket.get() < 0 && errno == EAFNOSUPPORT) {
    return invalid_argument("cannot listen on " + address.str() + " (" + std::string(what) +
                            "), because IPv6 is disabled in this host's kernel: use an IPv4 "
                            "address");
  }
  const int on = 1;
  // Connections of an earlier daemon in TIME_WAIT are no reason to refuse.
  if (type == SOCK_STREAM) setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  SocketAddress bound = SocketAddress::of(address);
  bool free = bind(socket.get(), bound.get(), bound.size) == 0;
  if (free && type == SOCK_STREAM) free = listen(socket.get(), 1) == 0;
  if (free) return ok_status();
  const std::string name = std::to_string(address.port) + (type == SOCK_STREAM ? "/tcp" : "/udp");
  if (errno == EADDRINUSE) {
    return already_exists(
        "port " + name + " (" + std::string(what) + ") on " + address.ip.str() +
        " is already in use: stop the program that uses it, or choose another port");
  }
  return invalid_argument("cannot listen on " + address.str() + " (" + std::string(what) +
                          "): " + std::strerror(errno));
}

// The gateways of this host's own networks are no addresses that other hosts reach it by.
Result<std::set<std::string>> own_links() {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  std::set<std::string> out;
  for (const vxlan::Link& link : SHOAL_TRY(vxlan::dump_links(socket))) {
    if (vxlan::carries_mark(link)) out.insert(link.name);
  }
  return out;
}

// These move to other hosts, so they are never the host's own.
Result<std::set<Ip>> held_floating_ips() {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  std::set<Ip> out;
  for (const vxlan::HostAddress& each : SHOAL_TRY(vxlan::dump_host_addresses(socket))) {
    if (each.floating) out.insert(each.prefix.ip);
  }
  return out;
}

}  // namespace

Result<std::vector<InterfaceAddress>> interface_addresses() {
  ifaddrs* raw = nullptr;
  if (getifaddrs(&raw) != 0) {
    return internal_error(std::string("cannot list addresses: ") + std::strerror(errno));
  }
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> list(raw, freeifaddrs);
  const std::set<std::string> bridges = SHOAL_TRY(own_links());
  const std::set<Ip> floating = SHOAL_TRY(held_floating_ips());
  std::vector<InterfaceAddress> out;
  for (const ifaddrs* item = raw; item != nullptr; item = item->ifa_next) {
    if (item->ifa_addr == nullptr || (item->ifa_flags & IFF_UP) == 0) continue;
    if (bridges.contains(item->ifa_name)) continue;
    const Result<HostPort> address = host_port(item->ifa_addr);
    if (!address || floating.contains(address->ip) || is_client_address(address->ip)) continue;
    out.push_back({item->ifa_name, address->ip});
  }
  return out;
}

std::string read_hostname() {
  char buffer[256] = {};
  const std::string name = gethostname(buffer, sizeof buffer - 1) == 0 ? buffer : "";
  // The kernel allows any bytes, but a message with text that is not UTF-8 cannot be read back.
  return is_utf8(name) ? name : escape_line(name);
}

manager::NodeDescription describe_host(const std::vector<std::string>& missing) {
  manager::NodeDescription out;
  out.hostname = read_hostname();
  utsname kernel{};
  if (uname(&kernel) == 0) {
    out.architecture = kernel.machine;
    out.kernel = kernel.release;
  }
  // Whole processors, those that are off left out.
  constexpr int64_t kNanos = 1'000'000'000;
  out.nano_cpus = std::max(0L, sysconf(_SC_NPROCESSORS_ONLN)) * kNanos;
  out.memory = std::max(0L, sysconf(_SC_PHYS_PAGES)) * std::max(0L, sysconf(_SC_PAGESIZE));
  out.os = "linux";
  out.version = shoal::version();
  out.state_version = manager::state_version();
  for (const char* feature : kFeatures) {
    if (std::find(missing.begin(), missing.end(), feature) == missing.end()) {
      out.features.emplace_back(feature);
    }
  }
  return out;
}

Status check_port_free(const HostPort& address, bool tcp, bool udp, std::string_view what) {
  if (tcp) SHOAL_TRY(check_bind(address, SOCK_STREAM, what));
  if (udp) SHOAL_TRY(check_bind(address, SOCK_DGRAM, what));
  return ok_status();
}

Result<std::vector<HostPort>> resolve_remote(const std::string& text, uint16_t default_port) {
  if (const Result<Ip> ip = Ip::parse(text)) return std::vector{HostPort{*ip, default_port}};
  if (const Result<HostPort> both = HostPort::parse(text, default_port)) return std::vector{*both};
  const size_t colon = text.rfind(':');
  const std::string host = text.substr(0, colon);
  const std::string port =
      colon == std::string::npos ? std::to_string(default_port) : text.substr(colon + 1);
  const Error bad = invalid_argument("invalid manager address \"" + text.substr(0, 256) +
                                     "\": expected HOST:PORT");
  if (host.empty() || host.find_first_of(" \t\n") != std::string::npos) return bad;
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV;
  addrinfo* raw = nullptr;
  const int code = getaddrinfo(host.c_str(), port.c_str(), &hints, &raw);
  if (code == EAI_SERVICE) return bad;
  if (code != 0) {
    return unavailable("cannot resolve the manager's hostname \"" + host.substr(0, 256) +
                       "\": " + gai_strerror(code));
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> list(raw, freeaddrinfo);
  std::vector<HostPort> out;
  for (const addrinfo* item = raw; item != nullptr; item = item->ai_next) {
    const Result<HostPort> address = host_port(item->ai_addr);
    if (address && address->port != 0) out.push_back(*address);
  }
  if (out.empty()) return bad;
  return out;
}

Result<Ip> address_towards(const HostPort& remote) {
  const UniqueFd socket = socket_for(remote, SOCK_DGRAM);
  if (socket.get() < 0 && errno == EAFNOSUPPORT) {
    return unavailable("cannot reach the manager at " + remote.str() +
                       ", because IPv6 is disabled in this host's kernel: use an IPv4 address");
  }
  SocketAddress to = SocketAddress::of(remote);
  SocketAddress from = to;
  // Connecting a UDP socket sends nothing: the kernel only chooses route and source.
  if (connect(socket.get(), to.get(), to.size) != 0 ||
      getsockname(socket.get(), from.get(), &from.size) != 0) {
    return unavailable("no route to the manager at " + remote.str() + ": " + std::strerror(errno));
  }
  return from.host_port().ip;
}

}  // namespace shoal::diagnose
