#include "containers/engine/container_endpoints.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "base/runtime/log.h"
#include "base/types/error_reason.h"
#include "containers/endpoints/container_leases.h"
#include "containers/engine/lifecycle_events.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container.h"
#include "containers/table/container_policy.h"
#include "model/container/name_rules.h"
#include "model/port.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/own_name_table.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";
// Managers may be electing, and a port may become free.
constexpr std::chrono::seconds kAttachTime{20};
// A `stop` waits behind a reconnect, which is repeated anyway.
constexpr std::chrono::seconds kReconnectTime{5};

Error suspended(const std::string& name) {
  return conflict("the lease of container " + name +
                  " on that network is in doubt until this node reaches a manager: see `shoal "
                  "status`");
}

// An overlay that was lost in a restore may have been created again. The node's ID proves that the
// cluster is the same one.
void follow_recreated_overlay(const NetworkCalls& networks, const std::string& reference,
                              manager::Endpoint& lost) {
  if (lost.node_id.empty()) return;
  const Result<FoundNetwork> found = networks.find_network(reference);
  if (found && found->name == reference && found->node_id == lost.node_id.view()) {
    lost.network_id = NetworkId(found->id);
  }
}

// Only a project's task has links, which make its own names resolve to its first endpoint.
void forward_ports_to_own_name(const containers::ContainerSpec& spec,
                               const std::vector<common::Endpoint>& endpoints, uint32_t pid) {
  const auto has_ports = [](const common::Endpoint& each) { return !each.ports().empty(); };
  if (!is_task_spec(spec) || std::ranges::none_of(endpoints, has_ports) ||
      spec.networks().empty() || spec.networks(0).spec().names().links().empty()) {
    return;
  }
  const auto apply = [&]() -> Status {
    const auto space = SHOAL_TRY(vxlan::NamespaceFd::open_pid(static_cast<int32_t>(pid)));
    for (const std::string& text : endpoints.front().addresses()) {
      const Ip own = SHOAL_TRY(Ip::parse(text.substr(0, text.find('/'))));
      if (!own.is_v4()) continue;
      const auto table = vxlan::nft::Transaction::replacing(vxlan::render_own_name_table(own));
      SHOAL_TRY(vxlan::run_rules(space, table, {}));
    }
    return ok_status();
  };
  // Most servers listen on all addresses, so the task starts anyway.
  if (const Status applied = apply(); !applied) {
    log::warn(kLog, "cannot forward host ports to a task's own name name={} error={}", spec.name(),
              applied.error().message);
  }
}

}  // namespace

// The names' files of its namespace are the container's, which has them mounted.
Status ContainerEndpoints::link_names(const ContainerPtr& of, uint32_t pid) const {
  struct stat space {};
  if (stat(("/proc/" + std::to_string(pid) + "/ns/net").c_str(), &space) != 0) {
    return conflict("the container exited during startup");
  }
  const std::string names = places_.run_dir + "/names";
  const std::string link =
      names + "/" + std::to_string(space.st_dev) + "-" + std::to_string(space.st_ino);
  const std::string target = table_.directory_of(of) + "/names";
  if (symlink(target.c_str(), link.c_str()) == 0) return ok_status();
  std::error_code error;
  if (std::filesystem::read_symlink(link, error) == target) return ok_status();
  // The first of this host, or a namespace before it had that number.
  std::filesystem::create_directories(names, error);
  std::filesystem::remove_all(link, error);
  std::filesystem::create_directory_symlink(target, link, error);
  return error ? Status(internal_error("cannot create " + link + ": " + error.message()))
               : ok_status();
}

Status ContainerEndpoints::set_shares(const ContainerPtr& of, const Attachments& shared,
                                      const containers::Container& before) {
  std::unique_lock lock(table_.mutex());
  const auto endpoints = of->record.status().endpoints();
  lock.unlock();
  const bool connects = endpoints.size() > before.status().endpoints_size();
  // One endpoint must release the ports before another can reserve them.
  for (const bool gaining : {false, true}) {
    for (int i = 0; i < endpoints.size() && static_cast<size_t>(i) < shared.size(); ++i) {
      EndpointShare share = share_of(before, shared, static_cast<size_t>(i));
      share.connects = connects;
      if (gaining != (std::ssize(share.ports) > endpoints[i].spec().ports_size())) continue;
      Result<common::Endpoint> changed = networks_.set_share(endpoints[i].id(), std::move(share));
      const bool may_be_gone =
          !gaining || has_lost(before, shared[static_cast<size_t>(i)].network());
      if (!changed && may_be_gone && changed.error().code == ErrorClass::kNotFound) continue;
      if (!changed) return changed.error();
      const std::lock_guard writing(table_.mutex());
      *of->record.mutable_status()->mutable_endpoints(i) = std::move(*changed);
    }
  }
  return ok_status();
}

