#include "worker/overlay/attach/floating_end.h"

#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "base/runtime/thread_start.h"
#include "vxlan/netlink/announce.h"
#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/overlay/lan/floating_plan.h"
#include "worker/overlay/lan/lan_wire.h"

namespace shoal::worker {
namespace {

// An announcement has at most 86 bytes, unless it has unusual options.
constexpr uint32_t kMaxAnnouncementSize = 256;
// This is more than a socket of the default size holds.
constexpr size_t kMaxAnnouncementsPerRead = 512;

constexpr uint32_t ancillary_field(int field) { return static_cast<uint32_t>(SKF_AD_OFF + field); }

// The filter passes a superset of what parse_announcement() accepts, and no ordinary ARP or ND.
Result<vxlan::UniqueFd> open_announcement_socket_here(int link) {
  // It receives nothing until it is bound, by when it has its filter.
  vxlan::UniqueFd fd(socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!fd.valid()) return vxlan::errno_error(errno, "open a packet socket");
  sock_filter code[] = {
      BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 12), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_ARP, 0, 8),
      // 2: ARP whose sender is its target, or a reply to a group MAC.
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 28), BPF_STMT(BPF_MISC | BPF_TAX, 0),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 38), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_X, 0, 11, 0),
      BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 20), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 2, 0, 14),
      BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 0), BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, 1, 7, 12),
      // 10: a neighbour advertisement without the solicited flag.
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_IPV6, 0, 11),
      BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 20),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_ICMPV6, 0, 9),
      BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 54), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 136, 0, 7),
      BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 58), BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, 0x40, 5, 0),
      // 17: The endpoint sent the frame, and not on a VLAN.
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, ancillary_field(SKF_AD_PKTTYPE)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PACKET_OUTGOING, 3, 0),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, ancillary_field(SKF_AD_VLAN_TAG_PRESENT)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 0, 1), BPF_STMT(BPF_RET | BPF_K, kMaxAnnouncementSize),
      // 22
      BPF_STMT(BPF_RET | BPF_K, 0)};
  const sock_fprog program{std::size(code), code};
  // This saves a clone of every frame to the endpoint. Before Linux 4.20, the filter drops them.
  const int on = 1;
  (void)setsockopt(fd.get(), SOL_PACKET, PACKET_IGNORE_OUTGOING, &on, sizeof on);
  // The bridge takes a frame before any socket for one protocol would see it.
  sockaddr_ll address{};
  address.sll_family = AF_PACKET;
  address.sll_protocol = htons(ETH_P_ALL);
  address.sll_ifindex = link;
  if (setsockopt(fd.get(), SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) != 0 ||
      bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return vxlan::errno_error(errno, "configure a packet socket");
  }
  return fd;
}

// The kernel unbinds a packet socket when its link is deleted.
bool is_still_bound(const vxlan::UniqueFd& socket) {
  sockaddr_ll address{};
  socklen_t size = sizeof address;
  return getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address), &size) == 0 &&
         address.sll_ifindex > 0;
}

// Returns Sighting::configured for the endpoint that has the MAC `own`. An IPv6 address does not
// count during duplicate address detection, which an announcement of that address would fail.
Result<std::map<Ip, Mac>> find_configured(vxlan::NetlinkSocket& socket, const Mac& own,
                                          const std::set<Ip>& reserved) {
  std::vector<std::pair<int, Ip>> addresses;
  vxlan::Message message(RTM_GETADDR, 0, ifaddrmsg{});
  SHOAL_TRY(socket.dump(
      message, "list addresses",
      [&](const nlmsghdr* part) {
        if (part->nlmsg_type != RTM_NEWADDR) return;
        const auto& header = *static_cast<const ifaddrmsg*>(nlmsg_data(part));
        const auto attributes = vxlan::Attributes::of<ifaddrmsg>(part);
        std::optional<Ip> ip = attributes.ip(IFA_LOCAL);
        if (!ip) ip = attributes.ip(IFA_ADDRESS);
        if (!ip || !reserved.contains(*ip) || (header.ifa_flags & IFA_F_TENTATIVE) != 0) return;
        addresses.emplace_back(static_cast<int>(header.ifa_index), *ip);
      },
      [&] { addresses.clear(); }));
  std::map<Ip, Mac> configured;
  if (addresses.empty()) return configured;
  const vxlan::NamespaceState inside{.links = SHOAL_TRY(vxlan::dump_links(socket))};
  for (const auto& [index, ip] : addresses) {
    Mac& mac = configured[ip];
    const vxlan::Link* const link = inside.find_index(index);
    if (link == nullptr) continue;
    // A virtual MAC, such as keepalived's, is a macvlan link on the endpoint's interface.
    const vxlan::Link* const base =
        link->kind == vxlan::LinkKind::kMacvlan ? inside.find_index(link->peer_index) : link;
    if (base != nullptr && base->mac == own) mac = link->mac;
  }
  return configured;
}

}  // namespace

