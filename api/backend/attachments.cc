#include "api/backend/attachments.h"

#include <algorithm>

#include "api/backend/name_precedence.h"
#include "base/types/error_reason.h"
#include "manager/security/data_key.h"
#include "model/container/compose_names.h"
#include "model/container/ipv6_option.h"
#include "model/ipam/address_space.h"
#include "model/policy/networks.h"
#include "model/policy/rules.h"
#include "model/quote.h"
#include "model/rules/rules.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"
#include "worker/assembly/worker.h"
#include "worker/host/drivers/endpoint_options.h"
#include "worker/host/local/local_networks.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::api {
namespace {

// What an attach that fails needs before its caller stops waiting: it is undone, then answered.
constexpr Duration kUndoTime = std::chrono::milliseconds(500);
constexpr Duration kMostPatience = std::chrono::hours(1);  // of a caller without a deadline

Duration patience_until(rpc::Deadline deadline) {
  const auto now = std::chrono::system_clock::now();
  if (deadline >= now + kMostPatience) return kMostPatience;
  return std::chrono::duration_cast<Duration>(deadline - now) - kUndoTime;
}

// The second is Docker's word for it.
constexpr std::string_view kEndpointReferences[] = {"endpoint:", "container:"};
constexpr size_t kToldText = 64;  // of what came from outside, in a message

// Those that a reference means: by name; else by id or the beginning of one.
std::vector<worker::Attachment> named(const std::vector<worker::Attachment>& all,
                                      std::string_view reference) {
  std::vector<worker::Attachment> by_name;
  std::vector<worker::Attachment> by_id;
  for (const worker::Attachment& each : all) {
    if (each.endpoint.spec.name == reference) by_name.push_back(each);
    if (each.endpoint.id.view().starts_with(reference)) by_id.push_back(each);
  }
  return by_name.empty() ? by_id : by_name;
}

Result<worker::AttachRequest> from_wire(const control::AttachRequest& request) {
  worker::AttachRequest out;
  out.network = request.network();
  out.ifname = request.ifname();
  if (request.netns().empty() == (request.pid() == 0)) {
    return invalid_argument("specify either a network namespace path or a process ID, not both");
  }
  if (request.pid() < 0 || request.pid() > INT32_MAX) {
    return invalid_argument(std::to_string(request.pid()) + " is not a valid process ID");
  }
  out.space.path = request.netns();
  out.space.pid = static_cast<int32_t>(request.pid());
  // A task has a mapping for each of its mode=host ports that is not part of a range, so the local
  // limit on mappings is higher than the one that the managers apply.
  common::EndpointSpec spec = request.spec();
  spec.clear_ports();
  out.spec = SHOAL_TRY(manager::wire::from_wire(spec));
  out.spec.ports = SHOAL_TRY(read_ports(request.spec().ports()));
  out.for_task = request.for_task();
  if (!request.endpoint_id().empty()) {
    out.endpoint_id = SHOAL_TRY(EndpointId::parse(request.endpoint_id()));
  }
  return out;
}

Result<control::AttachResponse> to_wire(const Result<worker::Attached>& attached) {
  if (!attached) return attached.error();
  control::AttachResponse response;
  *response.mutable_endpoint() = manager::wire::to_wire(attached->endpoint);
  response.set_ifname(attached->ifname);
  response.set_mtu(attached->mtu);
  return response;
}

Status check_not_task_with_policy(const worker::Catalogue& catalogue,
                                  const manager::Endpoint& endpoint) {
  manager::ServiceId id = endpoint.service_id;
  // On a local network, only the end of the endpoint's name identifies a task.
  const std::string& name = endpoint.spec.name;
  const auto task = catalogue.tasks().find(manager::TaskId(name.substr(name.rfind('.') + 1)));
  if (task != catalogue.tasks().end()) id = task->second.task.service_id;
  const auto service = catalogue.services().find(id);
  if (service == catalogue.services().end() || service->second->policy.empty()) return ok_status();
  return conflict("cannot connect a task of service \"" + service->second->name +
                  "\", which has a network policy: add the network to the service, with `shoal "
                  "service update --network-add`");
}

}  // namespace