void ContainerEndpoints::reshare(const ContainerPtr& of, const containers::Container& before) {
  // A running container's first endpoint after it had none must become ranked too.
  const bool has_endpoints =
      !before.status().endpoints().empty() || !of->record.status().endpoints().empty();
  if (is_task_spec(before.spec()) || !has_endpoints) return;
  const Attachments all = attachments_of(of->spec());
  Status moved = set_shares(of, share_out(all, networks_, true, before.ranks_networks()), before);
  // The best network may bind another address, on which a port is in use.
  if (!moved && before.ranks_networks())
    moved = set_shares(of, share_out(all, networks_, true, false), before);
  if (moved) return;
  log::warn(kLog, "cannot move a container's ports to another network id={} name={} error={}",
            of->id(), of->spec().name(), moved.error().message);
}

// Two overlays publish through the same gateway endpoint. If the next one shares the ports before
// the first one leaves, their connections survive.
void ContainerEndpoints::hand_ports_over(const containers::Container& record, size_t leaving) {
  Attachments rest = attachments_of(record.spec());
  const auto& endpoints = record.status().endpoints();
  const auto is_overlay = [&](size_t index) {
    const Result<FoundNetwork> found = networks_.find_network(rest[index].network());
    return found && found->driver == "overlay";
  };
  const common::Endpoint& old = endpoints[static_cast<int>(leaving)];
  if (is_task_spec(record.spec()) || old.ports().empty() || !is_overlay(leaving)) return;
  take_out(rest, leaving);
  rest = share_out(std::move(rest), networks_, true, record.ranks_networks());
  for (size_t i = 0; i < rest.size(); ++i) {
    const int at = static_cast<int>(i < leaving ? i : i + 1);
    if (at >= endpoints.size() || rest[i].spec().ports().empty() || !is_overlay(i)) continue;
    // reshare() follows, and tries again.
    std::ignore = networks_.set_share(endpoints[at].id(), share_of(record, rest, i));
  }
}

// Keeps what `inspect` shows of the networks, so that a list of containers
// needs no lookup. The attach has reported a network that does not exist.
void ContainerEndpoints::note_networks(const ContainerPtr& of) {
  std::vector<std::string> references;
  const std::string& mode = of->spec().network_mode();
  if (mode == "host" || mode == kNoneNetwork) references.push_back(mode);
  for (const containers::Attachment& each : attachments_of(of->spec())) {
    if (mode.empty() && each.network() != kNoneNetwork) references.push_back(each.network());
  }
  google::protobuf::Map<std::string, containers::NetworkInfo> all;
  for (const std::string& reference : references) {
    const Result<FoundNetwork> found = networks_.find_network(reference);
    if (!found) {
      const auto& known = of->record.status().networks();
      if (known.contains(reference)) all[reference] = known.at(reference);
      continue;
    }
    containers::NetworkInfo& info = all[reference];
    info.set_id(found->id);
    info.set_name(found->name);
    info.set_driver(found->driver);
    info.set_ingress(found->ingress);
    info.mutable_gateways()->Assign(found->gateways.begin(), found->gateways.end());
  }
  const std::lock_guard lock(table_.mutex());
  of->record.mutable_status()->mutable_networks()->swap(all);
}

Result<control::AttachResponse> ContainerEndpoints::attach(
    const ContainerPtr& of, const std::string& network, control::AttachRequest request,
    bool automatic, std::chrono::system_clock::time_point deadline) {
  control::AttachResponse response;
  if (automatic && stays_off(of->record, network)) {
    *response.mutable_endpoint() = of->record.status().leases().at(network).endpoint();
    return response;
  }
  const auto lease_as = [&](const std::string& ifname) {
    request.set_ifname(ifname);
    return networks_.lease(request, claim_of(of->record, network, automatic), deadline);
  };
  const std::string chosen = request.ifname();
  const std::string earlier = earlier_ifname(of->record, network, request.spec());
  const bool keeps_name = chosen.empty() && !earlier.empty();
  Result<Attached> attached = lease_as(keeps_name ? earlier : chosen);
  // Another interface may have taken the name while the container was off this network.
  if (keeps_name && !attached && attached.error().code == ErrorClass::kAlreadyExists) {
    attached = lease_as("");
  }
  const std::lock_guard lock(table_.mutex());
  *response.mutable_endpoint() = SHOAL_TRY(note_attach(of->record, network, attached));
  if (attached) {
    response.set_ifname(attached->ifname);
    response.set_mtu(attached->mtu);
  }
  return response;
}

