#include "api/backend/cluster_router.h"

#include <algorithm>
#include <map>

#include "api/backend/default_driver.h"
#include "api/backend/local_router.h"
#include "api/backend/name_precedence.h"
#include "manager/control/network_updates.h"
#include "manager/security/data_key.h"
#include "model/wire/common_wire.h"
#include "proto/control.pb.h"
#include "worker/assembly/worker.h"
#include "worker/overlay/lan/floating_notes.h"

namespace shoal::api {
namespace {

std::vector<std::string> floating_notes(const worker::Worker& worker,
                                        const manager::Network& network) {
  return worker::describe_floating_addresses(network, worker.lan().holders(network.id),
                                             worker.catalogue(),
                                             worker.peers().liveness().missing());
}

using manager::ClusterCall;
using manager::ClusterMethod;
using manager::request_of;
using manager::response_of;
using manager::wire::to_wire;

Error not_here(const worker::Worker& worker) {
  std::string managers;
  if (worker.cluster()) {
    for (const manager::Node& node : worker.cluster()->managers) {
      if (!node.addresses.control) continue;
      if (!managers.empty()) managers += ", ";
      managers += node.addresses.control->ip.str();
    }
  }
  return conflict("this node is a worker: run this on a manager" +
                  (managers.empty() ? std::string() : " (" + managers + ")"));
}

Status list_endpoints(const worker::Worker& worker, const ClusterCall& call) {
  const auto& request = request_of<control::ListEndpointsRequest>(call);
  NetworkId only;
  if (!request.network().empty()) {
    only = SHOAL_TRY(worker.catalogue().find_network(request.network())).id;
  }
  for (const manager::Endpoint& endpoint :
       worker.sandboxes().table().attached_endpoints(worker::Scope::kOverlay)) {
    if (!only.empty() && endpoint.network_id != only) continue;
    *response_of<control::ListEndpointsResponse>(call).add_endpoints() = to_wire(endpoint);
  }
  return ok_status();
}

Status inspect_network(const worker::Worker& worker, const ClusterCall& call) {
  const auto& request = request_of<control::InspectNetworkRequest>(call);
  const manager::Network network = SHOAL_TRY(worker.catalogue().find_network(request.network()));
  if (network.is_removed()) return not_found("no such network: " + network.id.str());
  auto& response = response_of<control::InspectNetworkResponse>(call);
  *response.mutable_network() = to_wire(network);
  for (const manager::Endpoint& endpoint :
       worker.sandboxes().table().attached_endpoints(worker::Scope::kOverlay)) {
    if (endpoint.network_id == network.id) *response.add_endpoints() = to_wire(endpoint);
  }
  std::vector<const manager::Node*> nodes;
  for (const auto& [id, node] : worker.catalogue().nodes()) nodes.push_back(&node);
  for (const auto& note : manager::control::explain_overlay(network, nodes)) {
    response.add_notes(note);
  }
  for (const std::string& note : floating_notes(worker, network)) response.add_notes(note);
  return ok_status();
}

// Returns a sentence, or "" if gossip knows no other node's endpoint with this name or alias.
std::string place_in_gossip(const worker::Worker& worker, const std::string& name) {
  const worker::Peers& peers = worker.peers().endpoints();
  for (const auto& [network, unused] : worker.catalogue().networks()) {
    for (const worker::EndpointRecord* record : peers.view(network)) {
      if (record->name != name && std::ranges::count(record->aliases, name) == 0) continue;
      for (const worker::RemoteEndpoint& remote : peers.remotes()) {
        if (remote.network != network || remote.mac != record->mac) continue;
        const auto node = worker.catalogue().nodes().find(remote.node);
        if (node == worker.catalogue().nodes().end()) continue;
        return name + (record->name == name ? " is" : " is an alias of " + record->name) +
               " on node " + node->second.description.hostname;
      }
    }
  }
  return "";
}

Status inspect_endpoint(const worker::Worker& worker, ClusterCall& call) {
  const auto& request = request_of<control::InspectEndpointRequest>(call);
  NetworkId only;
  if (!request.network().empty()) {
    only = SHOAL_TRY(worker.catalogue().find_network(request.network())).id;
  }
  for (const manager::Endpoint& endpoint :
       worker.sandboxes().table().attached_endpoints(worker::Scope::kOverlay)) {
    if (!only.empty() && endpoint.network_id != only) continue;
    if (endpoint.id.str() != request.endpoint() && endpoint.spec.name != request.endpoint()) {
      continue;
    }
    auto& response = response_of<control::InspectEndpointResponse>(call);
    *response.mutable_endpoint() = to_wire(endpoint);
    const auto& networks = worker.catalogue().networks();
    const auto network = networks.find(endpoint.network_id);
    if (network != networks.end()) *response.mutable_network() = to_wire(*network->second);
    return ok_status();
  }
  call.notice = place_in_gossip(worker, request.endpoint());
  return not_here(worker);
}

// The managers do not know which ports a host published, or which aliases another runtime gave an
// endpoint later. Their answer gets those of this host.
void add_own_details(const worker::Worker& worker, ClusterCall& call) {
  const bool list = call.method == ClusterMethod::kListEndpoints;
  const bool network = call.method == ClusterMethod::kInspectNetwork;
  if (!list && !network && call.method != ClusterMethod::kInspectEndpoint) return;
  // The call ends on any thread: what is added is copied here.
  std::map<std::string, worker::Attachment> records;
  for (const auto& [id, each] : worker.sandboxes().table().all(worker::Scope::kOverlay)) {
    const worker::Attachment& record = each.record;
    if (!each.attached() || (record.endpoint.ports.empty() && record.owner.empty())) continue;
    records.emplace(id.str(), record);
  }
  call.done = [&call, list, network, records = std::move(records),
               done = std::move(call.done)](const Status& status) {
    const auto add = [&records](common::Endpoint& endpoint) {
      const auto own = records.find(endpoint.id());
      if (own == records.end()) return;
      for (const std::string& port : own->second.endpoint.ports) endpoint.add_ports(port);
      if (own->second.owner.empty()) return;
      const std::vector<std::string>& aliases = own->second.endpoint.spec.aliases;
      endpoint.mutable_spec()->mutable_aliases()->Assign(aliases.begin(), aliases.end());
    };
    if (status.ok() && list) {
      auto& response = response_of<control::ListEndpointsResponse>(call);
      for (common::Endpoint& endpoint : *response.mutable_endpoints()) add(endpoint);
    } else if (status.ok() && network) {
      auto& response = response_of<control::InspectNetworkResponse>(call);
      for (common::Endpoint& endpoint : *response.mutable_endpoints()) add(endpoint);
    } else if (status.ok()) {
      add(*response_of<control::InspectEndpointResponse>(call).mutable_endpoint());
    }
    done(status);
  };
}

// Only gossip knows the holders of floating addresses, so this node adds them to a manager's
// answer.
void add_floating_notes(const worker::Worker& worker, ClusterCall& call) {
  if (call.method != ClusterMethod::kInspectNetwork) return;
  const auto network =
      worker.catalogue().find_network(request_of<control::InspectNetworkRequest>(call).network());
  if (!network) return;
  call.done = [&call, id = network->id.str(), notes = floating_notes(worker, *network),
               done = std::move(call.done)](const Status& status) {
    auto& response = response_of<control::InspectNetworkResponse>(call);
    if (status.ok() && response.network().id() == id) {
      for (const std::string& note : notes) response.add_notes(note);
    }
    done(status);
  };
}

// A worker's answer: networks and its own endpoints; the rest is refused naming the managers.
Status answer_as_worker(const worker::Worker& worker, ClusterCall& call) {
  switch (call.method) {
    case ClusterMethod::kListNetworks:
      for (const auto& [id, network] : worker.catalogue().networks()) {
        if (network->is_removed()) continue;
        *response_of<control::ListNetworksResponse>(call).add_networks() = to_wire(*network);
      }
      return ok_status();
    case ClusterMethod::kInspectNetwork:
      return inspect_network(worker, call);
    case ClusterMethod::kListEndpoints:
      return list_endpoints(worker, call);
    case ClusterMethod::kInspectEndpoint:
      return inspect_endpoint(worker, call);
    case ClusterMethod::kInspectNode:
      if (worker.cluster() && request_of<control::InspectNodeRequest>(call).node() == "self") {
        *response_of<control::InspectNodeResponse>(call).mutable_node() =
            to_wire(worker.cluster()->node);
        return ok_status();
      }
      return not_here(worker);
    default:
      return not_here(worker);
  }
}

// A manager counts as one also while its manager part is locked, starts or restarts.
ClusterRole role_of(const Parts& parts) {
  if (parts.manager != nullptr || parts.locked) return ClusterRole::kManager;
  if (parts.worker == nullptr) return ClusterRole::kNone;
  const auto& cluster = parts.worker->cluster();
  return cluster && cluster->node.spec.role == manager::Role::kManager ? ClusterRole::kManager
                                                                       : ClusterRole::kWorker;
}

// Routes a copy of the request that names the default driver.
void create_with_default_driver(rpc::Handler& router, ClusterRole role,
                                const std::shared_ptr<ClusterCall>& call) {
  control::CreateNetworkRequest request = request_of<control::CreateNetworkRequest>(*call);
  call->notice = choose_default_driver(role, request);
  // A bridge ignores this option, and the user did not ask for a bridge.
  if (const common::NetworkSpec& spec = request.spec();
      spec.driver() == "bridge" && !spec.config_only() && spec.options().contains("encrypted")) {
    return call->done(invalid_argument(
        "option \"encrypted\" needs an overlay network: create it on a manager of a cluster"));
  }
  router.call(rpc::kCreateNetwork, std::move(request), call->deadline,
              [call](Result<control::CreateNetworkResponse> created, const std::string& notice) {
                if (!created) {
                  call->notice = notice;
                  return call->done(created.error());
                }
                if (!notice.empty()) call->notice += (call->notice.empty() ? "" : "; ") + notice;
                response_of<control::CreateNetworkResponse>(*call) = std::move(*created);
                call->done(ok_status());
              });
}

void route_call(Strand& strand, const Parts& parts, const std::shared_ptr<ClusterCall>& call,
                bool named_in_cluster) {
  if (const Status running = parts.require_running(); !running) return call->done(running);
  if (parts.local != nullptr) {
    if (!named_in_cluster && answer_locally(*parts.local, call)) return;
    add_local(*parts.local, *call);
  }
  if (parts.manager != nullptr) {
    if (parts.worker != nullptr) {
      add_own_details(*parts.worker, *call);
      add_floating_notes(*parts.worker, *call);
    }
    if (const Status usable = check_service_networks(parts, *call); !usable) {
      return call->done(usable);
    }
    answer_when_name_resolves(strand, parts, call);
    parts.manager->handle(call);
  } else if (parts.locked) {
    call->done(manager::locked_error());
  } else if (parts.worker != nullptr) {
    call->done(answer_as_worker(*parts.worker, *call));
  } else if (parts.local != nullptr && is_list(*call)) {
    call->done(ok_status());
  } else {
    call->done(no_cluster());
  }
}

}  // namespace

void ClusterRouter::handle(std::shared_ptr<ClusterCall> call) {
  strand_.post([this, call = std::move(call)] {
    if (const Status running = parts_.require_running(); !running) return call->done(running);
    if (call->method == ClusterMethod::kCreateNetwork &&
        request_of<control::CreateNetworkRequest>(*call).spec().driver().empty()) {
      return create_with_default_driver(*this, role_of(parts_), call);
    }
    find_name_of_call(strand_, parts_, *call, [this, call](const Result<bool>& named) {
      if (!named) return call->done(named.error());
      route_call(strand_, parts_, call, *named);
    });
  });
}

void ClusterRouter::stored_credentials(
    const manager::ServiceId& service, const std::string& image,
    std::function<void(std::optional<manager::RegistryCredentials>)> done) {
  strand_.post([this, service, image, done = std::move(done)] {
    done(parts_.manager == nullptr ? std::nullopt : parts_.registry_credentials(service, image));
  });
}

void ClusterRouter::open(std::shared_ptr<rpc::Stream> stream) {
  strand_.post([this, stream = std::move(stream)] {
    if (const Status running = parts_.require_running(); !running) return stream->finish(running);
    if (parts_.manager != nullptr) return parts_.manager->open(stream);
    if (parts_.locked) return stream->finish(manager::locked_error());
    stream->finish(parts_.worker != nullptr ? not_here(*parts_.worker) : no_cluster());
  });
}

}  // namespace shoal::api