Instant attach_deadline(const Clock& clock, rpc::Deadline deadline) {
  return clock.now() + patience_until(deadline);
}

Result<std::vector<std::string>> read_ports(
    const google::protobuf::RepeatedPtrField<std::string>& ports) {
  return manager::wire::list<std::string>(
      ports, "ports", manager::wire::kMaxPublished, [](const std::string& port) {
        return manager::wire::text(port, "a port to publish", manager::wire::kMaxText);
      });
}

worker::ContainerNetworks Attachments::for_containers() {
  worker::ContainerNetworks networks{
      [this](control::AttachRequest request, rpc::Deadline deadline,
             Done<control::AttachResponse> done) {
        attach(std::move(request), std::nullopt, deadline,
               [done = std::move(done)](const auto& attached) { done(to_wire(attached)); });
      },
      std::bind_front(&Attachments::detach, this),
      [this](std::string network, Done<worker::FoundNetwork> done) {
        strand_.post([this, network = std::move(network), done = std::move(done)] {
          const auto found = find_network(network);
          if (!found) return done(found.error());
          const manager::NetworkSpec& spec = found->spec;
          const bool routed = spec.driver == "bridge" || spec.driver == "overlay";
          worker::FoundNetwork out{found->id.str(), routed && !spec.internal, host_known(network),
                                   worker::is_plugin(spec.driver), spec.name};
          for (const manager::Subnet& subnet : found->subnets) {
            if (spec.driver != "overlay") out.gateways.push_back(subnet.gateway.str());
          }
          out.driver = spec.driver;
          out.options = spec.options;
          if (spec.driver == "overlay" && parts_.worker != nullptr && parts_.worker->cluster()) {
            out.node_id = parts_.worker->cluster()->node.id.str();
          }
          out.ingress = spec.ingress;
          done(std::move(out));
        });
      },
      [this](std::string network, std::string endpoint, Done<common::Endpoint> done) {
        strand_.post([this, network = std::move(network), endpoint = std::move(endpoint),
                      done = std::move(done)] { done(find_endpoint(network, endpoint)); });
      },
      [this](std::string id, std::string name, std::function<void(Status)> done) {
        strand_.post([this, id = std::move(id), name = std::move(name), done = std::move(done)] {
          if (!parts_.require_running() || parts_.local == nullptr) return done(stopping_error());
          parts_.local->rename_endpoint(EndpointId(id), name, done);
        });
      },
      [this](worker::ProjectMember member) {
        strand_.post([this, member = std::move(member)] {
          if (parts_.local == nullptr) return;
          worker::Sandboxes& sandboxes = parts_.local->sandboxes();
          sandboxes.names().reserve(member.project, member.container, member.names);
          for (const std::string& id : member.endpoints) {
            sandboxes.set_project(EndpointId(id), member.project);
          }
        });
      },
      [this](std::set<Ip> fixed) {
        strand_.post([this, fixed = std::move(fixed)] {
          if (parts_.local != nullptr) parts_.local->set_fixed_addresses(fixed);
        });
      },
      std::bind_front(&Attachments::set_share, this)};
  add_lease_calls(networks);
  return networks;
}