Status FloatingEnd::start() {
  if (token_ != 0) return ok_status();
  epoll_ = vxlan::UniqueFd(epoll_create1(EPOLL_CLOEXEC));
  timer_ = vxlan::UniqueFd(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK));
  epoll_event event{EPOLLIN, {.fd = timer_.get()}};
  if (!epoll_.valid() || !timer_.valid() ||
      epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, timer_.get(), &event) != 0) {
    return vxlan::errno_error(errno, "create an epoll instance with a timer");
  }
  token_ = SHOAL_TRY(watches_.add(epoll_.get()));
  return ok_status();
}

Status FloatingEnd::listen(const EndpointId& id, Port& port, OverlayHandle& overlay) {
  SHOAL_TRY(start());
  const Result<vxlan::Link> link = vxlan::get_link(overlay.socket, vxlan::port_name(id));
  // The pass has already reported why the port is missing.
  if (!link) return link.error().code == ErrorClass::kNotFound ? ok_status() : Status(link.error());
  vxlan::UniqueFd socket;
  SHOAL_TRY(vxlan::run_in_namespace(overlay.space, [&]() -> Status {
    socket = SHOAL_TRY(open_announcement_socket_here(link->index));
    return ok_status();
  }));
  epoll_event event{EPOLLIN | EPOLLONESHOT, {.fd = socket.get()}};
  if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, socket.get(), &event) != 0) {
    return vxlan::errno_error(errno, "watch a packet socket");
  }
  by_socket_.emplace(socket.get(), id);
  port.socket = std::move(socket);
  port.index = link->index;
  return ok_status();
}

void FloatingEnd::close(Port& port) {
  if (!port.socket.valid()) return;
  epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, port.socket.get(), nullptr);
  by_socket_.erase(port.socket.get());
  auto socket = std::make_shared<vxlan::UniqueFd>(std::exchange(port.socket, {}));
  if (!closer_ && !try_start_thread([this] { closer_.emplace("shoal-close"); })) return;
  closer_->add({.work =
                    [socket] {
                      *socket = {};
                      return ok_status();
                    },
                .done = [](const Status&) {}});
}

void FloatingEnd::arm(const Port& port) const {
  epoll_event event{EPOLLIN | EPOLLONESHOT, {.fd = port.socket.get()}};
  if (port.socket.valid()) epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, port.socket.get(), &event);
}

// The endpoints of a network that comes or goes count as touched.
void FloatingEnd::find_networks(const OverlayModels& models,
                                const std::map<NetworkId, OverlayHandle>& overlays,
                                std::set<EndpointId>& touched) {
  std::set<NetworkId> networks;
  for (const OverlayNetwork& network : models.state().networks) {
    if (network.floating.empty() || !overlays.contains(network.id)) continue;
    networks.insert(network.id);
    if (networks_.contains(network.id)) continue;
    networks_[network.id] = {network.name, {network.floating.begin(), network.floating.end()}, {}};
    for (const auto& [id, endpoint] : models.locals()) {
      if (endpoint.network == network.id) touched.insert(id);
    }
  }
  const auto unwanted = [&](const auto& item) { return !networks.contains(item.first); };
  if (std::erase_if(networks_, unwanted) == 0) return;
  for (const auto& [id, port] : ports_) {
    if (!networks.contains(port.network)) touched.insert(id);
  }
}

void FloatingEnd::watch(const LocalEndpoint& endpoint, OverlayHandle& overlay, PassResult& result) {
  const auto [found, added] = ports_.try_emplace(endpoint.id);
  Port& port = found->second;
  port.network = endpoint.network;
  port.mac = endpoint.mac;
  if (added) port.adopted = endpoint.established;
  if (!is_still_bound(port.socket)) close(port);
  const Status listening = port.socket.valid() ? ok_status() : listen(endpoint.id, port, overlay);
  if (!listening) {
    result.problems.push_back(listening.error().wrap(
        "cannot listen for floating addresses on network " + networks_.at(port.network).name));
  }
  inspect(endpoint.id, port, {});
  // A handed-over endpoint is touched again when its namespace becomes known.
  const bool waits = endpoint.space.is_host();
  if (!port.socket.valid() || (!port.configured && !waits)) unready_.insert(endpoint.id);
}

void FloatingEnd::ensure(const OverlayModels& models, std::map<NetworkId, OverlayHandle>& overlays,
                         std::set<EndpointId> touched, PassResult& result) {
  find_networks(models, overlays, touched);
  touched.merge(std::exchange(unready_, {}));
  for (const EndpointId& id : touched) {
    const LocalEndpoint* const endpoint = models.local(id);
    if (endpoint != nullptr && !endpoint->gate && networks_.contains(endpoint->network)) {
      watch(*endpoint, overlays.at(endpoint->network), result);
    } else if (const auto port = ports_.find(id); port != ports_.end()) {
      close(port->second);
      paused_.erase(id);
      ports_.erase(port);
    }
  }
  report();
  for (auto& [id, network] : networks_) {
    const Status followed = follow(id, network, models, overlays.at(id));
    if (!followed) result.problems.push_back(followed.error().wrap("network " + network.name));
  }
}

