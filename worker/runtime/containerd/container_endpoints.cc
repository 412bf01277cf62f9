#include "worker/runtime/containerd/container_endpoints.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "base/runtime/log.h"
#include "base/types/error_reason.h"
#include "model/container/ipv6_option.h"
#include "model/container/name_rules.h"
#include "model/port.h"
#include "model/spec/ipv6_sysctls.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/own_name_table.h"
#include "worker/runtime/container.h"
#include "worker/runtime/container_policy.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containerd/lifecycle_events.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";
constexpr char kDefaultNetwork[] = "bridge";
// In the place of the last network that a container left, with its ports and settings of names.
constexpr char kNoNetwork[] = "none";
// Managers may be electing, and a port may become free.
constexpr std::chrono::seconds kAttachTime{20};

using Attachments = std::vector<containers::Attachment>;

// One at least.
Attachments attachments_of(const containers::ContainerSpec& spec) {
  Attachments out(spec.networks().begin(), spec.networks().end());
  if (out.empty()) out.emplace_back().set_network(kDefaultNetwork);
  return out;
}

bool is_gateway(const std::string& host) { return host.ends_with("host-gateway"); }

// Docker starts a container whose networks cannot publish its ports, such as a macvlan network.
// `shoal run` refuses it.
bool may_lack_ports(const containers::ContainerSpec& spec) {
  return spec.client_settings().contains("NetworkMode") || is_task_spec(spec);
}

// What the first attachment says of names is the container's, but for links, which are of one
// network.
void share_names(const containers::Attachment& first, common::EndpointSpec& to) {
  common::NameSettings names = first.spec().names();
  *names.mutable_links() = to.names().links();
  *to.mutable_names() = std::move(names);
}

// The next one inherits from the first.
void take_out(Attachments& all, size_t index) {
  if (all.size() == 1) all.emplace_back().set_network(kNoNetwork);
  if (index == 0) {
    share_names(all[0], *all[1].mutable_spec());
    all[1].mutable_spec()->mutable_ports()->MergeFrom(all[0].spec().ports());
  }
  all.erase(all.begin() + static_cast<ptrdiff_t>(index));
}

// The settings that a request leaves out stay as they were.
void replace_settings(const common::EndpointSpec& requested, common::EndpointSpec& spec) {
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  common::EndpointSpec::GetReflection()->ListFields(requested, &fields);
  for (const google::protobuf::FieldDescriptor* field : fields) {
    if (field->is_repeated()) common::EndpointSpec::GetReflection()->ClearField(&spec, field);
  }
  spec.MergeFrom(requested);
}

control::AttachRequest request_of(const containers::Container& record, const Attachments& all,
                                  size_t index, uint32_t pid) {
  const containers::ContainerSpec& spec = record.spec();
  control::AttachRequest request;
  request.set_network(all[index].network());
  request.set_pid(pid);
  request.set_endpoint_id(all[index].endpoint_id());
  request.set_for_task(is_task_spec(spec));
  *request.mutable_spec() = all[index].spec();
  request.mutable_spec()->set_name(spec.name());
  request.mutable_spec()->mutable_names()->set_hostname(spec.hostname());
  request.mutable_spec()->clear_policy();
  if (record.has_policy()) *request.mutable_spec()->mutable_policy() = record.policy();
  if (container_disables_ipv6(spec)) {
    auto& options = *request.mutable_spec()->mutable_driver_options();
    manager::append_disable_ipv6(options[manager::kEndpointSysctlsOption]);
  }
  return request;
}

EndpointShare share_of(const containers::Container& record, const Attachments& all, size_t index) {
  const common::EndpointSpec spec = request_of(record, all, index, 0).spec();
  EndpointShare out;
  out.ports.assign(spec.ports().begin(), spec.ports().end());
  out.hosts.assign(spec.names().hosts().begin(), spec.names().hosts().end());
  out.ranked = record.ranks_networks();
  for (const common::Endpoint& endpoint : record.status().endpoints()) {
    std::ranges::copy(endpoint.ports(), std::back_inserter(out.earlier_bindings));
  }
  return out;
}

