#include "worker/host/hostnet/reserve.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <tuple>

#include "base/runtime/system_ports.h"
#include "base/types/error_reason.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::worker {
namespace {

std::string told(const PortBinding& binding, uint16_t port) {
  const std::string ip =
      binding.host_ip.is_v6() ? "[" + binding.host_ip.str() + "]" : binding.host_ip.str();
  return "port " + std::to_string(port) + "/" + std::string(to_string(binding.protocol)) +
         (binding.host_ip == Ip() ? "" : " on " + ip);
}

Error already_published(const std::string& port, const std::string& holder) {
  return already_exists(port + " is already published by " + holder + ": choose another port")
      .because(ErrorReason::kPortInUse);
}

Error refused(int error, const PortBinding& binding, uint16_t port, bool find_owner) {
  const std::string what = told(binding, port);
  switch (error) {
    case EADDRINUSE: {
      const PortBinding wanted{binding.protocol, binding.host_ip, {port, port}, {}};
      const std::string holder = find_owner ? PortClaim::find_holder(wanted) : "";
      if (!holder.empty()) return already_published(what, holder);
      // The owner may be one of the daemon's own listeners, so the remedy never is to stop it.
      const std::string owner =
          find_owner ? find_port_owner(binding.protocol, binding.host_ip, port) : "";
      return already_exists(what + " is already in use" + (owner.empty() ? "" : " by " + owner) +
                            ": choose another port")
          .because(ErrorReason::kPortInUse);
    }
    case EADDRNOTAVAIL:
      return invalid_argument(what + " cannot be published: this host has no address " +
                              binding.host_ip.str());
    case EPROTONOSUPPORT:
    case ESOCKTNOSUPPORT:
      return unimplemented(
          what + " cannot be published: this kernel does not support SCTP (try `modprobe sctp`)");
    case EMFILE:
    case ENFILE:
      return resource_exhausted(
          what +
          " cannot be published: shoald has reached its limit of open files; raise LimitNOFILE");
    default:
      return vxlan::errno_error(error, "publish " + what);
  }
}

// Bound, or an errno.
int bind_port(const PortBinding& binding, uint16_t port, bool dual_stack, UniqueFd& out) {
  const bool v6 = binding.host_ip.is_v6();
  const int type = binding.protocol == PortProtocol::kUdp ? SOCK_DGRAM : SOCK_STREAM;
  UniqueFd fd(
      socket(v6 ? AF_INET6 : AF_INET, type | SOCK_CLOEXEC, static_cast<int>(binding.protocol)));
  if (!fd.valid()) return errno;
  const int one = 1;
  sockaddr_storage address{};
  socklen_t size = sizeof(sockaddr_in);
  if (v6) {
    const int only = dual_stack ? 0 : 1;
    if (setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &only, sizeof only) != 0) return errno;
    auto& in6 = reinterpret_cast<sockaddr_in6&>(address);
    in6.sin6_family = AF_INET6;
    in6.sin6_port = htons(port);
    std::memcpy(&in6.sin6_addr, binding.host_ip.bytes().data(), sizeof in6.sin6_addr);
    size = sizeof in6;
  } else {
    auto& in = reinterpret_cast<sockaddr_in&>(address);
    in.sin_family = AF_INET;
    in.sin_port = htons(port);
    std::memcpy(&in.sin_addr, binding.host_ip.bytes().data(), sizeof in.sin_addr);
  }
  const auto* const raw = reinterpret_cast<const sockaddr*>(&address);
  if (bind(fd.get(), raw, size) != 0) {
    if (errno != EADDRINUSE || binding.protocol != PortProtocol::kTcp) return errno;
    // Maybe by nothing but connections of a server that has ended (TIME_WAIT). The option goes
    // again, or the next server could share the port with us.
    const int off = 0;
    if (setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) != 0 ||
        bind(fd.get(), raw, size) != 0 ||
        setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &off, sizeof off) != 0) {
      return errno;
    }
  }
  out = std::move(fd);
  return 0;
}

}  // namespace