void Attachments::add_lease_calls(worker::ContainerNetworks& networks) {
  networks.lease = std::bind_front(&Attachments::attach, this);
  const auto with_leases = [this](std::function<void(worker::LeaseKeeper*)> work) {
    strand_.post([this, work = std::move(work)] {
      const bool runs = parts_.require_running() && parts_.local != nullptr;
      work(runs ? &parts_.local->sandboxes().leases() : nullptr);
    });
  };
  networks.with_leases = with_leases;
  networks.report_lease = [this, with_leases](const manager::Endpoint& endpoint, bool hold,
                                              const Done<worker::LeaseReport>& done) {
    with_leases([=, this](worker::LeaseKeeper* keeper) {
      const bool overlay = worker::LeaseKeeper::scope_of(endpoint) == worker::Scope::kOverlay;
      if (keeper == nullptr || (overlay && parts_.in_cluster && parts_.worker == nullptr)) {
        return done(unavailable("the network's driver does not run"));
      }
      done(keeper->report(endpoint, hold));
    });
  };
  networks.check_settings = [this](const std::string& network, const common::EndpointSpec& spec,
                                   const std::function<void(Status)>& done) {
    strand_.post([=, this] { done(check_settings(network, spec)); });
  };
}

// The name is checked with the container. The ports and "host-gateway" may go to a network that is
// connected later, and a missing network may be created later.
Status Attachments::check_settings(const std::string& network, common::EndpointSpec spec) const {
  const Result<manager::Network> found = find_network(network);
  if (!found) return ok_status();
  SHOAL_TRY(check_unambiguous_network(parts_, network));
  spec.set_name("container");
  spec.clear_ports();
  manager::EndpointSpec settings = SHOAL_TRY(manager::wire::from_wire(spec));
  SHOAL_TRY(worker::check_link_local(settings.link_local));
  SHOAL_TRY(worker::check_names(settings.names, true));
  std::string ifname;
  SHOAL_TRY(worker::take_ifname(settings.driver_options, ifname));
  if (parts_.local != nullptr && is_local(network)) {
    SHOAL_TRY(parts_.local->book().check_settings(found->id, settings));
  }
  if ((found->spec.driver == "overlay" || found->spec.swarm_scope) && !found->spec.attachable) {
    return manager::not_attachable_error(found->spec);
  }
  if (found->spec.driver != "overlay") return ok_status();
  SHOAL_TRY(manager::check_endpoint_spec(settings));
  SHOAL_TRY(manager::check_has_family(settings.driver_options, found->spec));
  if (settings.addresses.empty()) return ok_status();
  SHOAL_TRY(manager::AddressSpace(*found).choose(settings.addresses, WallTime()));
  return ok_status();
}

void Attachments::set_share(const std::string& id, const worker::EndpointShare& share,
                            const Done<common::Endpoint>& done) {
  strand_.post([this, id, share, done] {
    if (!parts_.require_running() || parts_.local == nullptr) return done(stopping_error());
    parts_.local->set_share(EndpointId(id), share, [this, done](const auto& endpoint) {
      if (!endpoint) return done(endpoint.error());
      parts_.after_name_files([done, endpoint] { done(manager::wire::to_wire(*endpoint)); });
    });
  });
}

Result<common::Endpoint> Attachments::find_endpoint(const std::string& network,
                                                    const std::string& endpoint) const {
  const manager::Network found = SHOAL_TRY(find_network(network));
  const bool local = parts_.local != nullptr && is_local(network);
  const worker::EndpointTable& table =
      local ? parts_.local->sandboxes().table() : parts_.worker->sandboxes().table();
  worker::EndpointTable::List meant = table.named(endpoint);
  if (const auto* const by_id = table.find(EndpointId(endpoint))) meant.push_back(by_id);
  for (const worker::SandboxEndpoint* each : meant) {
    const manager::Endpoint& own = each->record.endpoint;
    if (each->attached() && own.network_id == found.id) return manager::wire::to_wire(own);
  }
  return not_found("this host has no endpoint " + quote_input(endpoint) + " on network " +
                   found.spec.name);
}

Status Attachments::require_cluster() const {
  if (parts_.worker == nullptr) {
    return no_cluster();
  }
  return parts_.locked ? Status(manager::locked_error()) : ok_status();
}

