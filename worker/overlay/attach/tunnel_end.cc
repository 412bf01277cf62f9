#include "worker/overlay/attach/tunnel_end.h"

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

vxlan::NodeTunnel::Forwarding forwarding_of(const TunnelNetwork& network) {
  vxlan::NodeTunnel::Forwarding forwarding;
  forwarding.hosts.insert(network.hosts.begin(), network.hosts.end());
  forwarding.peers.assign(network.peers.begin(), network.peers.end());
  forwarding.groups = network.groups;
  forwarding.unlisted = network.unlisted;
  return forwarding;
}

}  // namespace

Status TunnelEnd::start(const Ip& local) {
  if (!options_.tunnel_secret) {
    return unavailable(
        "this node has no key for encrypted networks yet: it gets one when it connects to a "
        "manager");
  }
  vxlan::NodeTunnel::Options options;
  options.identity = vxlan::KeyPair::from_secret(*options_.tunnel_secret);
  const ByteView cluster = as_bytes(options_.cluster_id);
  options.context.assign(cluster.begin(), cluster.end());
  options.local = {local, vxlan::kTunnelPort};
  if (options_.tunnel_rekey) options.rekey = *options_.tunnel_rekey;
  options.esp = &esp_;
  if (ProbeSockets* const probes = options_.probe_sockets.get()) {
    using KeyEvent = vxlan::NodeTunnel::KeyEvent;
    probes->forget_handshakes();
    options.on_keys = [probes](const vxlan::PublicKey& peer, KeyEvent event) {
      if (event == KeyEvent::kHandshakeMessage) return probes->note_handshake_message(peer);
      probes->note_keys(peer, event == KeyEvent::kKeysInUse);
    };
  }
  auto started = vxlan::NodeTunnel::start(host_, std::move(options));
  if (!started) return started.error().wrap("encrypted networks do not work on this host");
  tunnel_ = *std::move(started);
  local_ = local;
  hosts_.clear();
  esp_hosts_.clear();
  return ok_status();
}

Status TunnelEnd::ensure(const WorkerState& state, const Reconciled& wanted) {
  const bool idle = wanted.tunnels.empty() && wanted.esp.networks.empty() && carried_.empty();
  if (idle || (tunnel_ != nullptr && local_ != state.data_path_address)) {
    carried_.clear();
    tunnel_.reset();
  }
  if (idle) return ok_status();
  if (tunnel_ == nullptr) SHOAL_TRY(start(state.data_path_address));
  const std::set<TunnelKey>& by_esp = wanted.esp.hosts;
  if (hosts_ != state.tunnel_hosts || esp_hosts_ != by_esp) {
    std::vector<vxlan::TunnelPeer> peers;
    for (const TunnelHost& host : state.tunnel_hosts) {
      peers.push_back({.key = host.key,
                       .address = HostPort{host.vtep, vxlan::kTunnelPort},
                       .keep_alive = by_esp.contains(host.key) ? kKeepKeys : Duration::zero()});
    }
    tunnel_->set_peers(std::move(peers));
    hosts_ = state.tunnel_hosts;
    esp_hosts_ = by_esp;
  }
  const std::vector<TunnelKey> keyless = esp_.find_keyless(by_esp);
  if (!keyless.empty()) tunnel_->renew(keyless);
  return ok_status();
}

Status TunnelEnd::make_device(const TunnelNetwork& network, const vxlan::NamespaceFd& space) {
  const auto old = carried_.find(network.vni);
  if (old != carried_.end() && old->second.space != space.identity()) {
    tunnel_->remove_network(network.vni);
  }
  carried_.erase(network.vni);
  SHOAL_TRY(tunnel_->add_network(network.vni, space, std::string(vxlan::kTunnelName), network.mtu));
  carried_[network.vni] = {space.identity(), network.mtu, {}};
  return ok_status();
}

Status TunnelEnd::carry(const TunnelNetwork& network, const vxlan::NamespaceFd& space) {
  const auto found = carried_.find(network.vni);
  if (found == carried_.end() || found->second.space != space.identity() ||
      found->second.mtu != network.mtu) {
    SHOAL_TRY(make_device(network, space));
  }
  Carried& carried = carried_.at(network.vni);
  if (carried.forwarding == network) return ok_status();
  tunnel_->set_forwarding(network.vni, forwarding_of(network));
  carried.forwarding = network;
  return ok_status();
}

Status TunnelEnd::change_hosts(const TunnelNetwork& network, const vxlan::NamespaceFd& space,
                               const TunnelHostChanges& changes) {
  const auto found = carried_.find(network.vni);
  if (found == carried_.end()) return carry(network, space);
  std::optional<TunnelNetwork>& told = found->second.forwarding;
  if (!told || found->second.space != space.identity()) return carry(network, space);
  for (const auto& [mac, key] : changes) {
    told->hosts.erase(mac);
    if (key) told->hosts.emplace(mac, *key);
  }
  tunnel_->change_hosts(network.vni, changes);
  return ok_status();
}

void TunnelEnd::release(const vxlan::NamespaceIdentity& space) {
  std::erase_if(carried_, [&](const auto& carried) {
    const bool here = carried.second.space == space;
    if (here) tunnel_->remove_network(carried.first);
    return here;
  });
}

std::map<std::string, uint64_t> TunnelEnd::drops() {
  if (tunnel_ == nullptr) return {};
  vxlan::TunnelStatus status = tunnel_->status();
  const vxlan::SessionTraffic& traffic = status.traffic;
  PlaneStats::of_process().set_tunnel({traffic.sent, traffic.received, traffic.bytes_sent,
                                       traffic.bytes_received, status.handshakes});
  return std::move(status.dropped);
}

std::vector<Error> TunnelEnd::find_silent() {
  std::vector<Error> silent;
  if (tunnel_ == nullptr) return silent;
  const auto unanswered = tunnel_->unanswered(SystemClock().now() - kPatience);
  if (unanswered.empty()) return silent;
  std::set<TunnelKey> needed = esp_hosts_;
  for (const auto& [vni, carried] : carried_) {
    if (!carried.forwarding) continue;
    needed.insert(carried.forwarding->peers.begin(), carried.forwarding->peers.end());
  }
  for (const auto& [key, address] : unanswered) {
    if (needed.contains(key)) {
      silent.push_back(unavailable("the node at " + address.str() +
                                   " does not answer handshakes for encrypted networks: check that "
                                   "its shoald runs and that no firewall drops UDP to that port"));
    }
  }
  return silent;
}

}  // namespace shoal::worker
