#include "node/cluster_router.h"

#include <map>

#include "manager/api/log_stream.h"
#include "manager/control/encryption.h"
#include "manager/security/data_key.h"
#include "model/wire/common_wire.h"
#include "node/local_router.h"
#include "proto/control.pb.h"

namespace shoal::node {
namespace {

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

Error no_cluster() {
  return conflict("this node is not part of a cluster: use `shoal init` or `shoal join` first");
}

Status list_endpoints(const worker::Worker& worker, const ClusterCall& call) {
  const auto& request = request_of<control::ListEndpointsRequest>(call);
  NetworkId only;
  if (!request.network().empty()) {
    only = SHOAL_TRY(worker.catalogue().find_network(request.network())).id;
  }
  for (const manager::Endpoint& endpoint : worker.endpoints()) {
    if (!only.empty() && endpoint.network_id != only) continue;
    *response_of<control::ListEndpointsResponse>(call).add_endpoints() = to_wire(endpoint);
  }
  return ok_status();
}

Status inspect_network(const worker::Worker& worker, const ClusterCall& call) {
  const auto& request = request_of<control::InspectNetworkRequest>(call);
  const manager::Network network = SHOAL_TRY(worker.catalogue().find_network(request.network()));
  auto& response = response_of<control::InspectNetworkResponse>(call);
  *response.mutable_network() = to_wire(network);
  for (const manager::Endpoint& endpoint : worker.endpoints()) {
    if (endpoint.network_id == network.id) *response.add_endpoints() = to_wire(endpoint);
  }
  std::vector<const manager::Node*> nodes;
  for (const auto& [id, node] : worker.catalogue().nodes()) nodes.push_back(&node);
  for (const auto& note : manager::control::explain_encryption(network.spec, nodes)) {
    response.add_notes(note);
  }
  return ok_status();
}

Status inspect_endpoint(const worker::Worker& worker, const ClusterCall& call) {
  const auto& request = request_of<control::InspectEndpointRequest>(call);
  NetworkId only;
  if (!request.network().empty()) {
    only = SHOAL_TRY(worker.catalogue().find_network(request.network())).id;
  }
  for (const manager::Endpoint& endpoint : worker.endpoints()) {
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
  return not_here(worker);
}

// The managers do not know which ports a host published: their answer gets those of this one.
void add_own_ports(const worker::Worker& worker, ClusterCall& call) {
  const bool list = call.method == ClusterMethod::kListEndpoints;
  if (!list && call.method != ClusterMethod::kInspectEndpoint) return;
  // The call ends on any thread: what is added is copied here.
  std::map<std::string, std::vector<std::string>> ports;
  for (const manager::Endpoint& endpoint : worker.endpoints()) {
    if (!endpoint.ports.empty()) ports.emplace(endpoint.id.str(), endpoint.ports);
  }
  call.done = [&call, list, ports = std::move(ports),
               done = std::move(call.done)](const Status& status) {
    const auto add = [&ports](common::Endpoint& endpoint) {
      const auto own = ports.find(endpoint.id());
      if (own == ports.end()) return;
      for (const std::string& port : own->second) endpoint.add_ports(port);
    };
    if (status.ok() && list) {
      auto& response = response_of<control::ListEndpointsResponse>(call);
      for (common::Endpoint& endpoint : *response.mutable_endpoints()) add(endpoint);
    } else if (status.ok()) {
      add(*response_of<control::InspectEndpointResponse>(call).mutable_endpoint());
    }
    done(status);
  };
}

}  // namespace

Status answer_as_worker(const worker::Worker& worker, const ClusterCall& call) {
  switch (call.method) {
    case ClusterMethod::kListNetworks:
      for (const auto& [id, network] : worker.catalogue().networks()) {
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
    case ClusterMethod::kGetJoinToken:
    case ClusterMethod::kGetUnlockKey:
    case ClusterMethod::kUpdateCluster:
    case ClusterMethod::kListNodes:
    case ClusterMethod::kUpdateNode:
    case ClusterMethod::kRemoveNode:
    case ClusterMethod::kCreateNetwork:
    case ClusterMethod::kRemoveNetwork:
    case ClusterMethod::kGetRaftStatus:
    case ClusterMethod::kCreateService:
    case ClusterMethod::kUpdateService:
    case ClusterMethod::kRemoveService:
    case ClusterMethod::kListServices:
    case ClusterMethod::kInspectService:
    case ClusterMethod::kListTasks:
    case ClusterMethod::kCreateFile:
    case ClusterMethod::kListFiles:
    case ClusterMethod::kInspectFile:
    case ClusterMethod::kRemoveFile:
      return not_here(worker);
  }
  return not_here(worker);
}

void ClusterRouter::handle(std::shared_ptr<ClusterCall> call) {
  strand_.post([this, call = std::move(call)] {
    if (closed_) return call->done(*closed_);
    if (local_ != nullptr) {
      const bool in_cluster = manager_ != nullptr || worker_ != nullptr || locked_;
      if (answer_locally(*local_, in_cluster, call)) return;
      add_local(*local_, *call);
    }
    if (manager_ != nullptr) {
      if (worker_ != nullptr) add_own_ports(*worker_, *call);
      manager_->local_cluster().handle(call);
    } else if (locked_) {
      call->done(manager::locked_error());
    } else if (worker_ != nullptr) {
      call->done(answer_as_worker(*worker_, *call));
    } else if (local_ != nullptr && is_list(*call)) {
      call->done(ok_status());
    } else {
      call->done(no_cluster());
    }
  });
}

void ClusterRouter::read_logs(std::shared_ptr<manager::LogStream> stream) {
  strand_.post([this, stream = std::move(stream)] {
    if (closed_) return stream->finish(*closed_);
    if (manager_ != nullptr) return manager_->local_cluster().read_logs(stream);
    if (locked_) return stream->finish(manager::locked_error());
    stream->finish(worker_ != nullptr ? not_here(*worker_) : no_cluster());
  });
}

}  // namespace shoal::node
