#include "worker/overlay/attach/engine.h"

#include <linux/rtnetlink.h>

#include <algorithm>
#include <filesystem>
#include <tuple>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "vxlan/filter/dns_table.h"
#include "vxlan/filter/filter.h"
#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/dump.h"
#include "worker/overlay/lan/floating_plan.h"

namespace shoal::worker {
namespace {

constexpr const char* kComponent = "data_plane";
constexpr const char* kNamespacePrefix = "shoal-";
// Taken while the data-path address is on no interface: Ethernet's.
constexpr uint32_t kUsualMtu = 1500;

}  // namespace

Engine::Engine(const DataPlaneOptions& options, vxlan::NamespaceFd host,
               vxlan::NetlinkSocket socket, vxlan::NetlinkMonitor monitor, WatchSet watches)
    : options_(options),
      host_(std::move(host)),
      host_socket_(std::move(socket)),
      host_monitor_(std::move(monitor)),
      watches_(std::move(watches)) {}

Result<std::unique_ptr<Engine>> Engine::open(const DataPlaneOptions& options) {
  SHOAL_TRY(make_directories(options.run_dir + "/netns"));
  vxlan::NamespaceFd host =
      SHOAL_TRY(options.host_namespace.empty() ? vxlan::NamespaceFd::open_own()
                                               : vxlan::NamespaceFd::open(options.host_namespace));
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(host));
  vxlan::NetlinkMonitor monitor = SHOAL_TRY(
      vxlan::NetlinkMonitor::open(host, {RTNLGRP_LINK, RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV6_IFADDR}));
  WatchSet watches = SHOAL_TRY(WatchSet::make());
  std::unique_ptr<Engine> engine(new Engine(options, std::move(host), std::move(socket),
                                            std::move(monitor), std::move(watches)));
  engine->host_token_ = SHOAL_TRY(engine->watches_.add(engine->host_monitor_.fd()));
  return engine;
}

void Engine::set_state(WorkerState state) {
  if (state_ && state_->data_path_address != state.data_path_address) link_mtu_.reset();
  complete_ = complete_ || state.complete;
  state_ = std::move(state);
  guards_.set_state(*state_);
  local_.clear();
  for (const LocalEndpoint& endpoint : state_->local) local_.emplace(endpoint.id, endpoint);
  endpoints_.review_gone([this](const EndpointId& id) -> const NamespaceRef* {
    const auto found = local_.find(id);
    return found == local_.end() ? nullptr : &found->second.space;
  });
}

PassResult Engine::pass(Look look, bool repairing) {
  const Instant start = SystemClock().now();
  const bool everywhere = look == Look::kEverywhere;
  PassResult result;
  if (!state_) return result;
  notice_gone(everywhere);
  // A workload's exit changes the desired state: its overlay may go, and path probes may move to
  // another one. That is no repair, so it is applied first. This pass retries what fails there.
  if (std::exchange(lost_endpoint_, false) && repairing) pass(Look::kBelieve, false);
  log_.begin(repairing);
  if (everywhere) look_at_paths();
  Reconciled wanted = reconcile_present(read_link_mtu(everywhere, result));
  add_floating(*state_, wanted);
  result.endpoint_errors = wanted.endpoint_errors;
  result.problems.insert(result.problems.end(), wanted.problems.begin(), wanted.problems.end());
  if (!repairing) endpoints_.add_gone_to(result.endpoint_errors);
  take_out_departed(result);
  forget_undesired(wanted, result, everywhere);
  filter_sources(wanted, everywhere, result);
  const Prepared encrypted = prepare_encrypted(wanted, everywhere, result);
  for (const vxlan::DesiredOverlay& overlay : wanted.overlays) {
    if (result.interrupted) break;
    const auto tunnel = wanted.tunnels.find(overlay.network);
    const bool tunnelled = tunnel != wanted.tunnels.end();
    const bool by_esp = wanted.esp.networks.contains(overlay.network);
    const Status able = tunnelled ? encrypted.tunnel : by_esp ? encrypted.esp : ok_status();
    const Status done =
        able.ok() ? pass_overlay(overlay, tunnelled ? &tunnel->second : nullptr, look, result)
                  : refuse_overlay(overlay, able.error(), result);
    tell_gates(wanted, overlay.network, done, result);
    if (done.ok()) continue;
    result.problems.push_back(done.error());
    for (const auto& endpoint : overlay.endpoints) {
      result.attached.erase(endpoint.id);
      result.endpoint_errors.emplace(endpoint.id, done.error());
    }
  }
  if (!result.interrupted) prepare_probes(wanted.probes, look);
  listeners_.ensure(*state_, overlays_, [&](const NetworkId& network) {
    return everywhere || stirred_overlays_.contains(network);
  });
  floating_.ensure(*state_, overlays_, repairing, result);
  if (complete_ && !result.interrupted) guards_.prune();
  keep_untracked(wanted, everywhere, result);
  fast_path_.ensure(*state_, overlays_, result.problems);
  watch_port(everywhere, result);
  if (repairing) endpoints_.remove_gone_from(result.endpoint_errors);
  result.gone = endpoints_.gone_ids();
  if (look != Look::kBelieve && !result.interrupted) {
    stirred_overlays_.clear();
    endpoints_.settle();
  }
  result.elapsed = SystemClock().now() - start;
  return result;
}