void Reservations::record(const PortBinding& binding, Holding& holding) {
  holding.bindings.push_back(binding);
  index_.add({binding, &holding.owner});
}

void Reservations::truncate(Holding& holding, size_t bindings, size_t sockets) {
  for (; holding.bindings.size() > bindings; holding.bindings.pop_back()) {
    index_.remove({holding.bindings.back(), &holding.owner});
  }
  for (; holding.sockets.size() > sockets; holding.sockets.pop_back()) {
    const Held::Lack lack = holding.sockets.back().lack;
    if (lack != Held::Lack::kNothing && --unreserved_[lack] == 0) unreserved_.erase(lack);
  }
}

void Reservations::report_health() {
  std::set<Held::Lack> lacks;
  for (const auto& [lack, count] : unreserved_) lacks.insert(lack);
  if (std::exchange(warned_, lacks) == lacks) return;
  const std::string effect =
      ". All ports are forwarded, but some do not answer on [::1], and another program can bind "
      "them";
  std::vector<HealthWarning> warnings;
  if (lacks.contains(Held::Lack::kDescriptors)) {
    warnings.push_back(
        {Code::kPortsNotReserved,
         "shoald's limit of " + std::to_string(descriptor_limit()) +
             " open files is too low to reserve every published port" + effect,
         "raise LimitNOFILE of shoald.service and restart shoald, or publish fewer ports"});
  }
  if (lacks.contains(Held::Lack::kEphemeralPorts)) {
    warnings.push_back({Code::kPortsNotReserved,
                        "reserving every published port would leave this host too few ports for "
                        "outgoing connections" +
                            effect,
                        "publish ports outside net.ipv4.ip_local_port_range, or move that range "
                        "and restart shoald"});
  }
  health_.set(std::move(warnings));
}

Reservations::Held Reservations::keep(UniqueFd socket, PortProtocol protocol, DescriptorUse use,
                                      std::optional<size_t> max_ephemeral) {
  // All instances take from the same ephemeral ports.
  static std::atomic<size_t> ephemeral_udp = 0;
  static std::atomic<size_t> ephemeral_others = 0;
  std::atomic<size_t>* count = protocol == PortProtocol::kUdp ? &ephemeral_udp : &ephemeral_others;
  Held held;
  if (max_ephemeral && *count >= *max_ephemeral) {
    held.lack = Held::Lack::kEphemeralPorts;
  } else if (held.lease = DescriptorLease::acquire(use); !held.lease) {
    held.lack = Held::Lack::kDescriptors;
  }
  if (held.lack != Held::Lack::kNothing) {
    ++unreserved_[held.lack];
    return held;
  }
  const size_t weight = max_ephemeral ? 1 : 0;
  *count += weight;
  held.socket.reset(new UniqueFd(std::move(socket)), [count, weight](const UniqueFd* closed) {
    delete closed;
    *count -= weight;
  });
  return held;
}

bool Reservations::has_only_clients(const PortBinding& binding, uint16_t port) {
  const Instant now = SystemClock().now();
  auto& [expires, ports] = client_ports_[binding.protocol];
  if (now >= expires) {
    ports = client_ports(binding.protocol);
    expires = now + std::chrono::seconds(1);
  }
  return ports.contains(port) &&
         PortClaim::find_holder({binding.protocol, binding.host_ip, {port, port}, {}}).empty();
}

std::unique_ptr<Reservations::Holding> Reservations::make_holding(const std::string& owner,
                                                                  size_t ports) const {
  constexpr size_t kMaxNarrowPorts = 32;
  auto holding = std::make_unique<Holding>();
  holding->owner = owner;
  holding->use = ports > kMaxNarrowPorts ? DescriptorUse::kBulkPort : use_;
  return holding;
}

void Reservations::rename(const EndpointId& id, const std::string& owner) {
  const auto found = held_.find(id);
  if (found == held_.end()) return;
  Holding& holding = *found->second;
  holding.owner = owner;
  if (holding.claim) holding.claim->rename(owner);
}

