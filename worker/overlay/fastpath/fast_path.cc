#include "worker/overlay/fastpath/fast_path.h"

#include <linux/rtnetlink.h>
#include <netinet/in.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "vxlan/netlink/dump.h"
#include "worker/overlay/fastpath/fast_overlay.h"

namespace shoal::worker {
namespace {

constexpr char kFastPathLog[] = "fast_path";
// The delay doubles, because an address may return in a moment and a kernel feature never does.
constexpr Duration kMinFastPathRetry = std::chrono::seconds(2);
constexpr Duration kMaxFastPathRetry = std::chrono::minutes(10);

Result<vxlan::Link> find_underlay(vxlan::NetlinkSocket& socket, const Ip& address) {
  if (!address.is_v4()) {
    return invalid_argument("the data path address " + address.str() + " is not an IPv4 address");
  }
  vxlan::Link link = SHOAL_TRY(vxlan::find_link_with_address(socket, address));
  if (link.mac.is_zero()) {
    return invalid_argument("interface " + link.name + " is not an Ethernet interface");
  }
  const auto qdiscs = SHOAL_TRY(vxlan::dump_filter_qdiscs(socket));
  if (const auto own = qdiscs.find(link.index); own != qdiscs.end() && own->second != "clsact") {
    return conflict("interface " + link.name +
                    " has an ingress qdisc: replace it with a clsact qdisc");
  }
  return link;
}

Status attach_to_underlay(FastShared& shared, int link) {
  SHOAL_TRY(
      vxlan::ensure_tc_filter(shared.socket, link, vxlan::TcHook::kIngress, shared.decapsulate));
  return vxlan::ensure_tc_filter(shared.socket, link, vxlan::TcHook::kEgress, shared.confirm_sent);
}

Status remove_filters_in(const std::string& path) {
  const auto space = vxlan::NamespaceFd::open(path);
  if (!space.ok()) return ok_status();  // The file is no namespace, so it has no filters.
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(*space));
  return vxlan::remove_tc_filters(socket);
}

}  // namespace

struct FastPath::Installed {
  FastShared shared;
  Ip address;
  uint16_t port = 0;
  int underlay = 0;
  std::map<NetworkId, FastOverlay> overlays;
};

FastPath::FastPath(const DataPlaneOptions& options, const vxlan::NamespaceFd& host)
    : options_(options), host_(host) {}
FastPath::~FastPath() = default;

void FastPath::ensure(const WorkerState& state, std::map<NetworkId, OverlayHandle>& overlays,
                      PassResult& result) {
  std::vector<const OverlayNetwork*> wanted;
  if (options_.fast_path) {
    for (const OverlayNetwork& network : state.networks) {
      if (network.ingress || !overlays.contains(network.id)) continue;
      if (!network.encrypted && !network.standby) {
        withdrawn_.erase(network.id);
        wanted.push_back(&network);
      } else if (const Status done = withdraw(network.id, overlays.at(network.id)); !done.ok()) {
        result.problems.push_back(done.error().wrap("cannot remove the fast path"));
        result.network_errors.emplace(network.id, result.problems.back());
      }
    }
    std::erase_if(withdrawn_, [&](const NetworkId& id) { return !overlays.contains(id); });
    // An earlier process's overlays may still appear in the state.
    if (wanted.empty() && !state.complete && !installed_) return;
  }
  const Instant now = SystemClock().now();
  if (!wanted.empty() && now >= retry_at_) {
    removed_ = false;
    Status done = follow_host(state);
    if (done.ok()) done = follow_overlays(state, wanted, overlays);
    if (done.ok()) {
      failure_.clear();
      retry_delay_ = {};
      return;
    }
    if (std::exchange(failure_, done.error().message) != done.error().message) {
      log::warn(kFastPathLog, "fast path is unavailable; overlays use the normal path error={}",
                failure_);
    }
    retry_delay_ = std::clamp(2 * retry_delay_, kMinFastPathRetry, kMaxFastPathRetry);
    retry_at_ = now + retry_delay_;
  }
  if (removed_) return;
  const Status removed = remove_all();
  removed_ = removed.ok();
  if (!removed_) result.problems.push_back(removed.error().wrap("cannot remove the fast path"));
}