// Returns the network that publishes a container's ports in Docker's order. All overlays use one
// gateway endpoint, so the first of them stands for the others.
size_t best_publisher(const Attachments& all, const NetworkCalls& networks, size_t otherwise) {
  std::vector<std::tuple<int64_t, bool, NetworkRank, size_t>> candidates;
  size_t first_overlay = all.size();
  for (size_t i = 0; i < all.size(); ++i) {
    const Result<FoundNetwork> found = networks.find_network(all[i].network());
    if (!found || !found->publishes) continue;
    // Another network would open the ports on addresses that the first one keeps closed.
    const auto binding = found->options.find("com.docker.network.bridge.host_binding_ipv4");
    if (candidates.empty() && binding != found->options.end() && binding->second != "0.0.0.0") {
      return i;
    }
    const bool overlay = found->driver == "overlay";
    if (overlay) first_overlay = std::min(first_overlay, i);
    candidates.emplace_back(-int64_t{all[i].spec().gateway_priority()}, overlay,
                            NetworkRank{0, false, found->gateways.size() > 1, found->name},
                            overlay ? first_overlay : i);
  }
  if (candidates.empty()) return otherwise;
  return std::get<size_t>(*std::min_element(candidates.begin(), candidates.end()));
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

// What each network is asked for. The first attachment keeps the container's ports and names of
// the host; they go to the first network that can have them. Where none can, a container that has
// run does without, and a new one is refused by its first network.
Attachments ContainerEndpoints::share_out(Attachments all, bool has_run, bool ranked) {
  const auto first_that = [&](bool FoundNetwork::*can) -> size_t {
    if (all.size() == 1 && !has_run) return 0;
    for (size_t i = 0; i < all.size(); ++i) {
      const auto found = networks_.find_network(all[i].network());
      if (!found || (*found).*can) return i;  // what is wrong with it is the attach's to say
    }
    return has_run ? all.size() : 0;
  };
  const containers::Attachment first = all[0];
  // The networks of a task are chosen already.
  const bool chosen = !first.endpoint_id().empty();
  const bool has_ports = !chosen && !first.spec().ports().empty();
  const bool has_gateway = !chosen && std::ranges::any_of(first.spec().names().hosts(), is_gateway);
  size_t with_ports = has_ports ? first_that(&FoundNetwork::publishes) : 0;
  if (with_ports == all.size()) with_ports = first_that(&FoundNetwork::is_plugin);
  if (has_ports && ranked && all.size() > 1)
    with_ports = best_publisher(all, networks_, with_ports);
  const size_t with_gateway = has_gateway ? first_that(&FoundNetwork::has_host) : 0;
  all[0].mutable_spec()->clear_ports();
  for (size_t i = 0; i < all.size(); ++i) {
    common::EndpointSpec& spec = *all[i].mutable_spec();
    if (i == with_ports) spec.mutable_ports()->MergeFrom(first.spec().ports());
    share_names(first, spec);
    if (i == with_gateway) continue;
    auto& hosts = *spec.mutable_names()->mutable_hosts();
    hosts.erase(std::remove_if(hosts.begin(), hosts.end(), is_gateway), hosts.end());
  }
  return all;
}

Status ContainerEndpoints::set_shares(const ContainerPtr& of, const Attachments& shared,
                                      const containers::Container& before) {
  std::unique_lock lock(table_.mutex());
  const auto endpoints = of->record.status().endpoints();
  lock.unlock();
  // One endpoint must release the ports before another can reserve them.
  for (const bool gaining : {false, true}) {
    for (int i = 0; i < endpoints.size() && static_cast<size_t>(i) < shared.size(); ++i) {
      EndpointShare share = share_of(before, shared, static_cast<size_t>(i));
      if (gaining != (std::ssize(share.ports) > endpoints[i].spec().ports_size())) continue;
      Result<common::Endpoint> changed = networks_.set_share(endpoints[i].id(), std::move(share));
      if (!changed && !gaining && changed.error().code == ErrorClass::kNotFound) continue;
      if (!changed) return changed.error();
      const std::lock_guard writing(table_.mutex());
      *of->record.mutable_status()->mutable_endpoints(i) = std::move(*changed);
    }
  }
  return ok_status();
}

void ContainerEndpoints::reshare(const ContainerPtr& of, const containers::Container& before) {
  if (is_task_spec(before.spec()) || before.status().endpoints().empty()) return;
  const Attachments all = attachments_of(of->spec());
  Status moved = set_shares(of, share_out(all, true, before.ranks_networks()), before);
  // The best network may bind another address, on which a port is in use.
  if (!moved && before.ranks_networks())
    moved = set_shares(of, share_out(all, true, false), before);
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
  rest = share_out(std::move(rest), true, record.ranks_networks());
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
  if (mode == "host" || mode == kNoNetwork) references.push_back(mode);
  for (const containers::Attachment& each : attachments_of(of->spec())) {
    if (mode.empty() && each.network() != kNoNetwork) references.push_back(each.network());
  }
  google::protobuf::Map<std::string, containers::NetworkInfo> all;
  for (const std::string& reference : references) {
    const Result<FoundNetwork> found = networks_.find_network(reference);
    if (!found) continue;
    containers::NetworkInfo& info = all[reference];
    info.set_id(found->id);
    info.set_name(found->name);
    info.set_driver(found->driver);
    info.mutable_gateways()->Assign(found->gateways.begin(), found->gateways.end());
  }
  const std::lock_guard lock(table_.mutex());
  of->record.mutable_status()->mutable_networks()->swap(all);
}

Status ContainerEndpoints::attach_all(const ContainerPtr& of, uint32_t pid) {
  Attachments wanted = attachments_of(of->spec());
  const std::string& mode = of->spec().network_mode();
  const bool elsewhere = mode.empty() ? wanted[0].network() != kDefaultNetwork : mode != kNoNetwork;
  if (elsewhere && places_.provide_gateway) places_.provide_gateway();
  if (!of->spec().network_mode().empty()) note_networks(of);
  if (!of->spec().network_mode().empty() || wanted[0].network() == kNoNetwork) return ok_status();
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
  wanted = share_out(std::move(wanted), has_run || may_lack_ports(of->spec()), ranked);
  SHOAL_TRY(link_names(of, pid));
  std::vector<common::Endpoint> endpoints;
  // One after the other: the first is eth0.
  for (size_t i = 0; i < wanted.size(); ++i) {
    auto attached = networks_.attach_one(request_of(of->record, wanted, i, pid),
                                         std::chrono::system_clock::now() + kAttachTime);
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
  std::vector<control::DetachRequest> requests;
  std::vector<common::Endpoint> endpoints;
  {
    const std::lock_guard lock(table_.mutex());
    auto& list = *of->record.mutable_status()->mutable_endpoints();
    endpoints.assign(list.begin(), list.end());
    list.Clear();
  }
  for (const common::Endpoint& endpoint : endpoints) {
    control::DetachRequest request;
    request.set_network(endpoint.network_id());
    request.set_endpoint(endpoint.id());
    request.set_force(true);
    requests.push_back(std::move(request));
  }
  for (const auto& detached : networks_.detach_each(std::move(requests))) {
    // Its namespace went, and it with it.
    if (detached || detached.error().code == ErrorClass::kNotFound) continue;
    log::info(kLog, "cannot disconnect a container from a network id={} name={} error={}", of->id(),
              of->spec().name(), detached.error().message);
  }
}

Result<control::AttachResponse> ContainerEndpoints::connect(
    const ContainerPtr& of, const control::AttachRequest& request,
    std::chrono::system_clock::time_point deadline) {
  std::unique_lock lock(table_.mutex());
  const containers::Container before = of->record;
  lock.unlock();
  if (request.network() == kNoNetwork || request.network() == "host") {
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
    SHOAL_TRY(check_network_enforces(before.policy(), network));
  }
  const auto same = std::ranges::find_if(all, [&](const containers::Attachment& each) {
    return networks_.is_same_network(each.network(), request.network());
  });
  const bool reconnects = same != all.end();
  int index = static_cast<int>(same - all.begin());
  if (reconnects) {
    // A running container loses its endpoint when the managers drop it, as after a restore.
    if (index >= before.status().endpoints_size()) return already;
    const auto found =
        networks_.find_endpoint(request.network(), before.status().endpoints(index).id());
    if (found || found.error().code != ErrorClass::kNotFound) return already;
    replace_settings(request.spec(), *same->mutable_spec());
  } else {
    all.emplace_back().set_network(request.network());
    *all.back().mutable_spec() = request.spec();
    if (all[0].network() == kNoNetwork) take_out(all, 0);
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
    const Attachments shared = share_out(all, true, reconnects && before.ranks_networks());
    control::AttachRequest own = request_of(before, shared, static_cast<size_t>(index), pid);
    own.set_ifname(request.ifname());
    response = SHOAL_TRY(networks_.attach_one(std::move(own), deadline));
    for (const common::Endpoint& endpoint : before.status().endpoints()) {
      if (endpoint.id() == response.endpoint().id()) return already;
    }
  }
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
  emit_network_changes(before, of->record);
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
      if (!detached && detached.error().code != ErrorClass::kNotFound) {
        reshare(of, before);
        return detached;
      }
      meant = meant || detached.ok();
    }
    if (!meant) continue;
    take_out(all, i);
    lock.lock();
    of->record.mutable_spec()->mutable_networks()->Assign(all.begin(), all.end());
    if (attached) of->record.mutable_status()->mutable_endpoints()->DeleteSubrange(at, 1);
    lock.unlock();
    reshare(of, before);
    note_networks(of);
    lock.lock();
    emit_network_changes(before, of->record);
    return control::DetachResponse();
  }
  return networks_.detach_one(request);
}

Status ContainerEndpoints::recover(const ContainerPtr& of) {
  std::vector<common::Endpoint> endpoints;
  for (const containers::Attachment& attachment : of->spec().networks()) {
    const std::string& id = attachment.endpoint_id();
    auto found = networks_.find_endpoint(attachment.network(), id.empty() ? of->spec().name() : id);
    if (!found && found.error().code == ErrorClass::kUnavailable) return found.error();
    if (!found) break;  // endpoints are listed in the order of the networks, without gaps
    endpoints.push_back(std::move(*found));
  }
  const std::lock_guard lock(table_.mutex());
  of->record.mutable_status()->mutable_endpoints()->Assign(endpoints.begin(), endpoints.end());
  return ok_status();
}

}  // namespace shoal::worker
