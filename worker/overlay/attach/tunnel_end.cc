#include "worker/overlay/attach/tunnel_end.h"

#include <algorithm>
#include <set>

#include "base/runtime/system_ports.h"
#include "vxlan/model/model.h"
#include "worker/kernel/plane_stats.h"
#include "worker/overlay/paths/probe_sockets.h"

namespace shoal::worker {
namespace {

// Three calls of a handshake, and what a busy host may take for an answer.
constexpr Duration kPatience = std::chrono::seconds(20);
// How often a host is spoken to whose keys must always be there. Far below the time after which
// keys are renewed, which happens only where there was traffic.
constexpr Duration kKeepKeys = std::chrono::seconds(30);
// If a stateful firewall closes the tunnel's port, a relay reaches this node only on a flow that
// this node has begun. Linux forgets an idle UDP flow after 30 s.
constexpr Duration kKeepRelayOpen = std::chrono::seconds(20);

vxlan::NodeTunnel::Forwarding forwarding_of(const TunnelNetwork& network) {
  vxlan::NodeTunnel::Forwarding forwarding;
  forwarding.hosts.insert(network.hosts.begin(), network.hosts.end());
  forwarding.peers = network.peers;
  forwarding.groups = network.groups;
  forwarding.unlisted = network.unlisted;
  return forwarding;
}

uint32_t ip_and_udp_headers(const Ip& local) { return local.is_v4() ? 28 : 48; }

vxlan::TunnelRole role_of(const WorkerState& state, uint32_t link_mtu) {
  return {state.site.relay, state.site.nat_address.has_value(),
          link_mtu - std::min(link_mtu, ip_and_udp_headers(state.data_path_address))};
}

bool needs_tunnel(const WorkerState& state, const Reconciled& wanted) {
  return state.keeps_tunnel || !wanted.tunnels.empty() || !wanted.esp.networks.empty();
}

void note_key_event(ProbeSockets* probes, const dataplane::TunnelEvent& news) {
  using KeyEvent = vxlan::NodeTunnel::KeyEvent;
  if (probes == nullptr) return;
  if (news.event == KeyEvent::kHandshakeMessage) return probes->note_handshake_message(news.peer);
  probes->note_keys(news.peer, news.event == KeyEvent::kKeysInUse);
}

}  // namespace

TunnelEnd::TunnelEnd(const DataPlaneOptions& options, const vxlan::NamespaceFd& host,
                     std::function<void()> wake)
    : options_(options),
      host_(host),
      process_(options.process, std::move(wake),
               [probes = options.probe_sockets](const dataplane::TunnelEvent& event) {
                 note_key_event(probes.get(), event);
               }) {}

Result<std::optional<dataplane::TunnelDescription>> TunnelEnd::sync(const WorkerState& state,
                                                                    const Reconciled& wanted) {
  using News = std::optional<dataplane::TunnelDescription>;
  // Each sync() keeps an idle process running.
  if (!needs_tunnel(state, wanted) && !running_ && !process_.in_doubt()) return News();
  if (!process_.sync(!wanted.esp.networks.empty())) return News();
  forget_tunnel();
  dataplane::TunnelDescription found = SHOAL_TRY(process_.describe());
  running_ = found.settings;
  lanes_ = found.lanes;
  side_addresses_ = found.side_addresses;
  for (const auto& [vni, device] : found.devices)
    carried_[vni] = {.device = device, .adopted = true};
  return News(std::move(found));
}

void TunnelEnd::forget_tunnel() {
  running_.reset();
  carried_.clear();
  hosts_.reset();
  side_addresses_.clear();
  tried_side_addresses_.reset();
  status_ = {};
  if (options_.probe_sockets) options_.probe_sockets->forget_handshakes();
}

Result<dataplane::TunnelSettings> TunnelEnd::settings_of(const WorkerState& state) {
  if (!options_.tunnel_secret) {
    return unavailable(
        "this node has no key for encrypted networks yet: it gets one when it connects to a "
        "manager");
  }
  if (!public_key_) public_key_ = vxlan::KeyPair::from_secret(*options_.tunnel_secret).public_key;
  Duration rekey = vxlan::KeyExchange::kRekey;
  if (options_.tunnel_rekey) rekey = *options_.tunnel_rekey;
  return dataplane::TunnelSettings{
      *public_key_, options_.cluster_id, {state.data_path_address, vxlan::kTunnelPort}, rekey};
}

Status TunnelEnd::start(const dataplane::TunnelSettings& settings, const vxlan::TunnelRole& role) {
  lanes_ = vxlan::NodeTunnel::lane_count(0);
  auto sockets = SHOAL_TRY(vxlan::open_tunnel_port(host_, settings.local, lanes_));
  SHOAL_TRY(process_.call(dataplane::StartTunnel{settings, *options_.tunnel_secret, role},
                          std::move(sockets)));
  running_ = settings;
  return ok_status();
}

Status TunnelEnd::ensure(const WorkerState& state, const Reconciled& wanted, uint32_t link_mtu) {
  complete_ = complete_ || state.complete;
  if (complete_) SHOAL_TRY(remove_unwanted(state, wanted));
  const bool idle = !needs_tunnel(state, wanted) && carried_.empty();
  // An earlier daemon's tunnel may serve networks that this one does not know yet.
  if (idle && (!running_ || !complete_)) return ok_status();
  const Result<dataplane::TunnelSettings> settings = settings_of(state);
  if (running_ && (idle || !settings || *running_ != *settings)) {
    forget_tunnel();
    SHOAL_TRY(process_.call(dataplane::StopTunnel{}));
  }
  if (idle) return ok_status();
  if (!settings) return settings.error();
  const vxlan::TunnelRole role = role_of(state, link_mtu);
  Status done = running_ ? ok_status() : start(*settings, role);
  if (done) done = send_peers(state, wanted.esp.hosts, role);
  if (done) done = send_side_addresses(state.side_addresses);
  return done ? done : done.error().wrap("encrypted networks do not work on this host");
}

// Removes the adopted devices of networks that went while no daemon served the process.
Status TunnelEnd::remove_unwanted(const WorkerState& state, const Reconciled& wanted) {
  std::vector<Vni> unwanted;
  for (const auto& [vni, carried] : carried_) {
    if (!carried.adopted || (state.keeps_tunnel && carried.device.space == host_.identity())) {
      continue;
    }
    const auto network = std::ranges::find(state.networks, vni, &OverlayNetwork::vni);
    if (network == state.networks.end() || !wanted.tunnels.contains(network->id)) {
      unwanted.push_back(vni);
    }
  }
  for (const Vni vni : unwanted) SHOAL_TRY(remove_device(vni));
  return ok_status();
}

Status TunnelEnd::send_peers(const WorkerState& state, const SharedList<TunnelKey>& esp_hosts,
                             const vxlan::TunnelRole& role) {
  if (hosts_ == state.tunnel_hosts && esp_hosts_ == esp_hosts && role_ == role) return ok_status();
  // The nodes are not known yet, and an adopted tunnel must keep its keys.
  if (!hosts_ && state.tunnel_hosts.empty() && !complete_) return ok_status();
  dataplane::SetPeers request{role, {}, {esp_hosts.begin(), esp_hosts.end()}};
  for (const TunnelHost& host : state.tunnel_hosts) {
    const Duration for_esp = esp_hosts.contains_sorted(host.key) ? kKeepKeys : Duration::zero();
    request.peers.push_back({.key = host.key,
                             .address = HostPort{host.vtep, vxlan::kTunnelPort},
                             .keep_alive = host.site.relay ? kKeepRelayOpen : for_esp,
                             .relay = host.site.relay,
                             .behind_nat = host.site.nat_address.has_value(),
                             .other_addresses = host.other_addresses,
                             .tcp_ports = host.tcp_ports});
  }
  SHOAL_TRY(process_.call(std::move(request)));
  hosts_ = state.tunnel_hosts;
  esp_hosts_ = esp_hosts;
  role_ = role;
  return ok_status();
}

Status TunnelEnd::send_side_addresses(const std::vector<Ip>& wanted) {
  if (tried_side_addresses_ == wanted || (wanted.empty() && !complete_)) return ok_status();
  std::set<Ip> served;
  std::vector<UniqueFd> added;
  for (const Ip& address : wanted) {
    if (!side_addresses_.contains(address)) {
      // The host does not have an address that NAT translates.
      auto opened = vxlan::open_tunnel_port(host_, {address, vxlan::kTunnelPort}, 1);
      if (!opened) continue;
      added.push_back(std::move(opened->front()));
    }
    served.insert(address);
  }
  if (served != side_addresses_) {
    SHOAL_TRY(process_.call(dataplane::SetSideAddresses{served}, std::move(added)));
  }
  side_addresses_ = std::move(served);
  tried_side_addresses_ = wanted;
  return ok_status();
}

void TunnelEnd::accept_stream(const WorkerState& state, UniqueFd connection) {
  if (!running_ || !state.site.relay) return;
  std::vector<UniqueFd> fds;
  fds.push_back(std::move(connection));
  // The node connects again if this fails.
  (void)process_.call(dataplane::AcceptStream{}, std::move(fds));
}

std::map<Ip, uint32_t> TunnelEnd::narrow_paths() const {
  std::map<TunnelKey, uint32_t> narrow;
  for (const vxlan::TunnelPeerStatus& peer : status_.peers) {
    if (peer.max_datagram) narrow[peer.key] = static_cast<uint32_t>(*peer.max_datagram);
  }
  std::map<Ip, uint32_t> out;
  if (narrow.empty() || !hosts_ || !running_) return out;
  for (const TunnelHost& host : *hosts_) {
    const auto found = narrow.find(host.key);
    if (found == narrow.end()) continue;
    const Ip vtep =
        host.site.nat_address ? host.site.virtual_address.value_or(host.vtep) : host.vtep;
    out[vtep] = found->second + ip_and_udp_headers(running_->local.ip);
  }
  return out;
}

Status TunnelEnd::remove_device(Vni vni) {
  carried_.erase(vni);
  SHOAL_TRY(process_.call(dataplane::RemoveDevice{vni}));
  return ok_status();
}

Status TunnelEnd::make_device(const TunnelNetwork& network, const vxlan::NamespaceFd& space) {
  if (!running_) return unavailable("the tunnel does not run");
  if (const auto old = carried_.find(network.vni); old != carried_.end()) {
    if (old->second.device.space == space.identity() &&
        SHOAL_TRY(process_.call(dataplane::KeepDevice{network.vni, network.mtu}))) {
      SHOAL_TRY(vxlan::set_tap_mtu(space, network.device, network.mtu));
      old->second.device.mtu = network.mtu;
      return ok_status();
    }
    SHOAL_TRY(remove_device(network.vni));
  }
  vxlan::Tap tap = SHOAL_TRY(vxlan::open_tap(space, network.device, lanes_, network.mtu));
  const dataplane::TunnelDevice device{space.identity(), network.mtu};
  SHOAL_TRY(
      process_.call(dataplane::AddDevice{network.vni, device, tap.udp}, std::move(tap.queues)));
  carried_[network.vni] = {device};
  return ok_status();
}

Status TunnelEnd::carry(const TunnelNetwork& network, const vxlan::NamespaceFd& space) {
  const auto found = carried_.find(network.vni);
  if (found == carried_.end() || found->second.device.space != space.identity() ||
      found->second.device.mtu != network.mtu) {
    SHOAL_TRY(make_device(network, space));
  }
  Carried& carried = carried_.at(network.vni);
  if (carried.forwarding == network) return ok_status();
  if (carried.adopted && !complete_) {
    // Gossip has not brought all endpoints back yet, so the adopted table only grows.
    SHOAL_TRY(process_.call(
        dataplane::ChangeHosts{network.vni, {network.hosts.begin(), network.hosts.end()}}));
    return ok_status();
  }
  SHOAL_TRY(process_.call(dataplane::SetForwarding{network.vni, forwarding_of(network)}));
  carried.forwarding = network;
  carried.adopted = false;
  return ok_status();
}

Status TunnelEnd::change(const TunnelNetwork& network, const vxlan::NamespaceFd& space,
                         const TunnelPeerChanges& peers, const TunnelHostChanges& hosts) {
  const auto found = carried_.find(network.vni);
  if (found == carried_.end()) return carry(network, space);
  std::optional<TunnelNetwork>& told = found->second.forwarding;
  if (!told || found->second.device.space != space.identity()) return carry(network, space);
  if (!peers.empty()) SHOAL_TRY(process_.call(dataplane::ChangePeers{network.vni, peers}));
  peers.apply_to(*told);
  SHOAL_TRY(process_.call(dataplane::ChangeHosts{network.vni, hosts}));
  for (const auto& [mac, key] : hosts) {
    told->hosts.erase(mac);
    if (key) told->hosts.emplace(mac, *key);
  }
  return ok_status();
}

bool TunnelEnd::has_table(const vxlan::NamespaceIdentity& space) const {
  return std::ranges::any_of(carried_, [&](const auto& carried) {
    return carried.second.device.space == space && carried.second.forwarding;
  });
}

void TunnelEnd::release(const vxlan::NamespaceIdentity& space) {
  const auto found = std::ranges::find_if(
      carried_, [&](const auto& carried) { return carried.second.device.space == space; });
  // After a failure, the next sync() finds the device again if the process still has it.
  if (found != carried_.end()) (void)remove_device(found->first);
}

void TunnelEnd::read_status() {
  if (!running_) return;
  tried_side_addresses_.reset();  // A missing address may have appeared.
  Result<vxlan::TunnelStatus> status = process_.call(dataplane::GetTunnelStatus{});
  if (!status) return;  // The next sync() reports a process that does not work.
  status_ = *std::move(status);
  const vxlan::SessionTraffic& traffic = status_.traffic;
  PlaneStats::of_process().set_tunnel({traffic.sent, traffic.received, traffic.bytes_sent,
                                       traffic.bytes_received, status_.handshakes});
}

std::vector<Error> TunnelEnd::find_silent() const {
  const Instant since = SystemClock().now() - kPatience;
  const auto is_needed = [this](const TunnelKey& key) {
    return esp_hosts_.contains_sorted(key) ||
           std::ranges::any_of(carried_, [&](const auto& carried) {
             return carried.second.forwarding && carried.second.forwarding->peers.contains(key);
           });
  };
  std::vector<Error> silent;
  if (!hosts_) return silent;
  for (const vxlan::TunnelPeerStatus& peer : status_.peers) {
    if (peer.unanswered_since.value_or(Instant::max()) > since || !is_needed(peer.key)) continue;
    const auto host = std::ranges::find(*hosts_, peer.key, &TunnelHost::key);
    if (host == hosts_->end()) continue;
    const std::string node = host->site.nat_address
                                 ? "the node behind the router " + host->site.nat_address->str()
                                 : "the node at " + HostPort{host->vtep, vxlan::kTunnelPort}.str();
    silent.push_back(unavailable(
        node + " does not answer handshakes for encrypted networks: check that its shoald runs " +
        "and that no firewall drops UDP to " +
        (host->site.nat_address ? "port " + std::to_string(vxlan::kTunnelPort) + " of the relays"
                                : std::string("that port"))));
  }
  return silent;
}

}  // namespace shoal::worker