void Reservations::release(const EndpointId& id) {
  const auto found = held_.find(id);
  if (found == held_.end()) return;
  truncate(*found->second, 0, 0);
  held_.erase(found);
  report_health();
}

Status Reservations::bind_all(const PortBinding& binding, Detail detail, Holding& holding,
                              bool dual_stack) {
  if (const PortIndex::Claim* const other = index_.find_conflict(binding)) {
    return already_published(told(binding, std::max(binding.host.first, other->binding.host.first)),
                             *other->owner);
  }
  if (holding.unbound) {
    PortBinding v4 = binding;
    v4.host_ip = Ip();
    std::string holder = PortClaim::find_holder(binding);
    if (holder.empty() && dual_stack) holder = PortClaim::find_holder(v4);
    if (!holder.empty()) return already_published(told(binding, binding.host.first), holder);
  }
  const bool loopback = binding.host_ip.is_v6() &&
                        (binding.host_ip.is_unspecified() || binding.host_ip.is_loopback());
  const PortRange ephemeral =
      holding.use == DescriptorUse::kBulkPort ? ephemeral_ports() : PortRange();
  for (uint32_t number = binding.host.first; number <= binding.host.last; ++number) {
    const auto port = static_cast<uint16_t>(number);
    const bool is_ephemeral = port >= ephemeral.first && port <= ephemeral.last;
    UniqueFd fd;
    const int error = bind_port(binding, port, dual_stack, fd);
    if (holding.unbound && (error == 0 || error == EADDRINUSE)) continue;
    if (error == EADDRINUSE && is_ephemeral && !holding.searching &&
        has_only_clients(binding, port)) {
      continue;
    }
    if (error != 0) return refused(error, binding, port, detail == Detail::kOwner);
    std::optional<size_t> max_ephemeral;
    if (is_ephemeral) max_ephemeral = ephemeral.size() - ephemeral.size() / 4;
    Held held = keep(std::move(fd), binding.protocol, holding.use, max_ephemeral);
    held.port = static_cast<uint16_t>(binding.port.first + (port - binding.host.first));
    held.protocol = binding.protocol;
    held.v6 = binding.host_ip.is_v6();
    held.loopback = loopback;
    holding.sockets.push_back(std::move(held));
  }
  return ok_status();
}

bool Reservations::bind_dual_stack(const PortBinding& v4, const PortBinding& v6, Holding& holding) {
  const bool is_pair = v4.host_ip == Ip() && v4.protocol != PortProtocol::kSctp &&
                       v6 == PortBinding{v4.protocol, Ip::v6({}), v4.host, v4.port};
  if (!is_pair || index_.find_conflict(v4) != nullptr) return false;
  const size_t sockets = holding.sockets.size();
  if (!bind_all(v6, Detail::kNone, holding, true).ok()) {
    truncate(holding, holding.bindings.size(), sockets);
    return false;
  }
  record(v4, holding);
  record(v6, holding);
  return true;
}

// Each of the addresses, from port `first` on; nothing of it when one is refused.
Status Reservations::take_at(const PortRequest& request, uint16_t first, Detail detail,
                             Holding& holding) {
  const size_t sockets = holding.sockets.size();
  const size_t bindings = holding.bindings.size();
  const auto last = static_cast<uint16_t>(first + request.port.size() - 1);
  const auto at = [&](const Ip& ip) {
    return PortBinding{request.protocol, ip, {first, last}, request.port};
  };
  const std::vector<Ip>& ips = request.host_ips;
  if (ips.size() == 2 && bind_dual_stack(at(ips[0]), at(ips[1]), holding)) return ok_status();
  for (const Ip& ip : ips) {
    const PortBinding binding = at(ip);
    Status bound = bind_all(binding, detail, holding);
    if (!bound.ok()) {
      truncate(holding, bindings, sockets);
      return bound;
    }
    record(binding, holding);
  }
  if (request.also_loopback6) {
    const PortRequest beside{request.protocol, {Ip::v6({}).plus(1)}, request.host, request.port};
    // The bindings say whether it could be had.
    std::ignore = take_at(beside, first, Detail::kNone, holding);
  }
  return ok_status();
}