void Engine::tell_gates(const Reconciled& wanted, const NetworkId& network, const Status& stands,
                        PassResult& result) const {
  for (const auto& [id, gate] : wanted.gates) {
    if (gate.network != network) continue;
    if (stands.ok()) {
      result.attached[id] = {local_.at(id).ifname, gate.mtu};
    } else {
      result.endpoint_errors.emplace(id, stands.error());
    }
  }
}

std::string Engine::path_of(const NetworkId& network) const {
  return options_.run_dir + "/netns/" + vxlan::namespace_name(network);
}

uint32_t Engine::read_link_mtu(bool everywhere, PassResult& result) {
  // Nothing follows the link's MTU while the host has no endpoints.
  if (state_->local.empty()) link_mtu_.reset();
  if (state_->underlay_mtu != 0 || state_->local.empty()) return state_->underlay_mtu;
  if (everywhere || !link_mtu_) {
    const auto link = vxlan::find_link_with_address(host_socket_, state_->data_path_address);
    if (link.ok()) {
      link_mtu_ = link->mtu;
    } else {
      result.problems.push_back(link.error().wrap("data path address"));
    }
  }
  return link_mtu_.value_or(kUsualMtu);
}

void Engine::look_at_paths() {
  std::set<Ip> hosts;
  for (const RemoteEndpoint& remote : state_->remote) hosts.insert(remote.vtep);
  if (state_->underlay_mtu != 0 || hosts.empty()) return;
  const Status looked = path_mtu_.look(state_->data_path_address, hosts);
  // The link's MTU is taken then, which is told of where it cannot be read either.
  if (!looked.ok())
    log::debug(kComponent, "cannot probe the path MTU error={}", looked.error().message);
}

void Engine::prepare_probes(std::vector<ProbeTarget> targets, Look look) {
  for (ProbeTarget& target : targets) {
    if (target.transport != PathTransport::kVxlan) target.port = vxlan::kTunnelPort;
    const auto known = path_mtu_.known().find(target.address);
    if (known == path_mtu_.known().end()) continue;
    // A workload gets an ICMP error for a packet beyond the reported MTU, which is no black hole.
    const auto reported = path_mtu_.reported().find(target.address);
    if (reported == path_mtu_.reported().end()) continue;
    target.mtu = std::min(
        target.mtu, transport_mtu(target.transport, reported->second, state_->data_path_address));
    if (target.fixed_mtu || known->second >= link_mtu_.value_or(0)) continue;
    target.lowered_underlay_mtu = known->second;
    target.interface_mtu = link_mtu_.value_or(0);
    target.lowered_by_black_hole = known->second < reported->second;
  }
  probe_ports_.ensure(state_->self, std::move(targets), overlays_, [&](const NetworkId& network) {
    return look == Look::kEverywhere || stirred_overlays_.contains(network);
  });
}

Reconciled Engine::reconcile_present(uint32_t link_mtu) const {
  const auto& gone = endpoints_.gone();
  if (gone.empty()) return reconcile(*state_, link_mtu, path_mtu_.known());
  WorkerState state = *state_;
  state.local.erase_if([&](const auto& endpoint) { return gone.contains(endpoint.id); });
  return reconcile(state, link_mtu, path_mtu_.known());
}

