#include "api/backend/local_router.h"

#include <algorithm>

#include "base/runtime/events.h"
#include "base/types/format.h"
#include "model/network_protections.h"
#include "model/wire/common_wire.h"
#include "proto/control.pb.h"
#include "worker/host/drivers/network_options.h"

namespace shoal::api {
namespace {

using manager::ClusterCall;
using manager::ClusterMethod;
using manager::request_of;
using manager::response_of;
using manager::wire::to_wire;
using worker::LocalNetworks;

// Those of one host: all of Docker's but the overlay; and plugins'.
constexpr std::string_view kLocalDrivers[] = {"bridge",  "host", "ipvlan",
                                              "macvlan", "none", "null"};

events::Attributes network_attributes(const manager::NetworkSpec& spec) {
  return {{"name", spec.name}, {"type", spec.driver}};
}

void add_warnings(const manager::NetworkSpec& spec, const ClusterCall& call) {
  for (const std::string& warning : worker::creation_warnings(spec)) {
    response_of<control::CreateNetworkResponse>(call).add_warnings(warning);
  }
}

// The managers store a swarm-scoped network, but have no drivers to check it with. Returns true if
// the call is refused.
bool check_for_managers(const manager::NetworkSpec& spec, ClusterCall& call) {
  if (const Status valid = worker::check_swarm_network(spec); !valid) {
    call.done(valid);
    return true;
  }
  call.done = [&call, spec, done = std::move(call.done)](const Status& status) {
    if (status.ok()) add_warnings(spec, call);
    done(status);
  };
  return false;
}

bool create(LocalNetworks& local, const std::shared_ptr<ClusterCall>& call) {
  const auto& wire = request_of<control::CreateNetworkRequest>(*call).spec();
  const auto* end = std::end(kLocalDrivers);
  if (std::find(std::begin(kLocalDrivers), end, wire.driver()) == end &&
      !worker::is_plugin(wire.driver())) {
    return false;
  }
  Result<manager::NetworkSpec> spec = manager::wire::from_wire(wire);
  if (!spec) {
    call->done(spec.error());
    return true;
  }
  if (spec->swarm_scope) return check_for_managers(*spec, *call);
  const auto same = local.book().find_network(spec->name);
  const bool exists = same && (*same)->spec.name == spec->name;
  if (const Status valid = manager::check_protections(*spec); !valid && !exists) {
    call->done(valid);
    return true;
  }
  local.create(std::move(*spec), [call](const Result<manager::Network>& made) {
    if (!made) return call->done(made.error());
    events::emit("network", "create", made->id.str(), network_attributes(made->spec));
    *response_of<control::CreateNetworkResponse>(*call).mutable_network() = to_wire(*made);
    add_warnings(made->spec, *call);
    call->done(ok_status());
  });
  return true;
}

bool remove(LocalNetworks& local, const std::shared_ptr<ClusterCall>& call) {
  const std::string& network = request_of<control::RemoveNetworkRequest>(*call).network();
  if (!local.is_local_network(network)) return false;
  const auto found = local.book().find_network(network);
  if (found && (*found)->spec.swarm_scope) {
    // The managers remove the network, and this node's instance goes with its last task.
    const Status unused = worker::check_only_tasks(local.book(), **found);
    if (!unused) call->done(unused);
    return !unused;
  }
  const auto attributes = found ? network_attributes((*found)->spec) : events::Attributes();
  local.remove(network, [call, attributes](const Result<NetworkId>& removed) {
    if (!removed) return call->done(removed.error());
    events::emit("network", "destroy", removed->str(), attributes);
    response_of<control::RemoveNetworkResponse>(*call).set_id(removed->str());
    call->done(ok_status());
  });
  return true;
}

Status refuse_local_update(const LocalNetworks& local, const std::string& name) {
  const manager::Network& network = *SHOAL_TRY(local.book().find_network(name));
  return invalid_argument(
      format("network \"{}\" has the driver {}: only overlay networks can be updated",
             network.spec.name, network.spec.driver));
}

Status inspect_network(const LocalNetworks& local, const ClusterCall& call) {
  const auto& request = request_of<control::InspectNetworkRequest>(call);
  const manager::Network& network = *SHOAL_TRY(local.book().find_network(request.network()));
  auto& response = response_of<control::InspectNetworkResponse>(call);
  *response.mutable_network() = to_wire(network);
  // With the gwbridge's, which only it shows.
  const bool gwbridge = network.spec.name == worker::kGwbridgeName;
  for (const manager::Endpoint& endpoint : gwbridge ? local.legs() : local.endpoints(network.id)) {
    *response.add_endpoints() = to_wire(endpoint);
  }
  for (const manager::SubnetUsage& usage : local.book().usage(network.id, local.now())) {
    *response.add_usage() = to_wire(usage);
  }
  for (const std::string& note : local.explain(network)) {
    response.add_notes(note);
  }
  return ok_status();
}

Status list_endpoints(const LocalNetworks& local, const ClusterCall& call) {
  const auto& request = request_of<control::ListEndpointsRequest>(call);
  const manager::Network& network = *SHOAL_TRY(local.book().find_network(request.network()));
  for (const manager::Endpoint& endpoint : local.endpoints(network.id)) {
    *response_of<control::ListEndpointsResponse>(call).add_endpoints() = to_wire(endpoint);
  }
  return ok_status();
}

bool inspect_endpoint(const LocalNetworks& local, const ClusterCall& call) {
  const auto& request = request_of<control::InspectEndpointRequest>(call);
  const auto endpoint = local.find_endpoint(request.network(), request.endpoint());
  if (!endpoint) {
    const bool ours = !request.network().empty() && local.is_local_network(request.network());
    if (ours) call.done(endpoint.error());
    return ours;
  }
  auto& response = response_of<control::InspectEndpointResponse>(call);
  *response.mutable_endpoint() = to_wire(*endpoint);
  *response.mutable_network() = to_wire(*local.book().network(endpoint->network_id));
  call.done(ok_status());
  return true;
}

// A swarm-scoped network is listed once, as the managers store it.
void add_networks(const control::ListNetworksResponse& own, control::ListNetworksResponse& all) {
  for (const common::Network& network : own.networks()) {
    const auto is_same = [&](const common::Network& other) { return other.id() == network.id(); };
    if (network.spec().swarm_scope() && std::ranges::any_of(all.networks(), is_same)) continue;
    *all.add_networks() = network;
  }
}

}  // namespace

bool answer_locally(LocalNetworks& local, const std::shared_ptr<ClusterCall>& call) {
  switch (call->method) {
    case ClusterMethod::kCreateNetwork:
      return create(local, call);
    case ClusterMethod::kRemoveNetwork:
      return remove(local, call);
    case ClusterMethod::kUpdateNetwork: {
      const std::string& name = request_of<control::UpdateNetworkRequest>(*call).network();
      if (!local.is_local_network(name)) return false;
      call->done(refuse_local_update(local, name));
      return true;
    }
    case ClusterMethod::kInspectNetwork:
      if (!local.is_local_network(request_of<control::InspectNetworkRequest>(*call).network())) {
        return false;
      }
      call->done(inspect_network(local, *call));
      return true;
    case ClusterMethod::kListEndpoints:
      if (!local.is_local_network(request_of<control::ListEndpointsRequest>(*call).network())) {
        return false;
      }
      call->done(list_endpoints(local, *call));
      return true;
    case ClusterMethod::kInspectEndpoint:
      return inspect_endpoint(local, *call);
    default:
      return false;
  }
}

bool is_list(const ClusterCall& call) {
  return call.method == ClusterMethod::kListNetworks ||
         (call.method == ClusterMethod::kListEndpoints &&
          request_of<control::ListEndpointsRequest>(call).network().empty());
}

void add_local(const LocalNetworks& local, ClusterCall& call) {
  if (!is_list(call)) return;
  // The call ends on any thread: what is added is copied here.
  control::ListNetworksResponse networks;
  control::ListEndpointsResponse endpoints;
  if (call.method == ClusterMethod::kListNetworks) {
    for (const manager::Network* network : local.book().networks()) {
      *networks.add_networks() = to_wire(*network);
    }
  } else {
    for (const manager::Endpoint& endpoint : local.endpoints({})) {
      *endpoints.add_endpoints() = to_wire(endpoint);
    }
  }
  call.done = [&call, networks = std::move(networks), endpoints = std::move(endpoints),
               done = std::move(call.done)](const Status& status) {
    if (status.ok() && call.method == ClusterMethod::kListNetworks) {
      add_networks(networks, response_of<control::ListNetworksResponse>(call));
    } else if (status.ok()) {
      call.response->MergeFrom(endpoints);
    }
    done(status);
  };
}

}  // namespace shoal::api
