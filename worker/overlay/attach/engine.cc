#include "worker/overlay/attach/engine.h"

#include <linux/rtnetlink.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "vxlan/filter/dns_table.h"
#include "vxlan/filter/filter.h"
#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/overlay/attach/link_removal.h"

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
  engine->wake_ = UniqueFd(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!engine->wake_.valid()) return vxlan::errno_error(errno, "create an eventfd");
  engine->wake_token_ = SHOAL_TRY(engine->watches_.add(engine->wake_.get()));
  return engine;
}

void Engine::set_state(WorkerState next) {
  if (state().data_path_address != next.data_path_address) underlay_.forget();
  if (next.complete && !std::exchange(complete_, true)) {
    // Only a dump shows what an earlier process left, and what this one could not remove yet.
    for (auto& [network, overlay] : overlays_) overlay.applied.reset();
  }
  has_state_ = true;
  departed_ = std::exchange(next.departed, {});
  touched_.merge(models_.set_state(std::move(next)));
  endpoints_.review_gone([this](const EndpointId& id) -> const NamespaceRef* {
    const LocalEndpoint* const local = models_.local(id);
    return local == nullptr ? nullptr : &local->space;
  });
}

PassResult Engine::pass(Look look, bool repairing) {
  const Instant start = SystemClock().now();
  const bool everywhere = look == Look::kEverywhere;
  PassResult result;
  if (!has_state_) return result;
  report_gone(endpoints_.take_ended(everywhere));
  // A workload's exit changes the desired state: its overlay may go, and path probes may move to
  // another one. That is no repair, so it is applied first. This pass retries what fails there.
  if (!newly_gone_.empty() && repairing) pass(Look::kBelieve, false);
  log_.begin(repairing);
  for (const EndpointId& id : std::exchange(newly_gone_, {})) {
    if (endpoints_.gone().contains(id)) models_.exclude(id);
  }
  if (everywhere) {
    look_at_paths();
    models_.update(read_link_mtu(everywhere, result), path_mtu_.known(),
                   tunnel_end_.narrow_paths());
  } else {
    models_.update(read_link_mtu(everywhere, result));
  }
  models_.report(result.endpoint_errors, result.problems);
  if (!repairing) endpoints_.add_gone_to(result.endpoint_errors);
  take_out_departed(result);
  forget_endpoints(result);
  forget_overlays(result, everywhere);
  if (look != Look::kBelieve) stir_endpoints(everywhere);
  // The cleartext drop rules take a VNI over before the source filter releases it.
  const Prepared prepared = prepare_encrypted(everywhere, result);
  filter_sources(everywhere, result);
  for (Look depth = look; pass_overlays(depth, prepared, result); depth = Look::kBelieve) {
    models_.update(read_link_mtu(false, result));
  }
  remove_unused_esp(result);
  tell_attaching(result);
  probe_ports_.follow(models_, underlay_.mtu().value_or(0), everywhere);
  probe_ports_.ensure(state().self, overlays_,
                      [this](const NetworkId& network) { return checked_.contains(network); });
  listeners_.ensure(state(), overlays_,
                    [this](const NetworkId& network) { return checked_.contains(network); });
  checked_.clear();
  floating_.ensure(models_, overlays_, std::exchange(touched_, {}), result);
  if (complete_ && !result.interrupted) guards_.prune();
  keep_untracked(everywhere, result);
  fast_path_.ensure(state(), overlays_, result);
  watch_port(everywhere, result);
  if (repairing) endpoints_.remove_gone_from(result.endpoint_errors);
  result.gone = endpoints_.gone_ids();
  const auto is_stirred = [](const auto& work) { return work.second.is_stirred(); };
  if (!newly_gone_.empty() || std::ranges::any_of(work_, is_stirred)) wake();
  result.elapsed = SystemClock().now() - start;
  return result;
}