// While no overlay holds the port something else may take it, and the next attach would fail.
void Engine::watch_port(bool everywhere, PassResult& result) {
  if (everywhere) {
    port_taken_.reset();
    if (overlays_.empty() && !state_->data_path_address.is_unspecified()) {
      const Status ours =
          port_.check(host_, host_socket_, state_->data_path_address, state_->data_path_port);
      if (!ours.ok()) port_taken_ = ours.error();
    }
  }
  if (port_taken_) result.problems.push_back(*port_taken_);
}

// Looks at every endpoint in a full pass; else at those whose process is said to have ended.
void Engine::notice_gone(bool everywhere) {
  for (const auto& [id, reason] : endpoints_.take_ended(everywhere)) report_gone(id, reason);
}

// Its port goes at once.
void Engine::report_gone(const EndpointId& endpoint, const std::string& reason) {
  const auto local = local_.find(endpoint);
  if (local == local_.end()) return endpoints_.erase(endpoint);
  if (!endpoints_.mark_gone(endpoint, local->second.space, reason)) return;
  lost_endpoint_ = true;
  const auto overlay = overlays_.find(local->second.network);
  if (overlay != overlays_.end()) {
    const auto links = vxlan::dump_links(overlay->second.socket);
    if (links.ok()) {
      const vxlan::NamespaceState seen{.links = *links};
      const Status removed = vxlan::apply(vxlan::plan_remove_endpoint(endpoint, seen),
                                          {.overlay = &overlay->second.socket});
      if (!removed.ok())
        log::warn(kComponent, "cannot remove an endpoint's interface error={}",
                  removed.error().message);
    }
    overlay->second.applied.reset();
  }
  log::info(kComponent, "endpoint's network namespace is gone endpoint={} name={} reason={}",
            endpoint.str(), local->second.name, reason);
  if (options_.on_endpoint_gone) options_.on_endpoint_gone(endpoint, reason);
}

void Engine::take_out_departed(PassResult& result) {
  const auto used = [&](const NetworkId& network) {
    return std::any_of(local_.begin(), local_.end(),
                       [&](const auto& local) { return local.second.network == network; });
  };
  std::erase_if(state_->departed, [&](const DepartedEndpoint& departed) {
    if (local_.contains(departed.id)) return true;
    Status done = take_out(departed, result);
    // A namespace that is gone took everything along.
    if (!done.ok() && done.error().code == ErrorClass::kNotFound) done = ok_status();
    // Once the state is complete that is forget_undesired()'s.
    if (done.ok() && !complete_ && !departed.network.empty() && !used(departed.network)) {
      ++result.ops;
      done = remove_overlay(path_of(departed.network));
    }
    if (!done.ok()) {
      result.problems.push_back(done.error().wrap("endpoint " + departed.id.str()));
      return false;
    }
    result.departed.insert(departed.id);
    return true;
  });
}

// What has a handle loses its DNS rules with that, and its port by the overlay's plan once the
// state is complete.
Status Engine::take_out(const DepartedEndpoint& departed, PassResult& result) {
  // The other end of a handed-over endpoint may be in any namespace.
  if (!complete_ && !departed.network.empty()) {
    result.ops += SHOAL_TRY(remove_port(path_of(departed.network), departed.id));
  }
  const std::string alias = vxlan::endpoint_alias(departed.id);
  if (EndpointHandle* const handle = endpoints_.find(departed.id)) {
    if (!complete_) result.ops += SHOAL_TRY(vxlan::delete_link_with_alias(handle->socket, alias));
    return ok_status();
  }
  if (departed.space.is_host()) return ok_status();  // a gate's, which the ingress plane has
  const OpenedNamespace opened = SHOAL_TRY(open_namespace(departed.space));
  if (opened.fd.identity() == host_.identity()) return ok_status();
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(opened.fd));
  result.ops += SHOAL_TRY(vxlan::delete_link_with_alias(socket, alias));
  const bool shared = std::any_of(local_.begin(), local_.end(), [&](const auto& local) {
    const NamespaceRef& space = local.second.space;
    return space.device == opened.ref.device && space.inode == opened.ref.inode;
  });
  if (shared || dns_needed_elsewhere(opened.ref)) return ok_status();
  SHOAL_TRY(vxlan::remove_table(opened.fd, vxlan::kSharedDnsTableId));
  return vxlan::remove_dns_redirect(opened.fd);
}

bool Engine::dns_needed_elsewhere(const NamespaceRef& space) const {
  return options_.dns_needed_elsewhere && options_.dns_needed_elsewhere(space);
}