Status ContainerEndpoints::attach_all(const ContainerPtr& of, uint32_t pid, bool automatic) {
  Attachments wanted = attachments_of(of->spec());
  const std::string& mode = of->spec().network_mode();
  const bool elsewhere =
      mode.empty() ? wanted[0].network() != kDefaultNetwork : mode != kNoneNetwork;
  if (elsewhere && networks_.async().provide_gateway) networks_.async().provide_gateway();
  if (!of->spec().network_mode().empty()) note_networks(of);
  if (!of->spec().network_mode().empty() || wanted[0].network() == kNoneNetwork) return ok_status();
  bool has_run = false;
  {
    const std::lock_guard lock(table_.mutex());
    has_run = of->record.status().started_at() != 0;
  }
  // The gateway bridge relays a named IPv6 address only for a ranked endpoint.
  const bool names_ipv6 =
      std::ranges::any_of(wanted[0].spec().ports(), [](const std::string& text) {
        const Result<PortSpec> mapping = parse_port_spec(text);
        return mapping && mapping->host_ip.value_or(Ip()).is_v6();
      });
  const bool ranked = of->record.ranks_networks() && (wanted.size() > 1 || names_ipv6);
  wanted = share_out(std::move(wanted), networks_, has_run || may_lack_ports(of->spec()), ranked);
  SHOAL_TRY(link_names(of, pid));
  std::vector<common::Endpoint> endpoints;
  // One after the other: the first is eth0.
  for (size_t i = 0; i < wanted.size(); ++i) {
    auto attached = attach(of, wanted[i].network(), request_of(of->record, wanted, i, pid),
                           automatic, std::chrono::system_clock::now() + kAttachTime);
    if (!attached) {
      const std::lock_guard lock(table_.mutex());
      of->record.mutable_status()->mutable_endpoints()->Assign(endpoints.begin(), endpoints.end());
      return attached.error();
    }
    endpoints.push_back(std::move(*attached->mutable_endpoint()));
  }
  forward_ports_to_own_name(of->spec(), endpoints, pid);
  note_networks(of);
  std::unique_lock lock(table_.mutex());
  of->record.mutable_status()->mutable_endpoints()->Assign(endpoints.begin(), endpoints.end());
  records_.report_claims(*of);
  if (!ranked) return ok_status();
  const containers::Container attached = of->record;
  lock.unlock();
  return set_shares(of, wanted, attached);
}

void ContainerEndpoints::detach_all(const ContainerPtr& of) {
  std::vector<EndpointId> ids;
  {
    const std::lock_guard lock(table_.mutex());
    auto& list = *of->record.mutable_status()->mutable_endpoints();
    for (const common::Endpoint& endpoint : list) ids.emplace_back(endpoint.id());
    list.Clear();
  }
  if (const Status parked = networks_.park(ids); !parked) {
    log::info(kLog, "cannot disconnect a container from a network id={} name={} error={}", of->id(),
              of->spec().name(), parked.error().message);
  }
}

Status ContainerEndpoints::release_leases(const ContainerPtr& of) {
  std::unique_lock lock(table_.mutex());
  const std::vector<EndpointId> ids = end_leases(of->record);
  lock.unlock();
  if (must_save_before_release(of->record)) SHOAL_TRY(records_.save(of));
  return networks_.release(ids);
}

Status ContainerEndpoints::review(const ContainerPtr& of) {
  if (of->is_task()) note_networks(of);  // A record of 0.6.0 does not mark the ingress network.
  const containers::Container before = of->record;
  const Attachments all = attachments_of(before.spec());
  bool waits = false;
  for (size_t i = 0; i < all.size(); ++i) {
    std::optional<manager::Endpoint> endpoint = endpoint_to_review(of->record, i);
    if (!endpoint) continue;
    if (has_lost(before, all[i].network())) {
      follow_recreated_overlay(networks_, all[i].network(), *endpoint);
    }
    const LeaseReport report = SHOAL_TRY(networks_.report_lease(*endpoint, !of->is_task()));
    std::unique_lock lock(table_.mutex());
    const LeaseVerdict verdict = note_report(of->record, i, report);
    lock.unlock();
    if (verdict == LeaseVerdict::kReconnect && reconnect(of, i, endpoint->network_id)) continue;
    waits = waits || verdict != LeaseVerdict::kSettled;
  }
  if (!have_same_leases(before, of->record)) {
    {
      const std::lock_guard lock(table_.mutex());
      emit_network_changes(as_connected(before), as_connected(of->record));
    }
    // The next start or stop saves the record again.
    std::ignore = records_.save(of);
  }
  return waits ? Status(unavailable("a network cannot be reconnected yet")) : ok_status();
}