void Engine::stir_endpoints(bool everywhere) {
  std::set<EndpointId> stirred = endpoints_.stirred();
  endpoints_.settle();
  if (everywhere) {
    const auto slice = round_.next(models_.locals());
    stirred.insert(slice.keys.begin(), slice.keys.end());
    for (auto& [network, work] : work_) ++work.periods_since_scan;
    for (const NetworkId& network : overlay_round_.next(work_).keys) {
      work_.at(network).check_periodically(models_.all().at(network));
    }
  }
  for (const EndpointId& id : stirred) {
    const LocalEndpoint* const local = models_.local(id);
    const auto work = local == nullptr ? work_.end() : work_.find(local->network);
    if (work != work_.end()) work->second.stirred.insert(id);
  }
  touched_.merge(stirred);
}

std::string Engine::path_of(const NetworkId& network) const {
  return options_.run_dir + "/netns/" + vxlan::namespace_name(network);
}

uint32_t Engine::read_link_mtu(bool everywhere, PassResult& result) {
  // Nothing follows the link's MTU while the host has no endpoints, or a configured MTU.
  if (state().underlay_mtu != 0 || (state().local.empty() && !state().site.virtual_address)) {
    underlay_.forget();
    return state().underlay_mtu;
  }
  if (everywhere || !underlay_.mtu()) {
    const Status read = underlay_.read(state().data_path_address);
    if (!read.ok()) result.problems.push_back(read.error().wrap("data path address"));
  }
  return underlay_.mtu().value_or(kUsualMtu);
}

void Engine::look_at_paths() {
  const std::set<Ip> vteps = models_.vteps();
  if (state().underlay_mtu != 0 || vteps.empty()) return;
  const Status looked = path_mtu_.look(state().data_path_address, vteps);
  // The link's MTU is taken then, which is told of where it cannot be read either.
  if (!looked.ok())
    log::debug(kComponent, "cannot probe the path MTU error={}", looked.error().message);
}

void Engine::wake() const { eventfd_write(wake_.get(), 1); }

Status Engine::sync_tunnel() {
  const auto found = tunnel_end_.sync(state(), models_.wanted());
  if (!found) return found.error().wrap("encrypted networks do not work on this host");
  if (!*found) return ok_status();
  esp_end_.reset((*found)->esp);
  for (auto& [network, overlay] : overlays_) {
    if (models_.wanted().tunnels.contains(network)) overlay.applied.reset();
  }
  return ok_status();
}

Status Engine::prepare_esp(bool everywhere, PassResult& result) {
  if (models_.wanted().esp.networks.empty()) return ok_status();
  const auto changes = esp_end_.stand(state(), complete_, everywhere);
  if (!changes) return changes.error().wrap("networks encrypted with ESP do not work on this host");
  result.ops += *changes;
  if (*changes > 0) log_.add("host", "install the ESP policies");
  return ok_status();
}

// The devices go first, because one that outlived the policies would send cleartext.
void Engine::remove_unused_esp(PassResult& result) {
  if (!complete_ || !models_.wanted().esp.networks.empty()) return;
  const auto is_pending = [](const auto& overlay) { return !overlay.second.applied; };
  if (std::ranges::any_of(overlays_, is_pending)) return;
  const auto changes = esp_end_.take_away();
  if (!changes) {
    result.problems.push_back(
        changes.error().wrap("cannot remove the IPsec state of encrypted networks"));
    return;
  }
  result.ops += *changes;
  if (*changes > 0) log_.add("host", "remove the ESP policies");
}

Engine::Prepared Engine::prepare_encrypted(bool everywhere, PassResult& result) {
  const Reconciled& wanted = models_.wanted();
  const auto barrier = barrier_.ensure(state(), complete_, everywhere);
  if (barrier.ok() && *barrier > 0) {
    ++result.ops;
    log_.add("host", "install the cleartext drop rules");
  }
  if (everywhere) barrier_.test(state());
  const auto& found = barrier_.problems();
  result.problems.insert(result.problems.end(), found.begin(), found.end());
  Status tunnel = sync_tunnel();
  Status esp = prepare_esp(everywhere, result);
  virtual_link_.prune(state(), result.problems);
  if (tunnel.ok()) tunnel = tunnel_end_.ensure(state(), wanted, underlay_.mtu().value_or(0));
  virtual_link_.ensure(state(), tunnel, everywhere, result.problems);
  if (everywhere) {
    tunnel_end_.read_status();
    tunnel_report_.send(state(), tunnel_end_.status());
    silent_ = tunnel_end_.find_silent();
    const std::vector<Error> unheard = esp_end_.find_problems();
    silent_.insert(silent_.end(), unheard.begin(), unheard.end());
  }
  if (everywhere && !(wanted.tunnels.empty() && wanted.esp.networks.empty())) tell_drops();
  result.problems.insert(result.problems.end(), silent_.begin(), silent_.end());
  if (!barrier.ok()) tunnel = barrier.error().wrap("encrypted networks do not work on this host");
  if (esp.ok()) esp = tunnel;
  return {std::move(tunnel), std::move(esp)};
}