void Engine::forget_undesired(const Reconciled& wanted, PassResult& result, bool everywhere) {
  std::vector<EndpointId> undesired;
  for (const auto& [id, handle] : endpoints_.all()) {
    const auto local = local_.find(id);
    if (local == local_.end() || local->second.space != handle.requested) undesired.push_back(id);
  }
  for (const EndpointId& id : undesired) {
    const EndpointHandle& handle = *endpoints_.find(id);
    const auto identity = handle.opened.fd.identity();
    const auto& all = endpoints_.all();
    const bool shared = std::any_of(all.begin(), all.end(), [&](const auto& other) {
      return other.first != id && other.second.opened.fd.identity() == identity;
    });
    if (handle.dns_port != 0 && !shared && !dns_needed_elsewhere(handle.opened.ref)) {
      const Status removed = vxlan::remove_dns_redirect(handle.opened.fd);
      if (!removed.ok()) result.problems.push_back(removed.error());
    }
    endpoints_.erase(id);
  }
  if (!complete_) return;
  std::set<std::string> kept;
  for (const auto& overlay : wanted.overlays) kept.insert(path_of(overlay.network));
  std::set<std::string> removed;
  for (const auto& [network, handle] : overlays_) {
    if (!kept.contains(path_of(network))) removed.insert(path_of(network));
  }
  if (everywhere || !found_leftovers_) {
    std::error_code ignored;
    for (const auto& entry :
         std::filesystem::directory_iterator(options_.run_dir + "/netns", ignored)) {
      const bool ours = entry.path().filename().string().starts_with(kNamespacePrefix);
      if (ours && !kept.contains(entry.path().string())) removed.insert(entry.path().string());
    }
    found_leftovers_ = true;
  }
  for (const std::string& path : removed) {
    ++result.ops;
    const Status done = remove_overlay(path);
    if (!done.ok()) result.problems.push_back(done.error());
  }
}

Status Engine::remove_overlay(const std::string& path) {
  std::erase_if(overlays_, [&](const auto& overlay) {
    const bool removed = path_of(overlay.first) == path;
    if (removed) {
      overlay_tokens_.erase(overlay.second.token);
      probe_ports_.release(overlay.first);
      guards_.release(overlay.first);
    }
    return removed;
  });
  // The devices go before the namespace: the kernel clears that away some time later, and would
  // hold the VNI until then.
  ErrorList errors;
  const auto space = vxlan::NamespaceFd::open(path);
  if (space.ok()) {
    tunnel_end_.release(space->identity());
    auto socket = vxlan::NetlinkSocket::open(*space);
    const Status cleared =
        socket.ok() ? vxlan::delete_marked_links(*socket) : Status(socket.error());
    if (!cleared.ok()) errors.add(cleared.error());
  }
  const Status deleted = vxlan::delete_namespace(path);
  if (!deleted.ok()) errors.add(deleted.error());
  if (!errors.empty()) return errors.join().wrap("cannot remove an overlay network");
  return ok_status();
}

Status Engine::remove_all() {
  WorkerState nothing;
  nothing.complete = true;
  set_state(std::move(nothing));
  const PassResult result = pass(Look::kEverywhere, false);
  ErrorList errors;
  for (const Error& error : result.problems) errors.add(error);
  if (!errors.empty()) return errors.join();
  return ok_status();
}

bool Engine::handle_event(uint64_t token) {
  if (token == host_token_) {
    host_monitor_.drain();
    if (!state_ || state_->local.empty() || state_->underlay_mtu != 0) return false;
    const auto link = vxlan::find_link_with_address(host_socket_, state_->data_path_address);
    if (!link.ok() || link_mtu_ == link->mtu) return false;
    link_mtu_ = link->mtu;
    return true;
  }
  if (barrier_.handle_event(token)) return true;
  if (floating_.handle_event(token)) return false;
  const auto overlay = overlay_tokens_.find(token);
  if (overlay == overlay_tokens_.end()) return endpoints_.handle_event(token);
  overlays_.at(overlay->second).monitor.drain();
  stirred_overlays_.insert(overlay->second);
  return true;
}

bool Engine::is_overlay(const vxlan::NamespaceIdentity& identity) const {
  return std::any_of(overlays_.begin(), overlays_.end(), [&](const auto& overlay) {
    return overlay.second.space.identity() == identity;
  });
}

}  // namespace shoal::worker