// The network is named by its ID, because another cluster may have one with the same name.
bool ContainerEndpoints::reconnect(const ContainerPtr& of, size_t index, const NetworkId& network) {
  const containers::Container before = of->record;
  const uint32_t pid = before.status().pid();
  const Attachments shared =
      share_out(attachments_of(before.spec()), networks_, true, before.ranks_networks());
  const std::string& reference = shared[index].network();
  control::AttachRequest request = request_of(before, shared, index, pid);
  request.set_network(network.str());
  const Status linked = link_names(of, pid);
  const Result<control::AttachResponse> attached =
      linked ? attach(of, reference, std::move(request), true,
                      std::chrono::system_clock::now() + kReconnectTime)
             : linked.error();
  std::unique_lock lock(table_.mutex());
  if (!attached) note_problem(of->record, reference, attached.error());
  if (has_lost(of->record, reference)) return attached.ok();
  *of->record.mutable_status()->mutable_endpoints(static_cast<int>(index)) = attached->endpoint();
  lock.unlock();
  reshare(of, before);
  note_networks(of);
  log::info(kLog, "reconnected a container id={} name={} network={}", of->id(), of->spec().name(),
            reference);
  return true;
}

Result<control::AttachResponse> ContainerEndpoints::connect(
    const ContainerPtr& of, const control::AttachRequest& request,
    std::chrono::system_clock::time_point deadline) {
  std::unique_lock lock(table_.mutex());
  const containers::Container before = of->record;
  lock.unlock();
  if (request.network() == kNoneNetwork || request.network() == "host") {
    return invalid_argument("cannot connect an existing container to the " + request.network() +
                            " network: create a new container with `shoal run --network " +
                            request.network() + "`");
  }
  const Error already = already_exists("container " + before.spec().name() +
                                       " is already connected to that network: see `shoal inspect`")
                            .because(ErrorReason::kAlreadyConnected);
  SHOAL_TRY(check_endpoint_options(request.spec(), before.spec(), table_));
  Attachments all = attachments_of(before.spec());
  if (before.status().pid() == 0) {
    const FoundNetwork network = SHOAL_TRY(networks_.find_network(request.network()));
    SHOAL_TRY(networks_.check_settings(request.network(), request.spec()));
    SHOAL_TRY(check_network_enforces(before.policy(), network));
  }
  const auto same = std::ranges::find_if(all, [&](const containers::Attachment& each) {
    return networks_.is_same_network(each.network(), request.network());
  });
  const bool reconnects = same != all.end();
  int index = static_cast<int>(same - all.begin());
  if (reconnects) {
    // A running container loses its endpoint when the managers drop it, as after a restore.
    if (index < before.status().endpoints_size()) {
      const auto found =
          networks_.find_endpoint(request.network(), before.status().endpoints(index).id());
      if (found && has_lost(before, same->network())) return suspended(before.spec().name());
      if (found || found.error().code != ErrorClass::kNotFound) return already;
    } else if (before.status().pid() != 0 || !has_lost(before, same->network())) {
      return already;
    }
    replace_settings(request.spec(), *same->mutable_spec());
  } else {
    all.emplace_back().set_network(request.network());
    *all.back().mutable_spec() = request.spec();
    if (all[0].network() == kNoneNetwork) take_out(all, 0);
    index = static_cast<int>(all.size()) - 1;
  }
  control::AttachResponse response;
  if (is_task_spec(before.spec())) {
    // The endpoint is the user's, so it gets none of a task's rights.
    response = SHOAL_TRY(networks_.attach_one(request, deadline));
  } else if (const uint32_t pid = before.status().pid(); pid != 0) {
    // The link goes with the last endpoint, and the record may list endpoints that are gone.
    SHOAL_TRY(link_names(of, pid));
    // Ports that another endpoint has stay there until reshare() moves them.
    const Attachments shared =
        share_out(all, networks_, true, reconnects && before.ranks_networks());
    control::AttachRequest own = request_of(before, shared, static_cast<size_t>(index), pid);
    own.set_ifname(request.ifname());
    const std::string& network = all[static_cast<size_t>(index)].network();
    response = SHOAL_TRY(attach(of, network, std::move(own), false, deadline));
    for (const common::Endpoint& endpoint : before.status().endpoints()) {
      if (reconnects || endpoint.id() != response.endpoint().id()) continue;
      lock.lock();
      of->record.mutable_status()->mutable_leases()->erase(network);
      return already;
    }
  }
  if (reconnects && has_lost(of->record, same->network())) forget_lease(of, same->network());
  lock.lock();
  of->record.mutable_spec()->mutable_networks()->Assign(all.begin(), all.end());
  if (response.has_endpoint()) {
    containers::ContainerStatus& status = *of->record.mutable_status();
    *(reconnects ? status.mutable_endpoints(index) : status.add_endpoints()) = response.endpoint();
  }
  lock.unlock();
  reshare(of, before);
  note_networks(of);
  lock.lock();
  emit_network_changes(as_connected(before), as_connected(of->record));
  return response;
}