void Engine::tell_drops() {
  if (!options_.on_drops) return;
  std::map<std::string, uint64_t> drops;
  for (const auto& [reason, count] : tunnel_end_.status().dropped)
    drops["tunnel_" + reason] = count;
  for (const auto& [reason, count] : esp_end_.drops()) drops["esp_" + reason] = count;
  drops["in_clear"] = barrier_.intruders();
  options_.on_drops(std::move(drops));
}

void Engine::filter_sources(bool everywhere, PassResult& result) {
  const Result<bool> repaired = source_filter_.ensure(models_, complete_, everywhere);
  if (!repaired) {
    result.problems.push_back(
        repaired.error().wrap("cannot restrict VXLAN to the cluster's nodes"));
  } else if (*repaired) {
    ++result.ops;
    log_.add("host", "restrict VXLAN to the cluster's nodes");
  }
}

void Engine::keep_untracked(bool everywhere, PassResult& result) {
  std::set<vxlan::UntrackedPort> ports;
  for (const auto& [id, model] : models_.all()) {
    if (!model.used()) continue;
    for (const vxlan::Link& link : model.devices().space.links) {
      if (link.vxlan) ports.insert(vxlan::untracked_port(link.vxlan->port, link.vxlan->vni));
    }
  }
  if (ports.empty() && !complete_) return;
  const Result<bool> repaired = untracked_.ensure(ports, everywhere);
  if (!repaired) {
    result.problems.push_back(
        repaired.error().wrap("cannot exempt VXLAN packets from connection tracking"));
  } else if (*repaired) {
    ++result.ops;
    log_.add("host", "exempt VXLAN packets from connection tracking");
  }
}

// While no overlay holds the port something else may take it, and the next attach would fail.
void Engine::watch_port(bool everywhere, PassResult& result) {
  if (everywhere) {
    port_taken_.reset();
    if (overlays_.empty() && !state().data_path_address.is_unspecified()) {
      const Status ours =
          port_.check(host_, host_socket_, state().data_path_address, state().data_path_port);
      if (!ours.ok()) port_taken_ = ours.error();
    }
  }
  if (port_taken_) result.problems.push_back(*port_taken_);
}

void Engine::report_gone(const std::map<EndpointId, std::string>& ended) {
  std::map<NetworkId, std::vector<EndpointId>> gone;
  for (const auto& [id, reason] : ended) {
    const LocalEndpoint* const local = models_.local(id);
    if (local == nullptr) {
      endpoints_.erase(id);
    } else if (endpoints_.mark_gone(id, local->space, reason)) {
      gone[local->network].push_back(id);
      newly_gone_.push_back(id);
    }
  }
  for (const auto& [network, ids] : gone) {
    const auto overlay = overlays_.find(network);
    const Result<size_t> removed =
        overlay == overlays_.end() ? size_t{0} : remove_ports(overlay->second.socket, ids);
    if (!removed.ok())
      log::warn(kComponent, "cannot remove an endpoint's interface error={}",
                removed.error().message);
    for (const EndpointId& id : ids) {
      log::info(kComponent, "endpoint's network namespace is gone endpoint={} name={} reason={}",
                id.str(), models_.locals().at(id).name, ended.at(id));
      if (options_.on_endpoint_gone) options_.on_endpoint_gone(id, ended.at(id));
    }
  }
}

