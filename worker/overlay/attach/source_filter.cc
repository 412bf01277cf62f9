#include "worker/overlay/attach/source_filter.h"

#include <utility>
#include <vector>

#include "base/runtime/log.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/source_table.h"

namespace shoal::worker {
namespace {

// The managers announce a node before it gets an endpoint. Gossip announces a node's new address
// even while no manager is reachable.
std::set<Ip> other_members(const OverlayModels& models) {
  const Ip& local = models.state().data_path_address;
  std::set<Ip> out;
  for (const auto& [ip, references] : models.members().all()) {
    if (ip != local && ip.family() == local.family()) out.insert(out.end(), ip);
  }
  return out;
}

// Returns the public and the private address of each node behind another router than this node's.
std::set<std::pair<Ip, Ip>> routers_of(const WorkerState& state) {
  std::set<std::pair<Ip, Ip>> out;
  for (const TunnelHost& host : state.tunnel_hosts) {
    const std::optional<Ip>& router = host.site.nat_address;
    if (router && router != state.site.nat_address) out.emplace(*router, host.vtep);
  }
  return out;
}

std::set<Vni> clear_vnis(const OverlayModels& models, uint16_t port) {
  std::set<Vni> out;
  for (const auto& [id, model] : models.all()) {
    if (!model.used()) continue;
    for (const vxlan::Link& link : model.devices().space.links) {
      if (link.vxlan && link.vxlan->port == port) out.insert(link.vxlan->vni);
    }
  }
  return out;
}

}  // namespace

Result<SourceFilter::Installed> SourceFilter::read(vxlan::NetfilterSocket& socket,
                                                   const HostPort& local) const {
  Installed out{local};
  const vxlan::nft::Table table = vxlan::render_source_table(local, {});
  out.rules_stand = SHOAL_TRY(vxlan::has_table(host_, table));
  for (const std::string_view set :
       {vxlan::kSourceMembers, vxlan::kSourceVnis, vxlan::kSourceUplinks}) {
    const auto listed = socket.list(vxlan::kSourceTable.name, set);
    if (!listed && listed.error().code == ErrorClass::kNotFound) continue;
    if (!listed) return listed.error();
    for (const vxlan::MapElement& element : *listed) {
      // The members of an earlier address may be of the other family.
      const bool fits =
          set != vxlan::kSourceMembers || element.key.size() == local.ip.bytes().size();
      if (fits) out.elements.insert(element);
    }
  }
  return out;
}

Status SourceFilter::write(vxlan::NetfilterSocket& socket, const Installed& before,
                           const Installed& after) const {
  if (before.rules_stand) {
    std::vector<vxlan::ElementChange> changes;
    for (const vxlan::MapElement& element : before.elements) {
      if (!after.elements.contains(element)) changes.push_back({false, element});
    }
    for (const vxlan::MapElement& element : after.elements) {
      if (!before.elements.contains(element)) changes.push_back({true, element});
    }
    if (socket.change(vxlan::kSourceTable.name, changes).ok()) return ok_status();
  }
  vxlan::nft::Table table = vxlan::render_source_table(after.local, after.elements);
  SHOAL_TRY(vxlan::run_rules(host_, vxlan::nft::Transaction::replacing(std::move(table)), {}));
  return ok_status();
}

Result<bool> SourceFilter::ensure(const OverlayModels& models, bool complete, bool look) {
  const WorkerState& state = models.state();
  const HostPort local{state.data_path_address, state.data_path_port};
  // After a failure, the table keeps the uplinks that are known, and the next look tries again.
  const auto refresh_uplinks = [&] {
    if (const Status read = uplinks_.refresh(other_members(models)); !read) {
      log::warn("data_plane", "cannot list the host's uplinks error={}", read.error().message);
    }
  };
  if (look && installed_) refresh_uplinks();
  Inputs inputs{local,
                state.gossip_port,
                state.control_port,
                models.members_version(),
                clear_vnis(models, local.port),
                complete,
                uplinks_.names(),
                state.tunnel_hosts,
                state.site,
                state.cluster_uses_vxlan,
                state.cluster_encrypts,
                !models.wanted().esp.networks.empty()};
  if (inputs == inputs_ && installed_ && socket_) {
    if (!look) return false;
    const Result<uint32_t> generation = socket_->generation();
    if (generation.ok() && *generation == generation_) return false;
  }
  inputs_.reset();
  const std::set<Ip> members = other_members(models);
  vxlan::ClusterTraffic traffic{local.ip, members, state.gossip_port, local.port,
                                state.control_port};
  traffic.vxlan = inputs.uses_vxlan;
  // A node behind NAT needs no open port.
  traffic.tunnel = inputs.encrypts && !state.site.nat_address;
  traffic.esp = inputs.esp;
  for (const auto& [router, hidden] : routers_of(state)) {
    traffic.routers.insert(router);
    traffic.peers.erase(hidden);
  }
  firewall_->set_cluster(std::move(traffic));
  Installed next{local, vxlan::source_elements(members, inputs.vnis), true};
  if (next.elements.empty()) {
    if (!complete || removed_) return false;
    installed_.reset();
    // A kernel without nftables has no table to remove.
    if (vxlan::NetfilterSocket::open(host_).ok()) {
      SHOAL_TRY(vxlan::remove_table(host_, vxlan::kSourceTable));
    }
    removed_ = true;
    return false;
  }
  removed_ = false;
  if (!installed_) refresh_uplinks();
  inputs.uplinks = uplinks_.names();
  for (const std::string& name : inputs.uplinks) next.elements.insert(vxlan::uplink_element(name));
  if (!socket_) socket_.emplace(SHOAL_TRY(vxlan::NetfilterSocket::open(host_)));
  vxlan::NetfilterSocket& socket = *socket_;

  // After any failure below, the next call reads the table again.
  std::optional<Installed> believed = std::exchange(installed_, std::nullopt);
  if (believed && believed->local != local) believed.reset();
  const uint32_t generation = look || !believed ? SHOAL_TRY(socket.generation()) : generation_;
  const Installed found =
      believed && generation == generation_ ? *believed : SHOAL_TRY(read(socket, local));
  generation_ = generation;
  if (!complete) {
    // After an upgrade, a node that has lost its cache must not shut out all of its peers.
    if (members.empty() && found.elements.empty()) return false;
    next.elements.insert(found.elements.begin(), found.elements.end());
  }
  if (found != next) SHOAL_TRY(write(socket, found, next));
  installed_ = std::move(next);
  inputs_ = std::move(inputs);
  return believed && *believed != found;
}

}  // namespace shoal::worker