Status Reservations::take_one(const PortRequest& request, Detail detail, Cursors& cursors,
                              Holding& holding) {
  const bool fixed = request.host && request.host->size() == request.port.size();
  holding.searching = !fixed;
  if (request.host && fixed) return take_at(request, request.host->first, detail, holding);
  const PortRange choice = request.host.value_or(kDrawnPorts);
  // Ports that were just given back are not drawn again at once.
  uint16_t& cursor =
      request.host ? cursors.try_emplace({request.protocol, request.host_ips, choice}, choice.first)
                         .first->second
                   : next_drawn_;
  uint16_t port = cursor;
  Error last = internal_error("no port was tried");
  for (size_t left = choice.size(); left > 0; --left) {
    Status taken = take_at(request, port, left == 1 ? detail : Detail::kNone, holding);
    port = port == choice.last ? choice.first : static_cast<uint16_t>(port + 1);
    if (taken.ok()) {
      cursor = port;
      return taken;
    }
    last = taken.error();
    if (last.code != ErrorClass::kAlreadyExists) return taken;
  }
  return resource_exhausted("no free port in the range " + choice.str() + "/" +
                            std::string(to_string(request.protocol)) +
                            "; last attempt: " + last.message);
}

Result<std::vector<PortBinding>> Reservations::take(const EndpointId& id, const std::string& owner,
                                                    std::span<const PortRequest> requests,
                                                    Detail detail) {
  size_t ports = 0;
  for (const PortRequest& request : requests) ports += request.port.size();
  auto holding = make_holding(owner, ports);
  holding->unbound = std::exchange(unbound_, {}) == id;
  Cursors cursors;
  for (const PortRequest& request : requests) {
    const Status taken = take_one(request, detail, cursors, *holding);
    if (taken.ok()) continue;
    truncate(*holding, 0, 0);
    return taken.error();
  }
  release(id);
  holding->claim.emplace(owner, holding->bindings);
  report_health();
  return held_.emplace(id, std::move(holding)).first->second->bindings;
}

Status Reservations::take_again(const EndpointId& id, const std::string& owner,
                                std::span<const PortBinding> bindings) {
  size_t ports = 0;
  for (const PortBinding& binding : bindings) ports += binding.port.size();
  auto holding = make_holding(owner, ports);
  holding->unbound = std::exchange(unbound_, {}) == id;
  Status result = ok_status();
  for (size_t i = 0; i < bindings.size(); ++i) {
    const PortBinding& binding = bindings[i];
    if (i + 1 < bindings.size() && bind_dual_stack(binding, bindings[i + 1], *holding)) {
      ++i;
      continue;
    }
    const Status bound = bind_all(binding, result.ok() ? Detail::kOwner : Detail::kNone, *holding);
    if (!bound.ok() && result.ok()) result = bound;
    record(binding, *holding);
  }
  release(id);
  holding->claim.emplace(owner, holding->bindings);
  held_.emplace(id, std::move(holding));
  report_health();
  return result;
}

bool Reservations::lacks_sockets(const EndpointId& id) const {
  const auto found = held_.find(id);
  return found != held_.end() && std::ranges::any_of(found->second->sockets, [](const Held& held) {
           return held.lack == Held::Lack::kDescriptors;
         });
}

std::vector<std::pair<std::shared_ptr<const UniqueFd>, uint16_t>> Reservations::loopback_sockets(
    const EndpointId& id, PortProtocol protocol, bool any_address) const {
  std::vector<std::pair<std::shared_ptr<const UniqueFd>, uint16_t>> out;
  const auto found = held_.find(id);
  if (found == held_.end()) return out;
  for (const Held& held : found->second->sockets) {
    if (held.protocol != protocol || held.socket == nullptr) continue;
    if (any_address ? held.v6 : held.loopback) out.emplace_back(held.socket, held.port);
  }
  return out;
}

}  // namespace shoal::worker