void Engine::take_out_departed(PassResult& result) {
  const auto used = [&](const NetworkId& network) {
    return std::ranges::find(state().local, network, &LocalEndpoint::network) !=
           state().local.end();
  };
  std::erase_if(departed_, [&](const DepartedEndpoint& departed) {
    if (models_.local(departed.id) != nullptr) return true;
    Status done = take_out(departed, result);
    // A namespace that is gone took everything along.
    if (!done.ok() && done.error().code == ErrorClass::kNotFound) done = ok_status();
    // Once the state is complete that is forget_overlays()'s.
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
  // An overlay has no default route, so the namespace's other endpoints inherit nothing.
  forget_provided(options_.run_dir, departed, nullptr);
  // The other end of a handed-over endpoint may be in any namespace.
  if (!complete_ && !departed.network.empty()) {
    // Without the overlay's namespace there is no port.
    if (const auto space = vxlan::NamespaceFd::open(path_of(departed.network)); space.ok()) {
      vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(*space));
      result.ops += SHOAL_TRY(remove_ports(socket, {departed.id}));
    }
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
  const bool shared = std::ranges::any_of(state().local, [&](const LocalEndpoint& local) {
    const NamespaceRef& space = local.space;
    return space.device == opened.ref.device && space.inode == opened.ref.inode;
  });
  if (shared || dns_needed_elsewhere(opened.ref)) return ok_status();
  SHOAL_TRY(vxlan::remove_table(opened.fd, vxlan::kSharedDnsTableId));
  return vxlan::remove_dns_redirect(opened.fd);
}

bool Engine::dns_needed_elsewhere(const NamespaceRef& space) const {
  return options_.dns_needed_elsewhere && options_.dns_needed_elsewhere(space);
}

void Engine::forget_endpoints(PassResult& result) {
  for (const EndpointId& id : touched_) {
    const EndpointHandle* const held = std::as_const(endpoints_).find(id);
    const LocalEndpoint* const local = models_.local(id);
    if (local == nullptr) {
      for (auto& [network, overlay] : overlays_) overlay.handovers.erase(id);
    }
    if (held == nullptr || (local != nullptr && local->space == held->requested)) continue;
    const EndpointHandle& handle = *held;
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
}

void Engine::forget_overlays(PassResult& result, bool everywhere) {
  std::erase_if(work_, [this](const auto& work) {
    if (models_.find_used(work.first) != nullptr) return false;
    if (!overlays_.contains(work.first)) guards_.release(work.first);
    return true;
  });
  if (!complete_) return;
  std::set<std::string> removed;
  for (const auto& [network, handle] : overlays_) {
    if (models_.find_used(network) == nullptr) removed.insert(path_of(network));
  }
  if (everywhere || !found_leftovers_) {
    std::set<std::string> kept;
    for (const auto& [network, model] : models_.all()) {
      if (model.used()) kept.insert(path_of(network));
    }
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
      policies_.erase(overlay.first);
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
    const Status cleared = socket.ok() ? remove_marked_links(*socket) : Status(socket.error());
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
    const std::optional<uint32_t> before = underlay_.mtu();
    if (!underlay_.note(host_monitor_.read())) return false;
    if (state().local.empty() || state().underlay_mtu != 0) return false;
    return underlay_.read(state().data_path_address).ok() && underlay_.mtu() != before;
  }
  if (token == wake_token_) {
    eventfd_t count = 0;
    eventfd_read(wake_.get(), &count);
    return true;
  }
  if (barrier_.handle_event(token)) return true;
  if (floating_.handle_event(token)) return false;
  const auto network = overlay_tokens_.find(token);
  if (network == overlay_tokens_.end()) return endpoints_.handle_event(token);
  OverlayHandle& overlay = overlays_.at(network->second);
  const vxlan::Notifications notifications = overlay.monitor.read();
  const OverlayModel* const model = models_.find_used(network->second);
  const auto work = work_.find(network->second);
  if (model == nullptr || work == work_.end()) return false;
  work->second.note(notifications, *model);
  return work->second.is_stirred() || !overlay.applied;
}

bool Engine::is_overlay(const vxlan::NamespaceIdentity& identity) const {
  return std::any_of(overlays_.begin(), overlays_.end(), [&](const auto& overlay) {
    return overlay.second.space.identity() == identity;
  });
}

}  // namespace shoal::worker