Status FloatingEnd::follow(const NetworkId& id, Network& network, const OverlayModels& models,
                           OverlayHandle& overlay) {
  const OverlayModel* const model = models.find_used(id);
  if (!overlay.applied || model == nullptr) return ok_status();
  const WorkerState& state = models.state();
  std::vector<FloatingAddress> moved;
  std::set<Ip> held;
  for (const FloatingAddress& holder : state.floating) {
    if (holder.network != id) continue;
    held.insert(holder.address);
    if (network.moves[holder.address].holder != holder) moved.push_back(holder);
  }
  for (auto& [address, moves] : network.moves) {
    if (!held.contains(address)) moves.holder.reset();
  }
  if (!moved.empty() && !state.complete) {
    const vxlan::NamespaceState seen = SHOAL_TRY(vxlan::dump_overlay(overlay.socket));
    SHOAL_TRY(
        vxlan::apply(plan_displaced(moved, model->whole(), seen), {.overlay = &overlay.socket}));
  }
  // An earlier process has announced the first holders, and they may be out of date.
  const bool restored = !std::exchange(network.followed, true);
  for (const FloatingAddress& holder : moved) {
    Moves& moves = network.moves[holder.address];
    moves.holder = holder;
    ++moves.count;
    if (moves.log_pace.take(SystemClock().now())) {
      log::info("data_plane",
                "floating address has a new holder network={} address={} endpoint={} name={} "
                "node={} mac={} changes={}",
                network.name, holder.address.str(), holder.endpoint.str(), holder.name,
                holder.node.str(), holder.mac.str(), moves.count);
    }
    // The engine announces a remote holder with its neighbour entry. A local holder must not
    // receive the announcement, which would look like an address conflict.
    if (!holder.local || restored) continue;
    for (const auto& [endpoint, port] : ports_) {
      if (port.network != id || endpoint == holder.endpoint || !port.socket.valid()) continue;
      // A neighbour that misses it follows when its cache entry expires.
      (void)vxlan::announce(overlay.announcer, port.index, holder.address, holder.mac);
    }
  }
  return ok_status();
}

bool FloatingEnd::handle_event(uint64_t token) {
  if (token != token_) return false;
  std::array<epoll_event, 16> events;
  const int ready = epoll_wait(epoll_.get(), events.data(), events.size(), 0);
  for (int i = 0; i < ready; ++i) {
    const auto found = by_socket_.find(events[static_cast<size_t>(i)].data.fd);
    if (found != by_socket_.end()) {
      read(found->second, ports_.at(found->second));
      continue;
    }
    uint64_t expirations = 0;
    [[maybe_unused]] const ssize_t size = ::read(timer_.get(), &expirations, sizeof expirations);
    for (const EndpointId& id : std::exchange(paused_, {})) arm(ports_.at(id));
  }
  report();
  return true;
}

void FloatingEnd::read(const EndpointId& id, Port& port) {
  if (!port.pace.take(SystemClock().now())) {
    const itimerspec once{{}, {0, kReadInterval.count()}};
    if (paused_.empty()) timerfd_settime(timer_.get(), 0, &once, nullptr);
    paused_.insert(id);
    return;
  }
  const std::set<Ip>& reserved = networks_.at(port.network).reserved;
  std::map<Ip, Mac> announced;
  std::array<uint8_t, kMaxAnnouncementSize> frame;
  for (size_t i = 0; i < kMaxAnnouncementsPerRead; ++i) {
    const ssize_t size = recv(port.socket.get(), frame.data(), frame.size(), 0);
    if (size < 0) break;
    const auto found = parse_announcement(ByteView(frame).first(static_cast<size_t>(size)));
    if (found && reserved.contains(found->address)) announced[found->address] = found->mac;
  }
  arm(port);
  if (!announced.empty()) inspect(id, port, std::move(announced));
}

void FloatingEnd::inspect(const EndpointId& id, Port& port, std::map<Ip, Mac> announced) {
  std::optional<std::map<Ip, Mac>> configured = port.configured;
  if (EndpointHandle* const handle = endpoints_.find(id)) {
    auto found = find_configured(handle->socket, port.mac, networks_.at(port.network).reserved);
    if (found) configured = std::move(*found);
  }
  if (announced.empty() && configured == port.configured) return;
  const bool adopted = port.adopted && !port.configured;
  port.configured = configured;
  sightings_.push_back(
      {port.network, id, std::move(announced), configured.value_or(std::map<Ip, Mac>()), adopted});
}

void FloatingEnd::report() {
  std::vector<Sighting> sightings = std::exchange(sightings_, {});
  if (!sightings.empty() && options_.on_sightings) options_.on_sightings(std::move(sightings));
}

}  // namespace shoal::worker