// A container that has been on a local network stays there when an overlay gets the same name.
void Attachments::attach(control::AttachRequest request, std::optional<worker::LeaseClaim> claim,
                         rpc::Deadline deadline, Done<worker::Attached> done) {
  strand_.post([this, request = std::move(request), claim = std::move(claim), deadline,
                done = std::move(done)] {
    if (const Status running = parts_.require_running(); !running) return done(running.error());
    if (!request.for_task() && !(claim && (claim->last || claim->automatic))) {
      const Status clear = check_unambiguous_network(parts_, request.network());
      if (!clear) return done(clear.error());
    }
    const bool may_be_local = parts_.local != nullptr && request.endpoint_id().empty();
    std::optional<manager::Network> swarm_scoped;
    if (may_be_local) swarm_scoped = parts_.local->swarm_networks().find(request.network());
    const bool local = may_be_local && (swarm_scoped || is_local(request.network()));
    // A held lease needs no manager, so it works while this node's manager is locked.
    const bool resumes = claim && claim->last && parts_.worker != nullptr &&
                         parts_.local != nullptr &&
                         parts_.local->sandboxes().leases().holds(claim->last->endpoint.id);
    if (const Status possible = local || resumes ? ok_status() : require_cluster(); !possible) {
      return done(possible.error());
    }
    Result<worker::AttachRequest> out = from_wire(request);
    if (!out) return done(out.error());
    out->claim = claim;
    if (local) {
      out->spec.driver_options.erase(manager::kComposeServiceOption);
      out->spec.driver_options.erase(manager::kSingleHostOption);
    }
    if (const Status found = resolve_endpoint(*out); !found) return done(found.error());
    if (const Status possible = worker::check_link_local(out->spec.link_local); !possible) {
      return done(possible.error());
    }
    const Status names = worker::check_names(out->spec.names, host_known(request.network()));
    if (!names) {
      return done(names.error());
    }
    if (const Status enforced = check_policy(*out, swarm_scoped); !enforced) {
      return done(enforced.error());
    }
    out->deadline = attach_deadline(clock_, deadline);
    const auto answer = [this, done](const Result<worker::Attached>& attached) {
      if (!attached || parts_.local == nullptr) return done(attached);
      // Who starts a workload next wants its names.
      parts_.after_name_files([done, attached] { done(attached); });
    };
    if (swarm_scoped) {
      return parts_.local->swarm_networks().attach<worker::Attached>(
          *swarm_scoped, request.for_task(), std::move(*out),
          std::bind_front(&worker::LocalNetworks::attach, parts_.local), answer);
    }
    if (local) return parts_.local->attach(std::move(*out), answer);
    // A new network reaches this node a moment after it was created. If it has swarm scope, the
    // leader refuses to allocate, and a later attempt finds it here.
    parts_.worker->sandboxes().attach(
        worker::Scope::kOverlay, std::move(*out),
        [this, request, claim, deadline, done, answer](const Result<worker::Attached>& attached) {
          const bool early = !attached && attached.error().code == ErrorClass::kConflict &&
                             attached.error().reason == ErrorReason::kNetworkNotOnHost &&
                             patience_until(deadline) > Duration::zero();
          if (early) return attach(request, claim, deadline, done);
          answer(attached);
        });
  });
}