Result<control::DetachResponse> ContainerEndpoints::disconnect(
    const ContainerPtr& of, const control::DetachRequest& request) {
  std::unique_lock lock(table_.mutex());
  const containers::Container before = of->record;
  lock.unlock();
  Attachments all = attachments_of(before.spec());
  if (request.network().empty() && all.size() > 1)
    return networks_.detach_one(request);  // which asks which
  for (size_t i = 0; i < all.size(); ++i) {
    const int at = static_cast<int>(i);
    const bool attached = at < before.status().endpoints_size();
    bool meant = networks_.is_same_network(all[i].network(), request.network());
    if (attached) {
      // Networks know whether the one that is named otherwise is this endpoint's.
      control::DetachRequest own = request;
      own.set_endpoint(before.status().endpoints(at).id());
      if (meant) hand_ports_over(before, i);
      auto detached = networks_.detach_one(std::move(own));
      // A node that has left its cluster cannot even look the network up.
      const bool is_gone = !detached && (detached.error().code == ErrorClass::kNotFound ||
                                         detached.error().reason == ErrorReason::kNotInCluster);
      if (!detached && !is_gone) {
        reshare(of, before);
        return detached;
      }
      meant = meant || detached.ok();
    }
    if (!meant) continue;
    // A task belongs on the networks of its service, so review() reconnects it.
    if (attached && !all[i].endpoint_id().empty()) return control::DetachResponse();
    forget_lease(of, all[i].network());
    take_out(all, i);
    lock.lock();
    of->record.mutable_spec()->mutable_networks()->Assign(all.begin(), all.end());
    if (attached) of->record.mutable_status()->mutable_endpoints()->DeleteSubrange(at, 1);
    lock.unlock();
    reshare(of, before);
    note_networks(of);
    lock.lock();
    emit_network_changes(as_connected(before), as_connected(of->record));
    return control::DetachResponse();
  }
  return networks_.detach_one(request);
}

void ContainerEndpoints::forget_lease(const ContainerPtr& of, const std::string& network) {
  std::unique_lock lock(table_.mutex());
  auto& leases = *of->record.mutable_status()->mutable_leases();
  const auto lease = leases.find(network);
  if (lease == leases.end()) return;
  const EndpointId id(lease->second.endpoint().id());
  leases.erase(lease);
  lock.unlock();
  std::ignore = networks_.release({id});  // It fails only while the daemon stops.
}

Status ContainerEndpoints::recover(const ContainerPtr& of) {
  std::vector<common::Endpoint> endpoints;
  for (const containers::Attachment& attachment : of->spec().networks()) {
    const std::string& id = attachment.endpoint_id();
    auto found = networks_.find_endpoint(attachment.network(), id.empty() ? of->spec().name() : id);
    if (!found && found.error().code == ErrorClass::kUnavailable) return found.error();
    if (!found && has_lost(of->record, attachment.network())) {
      found = of->record.status().leases().at(attachment.network()).endpoint();
    }
    if (!found) break;  // endpoints are listed in the order of the networks, without gaps
    endpoints.push_back(std::move(*found));
  }
  const std::lock_guard lock(table_.mutex());
  of->record.mutable_status()->mutable_endpoints()->Assign(endpoints.begin(), endpoints.end());
  adopt_leases(of->record);
  return ok_status();
}

}  // namespace shoal::worker