// The new maps start empty, so the flows of an earlier process return to the normal path once.
Status FastPath::install(const WorkerState& state) {
  auto socket = SHOAL_TRY(vxlan::NetlinkSocket::open(host_));
  auto monitor = SHOAL_TRY(
      vxlan::NetlinkMonitor::open(host_, {RTNLGRP_LINK, RTNLGRP_IPV4_IFADDR, RTNLGRP_TC}));
  const vxlan::Link underlay = SHOAL_TRY(find_underlay(socket, state.data_path_address));
  FastShared shared{.space = host_, .socket = std::move(socket), .monitor = std::move(monitor)};
  shared.flows = SHOAL_TRY(vxlan::create_flows_map());
  shared.ports = SHOAL_TRY(vxlan::create_ports_map());
  vxlan::FastParameters& parameters = shared.parameters;
  parameters[kFastFlowsMap] = static_cast<uint32_t>(shared.flows.get());
  parameters[kFastPortsMap] = static_cast<uint32_t>(shared.ports.get());
  std::memcpy(&parameters[kFastLocalAddress], state.data_path_address.bytes().data(),
              sizeof(uint32_t));
  parameters[kFastUdpPort] = htons(state.data_path_port);
  parameters[kFastUnderlayIndex] = static_cast<uint32_t>(underlay.index);
  shared.transmit = SHOAL_TRY(vxlan::load_fast_program("transmit", parameters));
  shared.decapsulate = SHOAL_TRY(vxlan::load_fast_program("decapsulate", parameters));
  shared.confirm_sent = SHOAL_TRY(vxlan::load_fast_program("confirm_sent", parameters));
  SHOAL_TRY(attach_to_underlay(shared, underlay.index));
  installed_ = std::make_unique<Installed>(
      Installed{std::move(shared), state.data_path_address, state.data_path_port, underlay.index});
  return ok_status();
}

Status FastPath::follow_host(const WorkerState& state) {
  if (!installed_) return install(state);
  FastShared& shared = installed_->shared;
  std::set<int> changed;
  const bool lost = !read_changed_links(shared.monitor, changed);
  bool moved =
      installed_->address != state.data_path_address || installed_->port != state.data_path_port;
  if (!moved && (lost || changed.contains(installed_->underlay))) {
    const vxlan::Link underlay = SHOAL_TRY(find_underlay(shared.socket, installed_->address));
    moved = underlay.index != installed_->underlay;
    if (!moved) SHOAL_TRY(attach_to_underlay(shared, underlay.index));
  }
  if (moved) {
    SHOAL_TRY(remove_all());
    return install(state);
  }
  for (auto& [id, overlay] : installed_->overlays) {
    if (lost || changed.contains(overlay.transit_index())) overlay.recheck_transit();
  }
  return ok_status();
}

Status FastPath::follow_overlays(const WorkerState& state,
                                 const std::vector<const OverlayNetwork*>& wanted,
                                 std::map<NetworkId, OverlayHandle>& overlays) {
  // The old overlays go first, because a new one may have the same VNI.
  std::map<NetworkId, FastOverlay> kept;
  for (const OverlayNetwork* network : wanted) {
    const auto found = installed_->overlays.find(network->id);
    if (found != installed_->overlays.end() &&
        found->second.serves(*network, overlays.at(network->id).space)) {
      kept.insert(installed_->overlays.extract(found));
    }
  }
  kept.swap(installed_->overlays);
  for (auto& [id, old] : kept) SHOAL_TRY(old.release(installed_->shared));

  for (const OverlayNetwork* network : wanted) {
    OverlayHandle& handle = overlays.at(network->id);
    auto at = installed_->overlays.find(network->id);
    const bool is_new = at == installed_->overlays.end();
    if (is_new) {
      FastOverlay opened = SHOAL_TRY(FastOverlay::open(*network, handle.space));
      at = installed_->overlays.emplace(network->id, std::move(opened)).first;
    }
    Status done = at->second.ensure(installed_->shared, handle, state);
    // If a link was deleted meanwhile, the next pass continues.
    if (!done.ok() && done.error().code != ErrorClass::kNotFound) return done;
    if (is_new) log::info(kFastPathLog, "fast path enabled network={}", network->name);
  }
  return ok_status();
}

// Its packets would pass the cleartext drop rules. An earlier process may have installed it.
Status FastPath::withdraw(const NetworkId& network, OverlayHandle& overlay) {
  if (withdrawn_.contains(network)) return ok_status();
  if (installed_) {
    auto own = installed_->overlays.extract(network);
    if (!own.empty()) own.mapped().forget_ports(installed_->shared);
  }
  SHOAL_TRY(remove_fast_overlay(overlay.socket));
  withdrawn_.insert(network);
  return ok_status();
}

// The transit pairs go last, so that a process that is killed here leaves a sign for the next one.
Status FastPath::remove_all() {
  installed_.reset();
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(host_));
  std::vector<vxlan::Link> transits = SHOAL_TRY(vxlan::dump_links(socket));
  std::erase_if(transits, [](const vxlan::Link& link) { return !is_transit(link); });
  if (!transits.empty()) {
    std::error_code error;
    for (std::filesystem::directory_iterator at(options_.run_dir + "/netns", error), end;
         !error && at != end; at.increment(error)) {
      if (!at->path().filename().string().starts_with("shoal-")) continue;
      SHOAL_TRY(remove_filters_in(at->path()));
    }
  }
  SHOAL_TRY(vxlan::remove_tc_filters(socket));
  for (const vxlan::Link& link : transits) SHOAL_TRY(delete_transit(socket, link));
  return ok_status();
}

}  // namespace shoal::worker