Status Attachments::resolve_endpoint(worker::AttachRequest& request) const {
  std::string_view reference = request.space.path;
  const auto* prefix =
      std::find_if(std::begin(kEndpointReferences), std::end(kEndpointReferences),
                   [&](std::string_view each) { return reference.starts_with(each); });
  if (prefix == std::end(kEndpointReferences)) return ok_status();
  reference.remove_prefix(prefix->size());
  std::vector<worker::Attachment> all;
  if (parts_.local != nullptr) all = parts_.local->attachments();
  if (parts_.worker != nullptr) {
    const auto overlays = parts_.worker->sandboxes().table().attached(worker::Scope::kOverlay);
    all.insert(all.end(), overlays.begin(), overlays.end());
  }
  const std::string what = "\"" + std::string(reference.substr(0, kToldText)) + "\"";
  const auto found = reference.empty() ? std::vector<worker::Attachment>() : named(all, reference);
  if (found.empty()) {
    return not_found("this host has no endpoint " + what + ": see `shoal endpoint ls`");
  }
  const worker::Attachment& first = found.front();
  for (const worker::Attachment& each : found) {
    if (worker::space_key(each.space) == worker::space_key(first.space)) continue;
    return invalid_argument("endpoints matching " + what +
                            " are in different network namespaces: use an endpoint ID");
  }
  if (first.space.is_host()) {
    return conflict("endpoint " + what + " is not in a container's network namespace");
  }
  // Another network must not open a workload that has a policy.
  if (parts_.worker != nullptr) {
    SHOAL_TRY(check_not_task_with_policy(parts_.worker->catalogue(), first.endpoint));
  }
  if (request.spec.policy.empty()) request.spec.policy = first.endpoint.spec.policy;
  request.space = first.space;
  if (request.spec.name.empty()) request.spec.name = first.endpoint.spec.name;
  return ok_status();
}

Status Attachments::check_policy(const worker::AttachRequest& request,
                                 const std::optional<manager::Network>& swarm_scoped) const {
  const manager::PolicyText& text = request.spec.policy;
  if (text.empty()) return ok_status();
  SHOAL_TRY(policy::parse_policy(text));
  const Result<manager::Network> network = find_network(request.network);
  // The attach reports an unknown network, and the leader checks an overlay again.
  if (!network && !swarm_scoped) return ok_status();
  const manager::NetworkSpec& spec = network ? network->spec : swarm_scoped->spec;
  return policy::refuse(policy::network_problem(text, spec));
}

bool Attachments::is_local(const std::string& network) const {
  return parts_.local->is_local_network(network);
}

Result<manager::Network> Attachments::find_network(const std::string& network) const {
  SHOAL_TRY(parts_.require_running());
  if (parts_.local != nullptr && (parts_.worker == nullptr || is_local(network))) {
    return *SHOAL_TRY(parts_.local->book().find_network(network));
  }
  SHOAL_TRY(require_cluster());
  return parts_.worker->catalogue().find_network(network);
}

bool Attachments::host_known(const std::string& network) const {
  if (parts_.local == nullptr) return false;
  if (parts_.host_gateway_known()) return true;
  const auto found = find_network(network);
  // What is wrong with the network's name is the attach's to say.
  return !found.ok() || parts_.local->knows_host(found->spec);
}

void Attachments::detach(control::DetachRequest request, Done<control::DetachResponse> done) {
  const auto detach_here = [this, request, done = std::move(done)](const Result<bool>& elsewhere) {
    if (const Status running = parts_.require_running(); !running) return done(running.error());
    if (!elsewhere) return done(elsewhere.error());
    if (*elsewhere) {
      return done(not_found("this host has no endpoint " + quote_input(request.endpoint()) +
                            ": see `shoal endpoint ls`"));
    }
    const auto answer = [done](const Status& detached) {
      if (!detached) return done(detached.error());
      done(control::DetachResponse());
    };
    const bool local =
        parts_.local != nullptr &&
        (request.network().empty()
             ? parts_.local->find_endpoint(request.network(), request.endpoint()).ok()
             : is_local(request.network()));
    if (local) return parts_.local->detach(request.network(), request.endpoint(), answer);
    if (const Status possible = require_cluster(); !possible) return done(possible.error());
    parts_.worker->sandboxes().detach(worker::Scope::kOverlay, request.network(),
                                      request.endpoint(), request.force(), answer);
  };
  strand_.post([this, request = std::move(request), detach_here] {
    find_endpoint_name(strand_, parts_, request.network(), request.endpoint(), detach_here);
  });
}

}  // namespace shoal::api
