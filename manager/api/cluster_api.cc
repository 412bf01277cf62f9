#include "manager/api/cluster_api.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include "base/types/error_reason.h"
#include "manager/api/ca_rotation.h"
#include "manager/api/project_calls.h"
#include "manager/api/raft_status.h"
#include "manager/api/rebalance_call.h"
#include "manager/control/network_updates.h"
#include "manager/control/queries.h"
#include "manager/control/service_slots.h"
#include "manager/security/token.h"
#include "model/spec/task_spec.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"
#include "model/wire/health_wire.h"

namespace shoal::manager {
namespace {

// Carries the call to the leader. Each try has a response of its own, so a late one changes
// nothing.
RemoteTry remote_of(const ClusterCall& call) {
  using google::protobuf::Message;
  // A try may begin only before the call ends, so its messages are still alive.
  return [name = rpc::info(call.method).name, request = call.request, response = call.response](
             const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext& context,
             const RemoteDone& done) {
    const std::shared_ptr<Message> answer(response->New());
    grpc::TemplatedGenericStub<Message, Message>(channel).UnaryCall(
        &context, name, {}, request, answer.get(),
        [channel, answer, response, done](const grpc::Status& status) {
          done(status,
               [answer, response] { answer->GetReflection()->Swap(answer.get(), response); });
        });
  };
}

bool is_read(ClusterMethod method) { return rpc::info(method).access == rpc::Access::kRead; }

// Only the leader has sessions. A diagnosis must not wait for an election, and a step of an exec
// must not happen twice, except for its stop.
bool is_single_try(const ClusterCall& call) {
  return call.method == ClusterMethod::kCallNode ||
         (call.method == ClusterMethod::kExecInTask &&
          !request_of<agent::TaskExecRequest>(call).has_stop());
}

bool is_split_command(const ClusterCall& call, const char* name) {
  if (call.method != ClusterMethod::kUpdateCluster || call.forwarded) return false;
  const auto& fields = request_of<shoal::control::UpdateClusterRequest>(call).fields();
  return fields.size() == 1 && fields[0] == name;
}

}  // namespace

void ClusterApi::handle(std::shared_ptr<ClusterCall> call) {
  strand_.post([this, alive = lifetime_.watch(), call = std::move(call)] {
    if (alive.ended()) return call->done(unavailable("this manager is stopping"));
    start(call);
  });
}

void ClusterApi::open(std::shared_ptr<LogStream> stream) {
  strand_.post([this, alive = lifetime_.watch(), stream = std::move(stream)] {
    if (alive.ended()) return stream->finish(unavailable("this manager is stopping"));
    logs_.start(stream);
  });
}

void ClusterApi::start(const CallPtr& call) {
  if (call->method == ClusterMethod::kGetRaftStatus) return raft_status(call);
  if (is_split_command(*call, "yield")) return call->done(yield_());
  if (is_split_command(*call, "forget")) return call->done(forget_());
  if (call->method == ClusterMethod::kInspectCluster && !call->forwarded &&
      request_of<shoal::control::InspectClusterRequest>(*call).local()) {
    return call->done(inspect_cluster(*call));
  }
  LeaderCalls::Call leader_call;
  leader_call.request_id = call->request_id;
  leader_call.deadline = rpc::bounded(call->deadline);
  leader_call.forwarded = call->forwarded;
  leader_call.retried_since = call->retried_since;
  leader_call.remote = remote_of(*call);
  leader_call.local = [this, call](const LeaderCalls::Call& now, StatusDone done) {
    call->running = true;
    execute(call, now, [call, done = std::move(done)](const Status& status) {
      call->running = false;
      done(status);
    });
  };
  leader_call.single_try = is_single_try(*call);
  leader_call.updates_node = call->method == ClusterMethod::kUpdateNode;
  if (is_read(call->method) && !leader_call.single_try) {
    // What this manager holds is better than nothing, when no manager can know better.
    leader_call.without_quorum = [this, call](const Error& lost) {
      call->notice =
          "this result comes from a single manager and may be out of date: " + lost.message;
      return answer_read(*call);
    };
  }
  leader_call.outlived = true;
  leader_call.done = [call](Status status) {
    if (call->running) call->detach();
    if (!status && status.error().reason == ErrorReason::kUnknownMethod) {
      // With that reason, the client would blame this node's daemon.
      status = unimplemented(
          "the leader runs an older shoald, which does not support this request: upgrade all "
          "managers first");
    }
    call->done(std::move(status));
  };
  calls_.start(std::move(leader_call));
}

void ClusterApi::execute(const CallPtr& call, const LeaderCalls::Call& now, StatusDone done) {
  if (const Status allowed = admit_forwarder(replica_.store(), call->caller); !allowed) {
    return done(allowed);
  }
  switch (call->method) {
    case ClusterMethod::kGetJoinToken:
      return get_join_token(call, now.request_id, std::move(done));
    case ClusterMethod::kGetUnlockKey:
      return get_unlock_key(call, now.request_id, std::move(done));
    case ClusterMethod::kUpdateCluster:
      return update_cluster(call, now.request_id, std::move(done));
    case ClusterMethod::kUpdateSettings:
      return update_settings(call, std::move(done));
    case ClusterMethod::kRotateCa:
      return rotate_ca(replica_,
                       request_of<shoal::control::RotateCaRequest>(*call).cert_expiry_seconds(),
                       std::move(done));
    case ClusterMethod::kUpdateNode:
      return update_node(call, std::move(done));
    case ClusterMethod::kRemoveNode:
      return remove_node(call, now.retried_since != 0, std::move(done));
    case ClusterMethod::kCreateNetwork:
      return create_network(call, now, done);
    case ClusterMethod::kUpdateNetwork:
      return update_network_(call, done);
    case ClusterMethod::kRemoveNetwork:
      return remove_network(call, now, done);
    case ClusterMethod::kReleaseEndpoint:
      return release_endpoint(call, now.retried_since != 0, std::move(done));
    case ClusterMethod::kCreateService:
      return create_service(call, now, std::move(done));
    case ClusterMethod::kUpdateService:
      return update_service(call, now, std::move(done));
    case ClusterMethod::kRemoveService:
      return remove_service(call, now, std::move(done));
    case ClusterMethod::kRebalanceServices:
      return rebalance_services(replica_, call, std::move(done));
    case ClusterMethod::kMoveService:
      return move_service_(call, done);
    case ClusterMethod::kRecordRelease:
      return serve_release_step(replica_, call, std::move(done));
    case ClusterMethod::kCreateFile:
      return create_file(call, now, std::move(done));
    case ClusterMethod::kUpdateFile:
      return update_file(call, std::move(done));
    case ClusterMethod::kRemoveFile:
      return remove_file(call, now, std::move(done));
    case ClusterMethod::kCallNode:
      return call_node(call, now.deadline, std::move(done));
    case ClusterMethod::kExecInTask:
      return execs_->serve(call, now.deadline, std::move(done));
    default:
      if (is_read(call->method)) return read(call, done);
      return done(
          unimplemented(std::string("a manager does not serve ") + rpc::info(call->method).name));
  }
}

void ClusterApi::raft_status(const CallPtr& call) {
  if (const Status allowed = admit_status_reader(replica_, call->caller); !allowed) {
    return call->done(allowed);
  }
  auto& response = response_of<shoal::control::GetRaftStatusResponse>(*call);
  const bool only_this = request_of<shoal::control::GetRaftStatusRequest>(*call).only_this();
  if (only_this || call->forwarded) {
    replica_.describe_raft(response);
    return call->done(ok_status());
  }
  collect_raft_status(replica_, calls_,
                      [call, &response](shoal::control::GetRaftStatusResponse all) {
                        response = std::move(all);
                        call->done(ok_status());
                      });
}

void ClusterApi::call_node(const CallPtr& call, rpc::Deadline deadline, StatusDone done) {
  const std::string& method = request_of<shoal::control::CallNodeRequest>(*call).method();
  if (method == rpc::kExecOnNode.name || method == rpc::kStartInContainer.name) {
    return done(permission_denied("CallNode cannot run commands in tasks: use ExecInTask"));
  }
  node_relay_(
      request_of<shoal::control::CallNodeRequest>(*call),
      std::chrono::duration_cast<Duration>(deadline - rpc::Deadline::clock::now()),
      [call, done = std::move(done)](Result<std::string> answer) {
        if (!answer) return done(answer.error());
        response_of<shoal::control::CallNodeResponse>(*call).set_response(std::move(*answer));
        done(ok_status());
      });
}

// Changes.

void ClusterApi::get_join_token(const CallPtr& call, const std::string& request_id,
                                StatusDone done) {
  const auto& request = request_of<shoal::control::GetJoinTokenRequest>(*call);
  const auto role = wire::from_wire(request.role());
  if (!role) return done(role.error());
  const auto answer = [this, call, role = *role, done](const Status& status) {
    if (!status) return done(status);
    const Cluster* cluster = replica_.store().cluster();
    const Node* self = replica_.store().node(replica_.self());
    if (cluster == nullptr) return done(unavailable("the cluster is being initialized: try again"));
    auto& response = response_of<shoal::control::GetJoinTokenResponse>(*call);
    response.set_token(format_token(cluster->root_certificate, role == Role::kManager
                                                                   ? cluster->manager_secret
                                                                   : cluster->worker_secret));
    if (self != nullptr && self->addresses.control) {
      response.set_manager_address(self->addresses.control->str());
    }
    done(ok_status());
  };
  if (!request.rotate()) return replica_.read(answer);
  change(
      replica_,
      [this, role = *role, request_id] {
        return control::rotate_join_token(replica_.store(), role, request_id, draw());
      },
      [answer](const Result<Answer>& result) {
        answer(result ? ok_status() : Status(result.error()));
      });
}

void ClusterApi::update_node(const CallPtr& call, StatusDone done) {
  const auto& request = request_of<shoal::control::UpdateNodeRequest>(*call);
  control::NodeChange wanted;
  wanted.version = request.version();
  for (const std::string& field : request.fields()) {
    if (field == "role") {
      const auto role = wire::from_wire(request.spec().role());
      if (!role) return done(role.error());
      wanted.role = *role;
    } else if (field == "availability") {
      const auto availability = wire::from_wire(request.spec().availability());
      if (!availability) return done(availability.error());
      wanted.availability = *availability;
    } else if (field == "labels") {
      common::NodeSpec spec = request.spec();
      spec.set_role(common::ROLE_WORKER);
      auto parsed = wire::from_wire(spec);
      if (!parsed) return done(parsed.error());
      wanted.labels = std::move(parsed->labels);
    } else if (field == "name") {
      auto name = wire::text(request.spec().name(), "the node's name", wire::kMaxText);
      if (!name) return done(name.error());
      wanted.name = std::move(*name);
    } else {
      return done(invalid_argument("cannot update node field \"" + field.substr(0, 64) +
                                   "\": expected role, availability, labels or name"));
    }
  }
  const auto answer = [call, done](const Result<Answer>& result) {
    if (!result) return done(result.error());
    const auto* node = std::get_if<Node>(&*result);
    SHOAL_CHECK(node != nullptr, "changing a node answers with it");
    *response_of<shoal::control::UpdateNodeResponse>(*call).mutable_node() = wire::to_wire(*node);
    done(ok_status());
  };
  const auto apply_rest = [this, call, answer](const control::NodeChange& rest) {
    change(
        replica_,
        [this, call, rest] {
          return control::update_node(replica_.store(),
                                      request_of<shoal::control::UpdateNodeRequest>(*call).node(),
                                      call->self_or(replica_.self()), rest, draw());
        },
        answer);
  };
  if (wanted.role != Role::kWorker) return apply_rest(wanted);
  // Demotion: out of the raft group first.
  replica_.read([this, call, wanted, done, answer, apply_rest](const Status& status) {
    if (!status) return done(status);
    const auto& name = request_of<shoal::control::UpdateNodeRequest>(*call).node();
    const auto node = control::inspect_node(replica_.store(), name, call->self_or(replica_.self()),
                                            Store::DownNamesakes::kManagers);
    if (!node) return done(node.error());
    if (node->spec.role != Role::kManager) return apply_rest(wanted);
    const uint64_t expected =
        caught_up(wanted.version, replica_.store().spec_version(*node), node->version);
    const Status current =
        check_sequence(expected, node->version, "node " + replica_.store().node_name(node->id));
    if (!current) return done(current);
    control::NodeChange rest = wanted;
    rest.version = 0;  // The demotion itself changes the version.
    members_.demote(node->id, [rest, answer, apply_rest](const Result<Answer>& result) {
      const bool more = rest.availability || rest.labels || rest.name;
      if (!result || !more) return answer(result);
      apply_rest(rest);
    });
  });
}

// A manager that is lost for good is demoted and removed in one go.
void ClusterApi::remove_node(const CallPtr& call, bool retry, StatusDone done) {
  const auto& request = request_of<shoal::control::RemoveNodeRequest>(*call);
  if (!request.force()) return remove_worker(call, retry, std::move(done));
  replica_.read([this, call, retry, done](const Status& status) {
    if (!status) return done(status);
    const auto& name = request_of<shoal::control::RemoveNodeRequest>(*call).node();
    const auto node = control::inspect_node(replica_.store(), name, call->self_or(replica_.self()),
                                            Store::DownNamesakes::kAll);
    if (!node || node->spec.role != Role::kManager || replica_.store().manager_count() == 1) {
      return remove_worker(call, retry, done);
    }
    if (replica_.reachable(node->raft_id)) {
      return done(conflict("node " + replica_.store().node_name(node->id) +
                           " is a reachable manager: demote it first with `shoal node demote`"));
    }
    members_.demote(node->id, [this, call, retry, done](const Result<Answer>& demoted) {
      if (!demoted) return done(demoted.error());
      remove_worker(call, retry, done);
    });
  });
}

void ClusterApi::remove_worker(const CallPtr& call, bool retry, StatusDone done) {
  const auto build = [this, call]() -> Result<Command> {
    const auto& request = request_of<shoal::control::RemoveNodeRequest>(*call);
    const Store& store = replica_.store();
    const NodeId self = call->self_or(replica_.self());
    const Node node =
        SHOAL_TRY(control::inspect_node(store, request.node(), self, Store::DownNamesakes::kAll));
    if (!request.force()) SHOAL_TRY(control::check_no_writer(store, node, summarize_container));
    return control::remove_node(store, request.node(), self, request.force(), draw());
  };
  change(replica_, build, [retry, done](const Result<Answer>& answer) {
    const bool gone = retry && !answer && answer.error().code == ErrorClass::kNotFound;
    done(answer || gone ? ok_status() : Status(answer.error()));
  });
}

// Reads.

void ClusterApi::read(const CallPtr& call, const StatusDone& done) {
  replica_.read(
      [this, call, done](const Status& status) { done(status ? answer_read(*call) : status); });
}

common::Node ClusterApi::node_view(const Node& node) const {
  common::Node out = wire::to_wire(node);
  out.mutable_status()->set_state(wire::to_wire(replica_.state_of(node)));
  if (node.raft_id != 0) {
    out.mutable_manager()->set_leader(node.raft_id == replica_.leader_raft_id());
    out.mutable_manager()->set_reachable(replica_.reachable(node.raft_id));
  }
  out.set_spec_version(replica_.store().spec_version(node));
  if (const auto* paths = tunnel_of_ ? tunnel_of_(node.id) : nullptr)
    *out.mutable_tunnel() = *paths;
  if (!health_of_) return out;
  for (const HealthWarning& warning : health_of_(node)) *out.add_health() = wire::to_wire(warning);
  return out;
}

Status ClusterApi::answer_read(const ClusterCall& call) {
  const Store& store = replica_.store();
  switch (call.method) {
    case ClusterMethod::kListNodes: {
      auto& response = response_of<shoal::control::ListNodesResponse>(call);
      for (const Node& node : control::list_nodes(store)) *response.add_nodes() = node_view(node);
      break;
    }
    case ClusterMethod::kInspectNode: {
      const auto& request = request_of<shoal::control::InspectNodeRequest>(call);
      const auto node =
          SHOAL_TRY(control::inspect_node(store, request.node(), call.self_or(replica_.self())));
      *response_of<shoal::control::InspectNodeResponse>(call).mutable_node() = node_view(node);
      break;
    }
    case ClusterMethod::kListNetworks: {
      auto& response = response_of<shoal::control::ListNetworksResponse>(call);
      for (const Network& network : control::list_networks(store)) {
        *response.add_networks() = wire::to_wire(network);
      }
      break;
    }
    case ClusterMethod::kInspectNetwork: {
      const auto& request = request_of<shoal::control::InspectNetworkRequest>(call);
      const auto view =
          SHOAL_TRY(control::inspect_network(store, request.network(), replica_.wall()));
      auto& response = response_of<shoal::control::InspectNetworkResponse>(call);
      *response.mutable_network() = wire::to_wire(view.network);
      for (const auto& endpoint : view.endpoints)
        *response.add_endpoints() = wire::to_wire(endpoint);
      for (const auto& usage : view.usage) *response.add_usage() = wire::to_wire(usage);
      for (const auto& note : control::explain_overlay(view.network, store.nodes())) {
        response.add_notes(note);
      }
      break;
    }
    case ClusterMethod::kGetReleases:
      return answer_releases(store, call);
    case ClusterMethod::kListEndpoints: {
      const auto& request = request_of<shoal::control::ListEndpointsRequest>(call);
      const auto endpoints = SHOAL_TRY(control::list_endpoints(store, request.network()));
      auto& response = response_of<shoal::control::ListEndpointsResponse>(call);
      for (const auto& endpoint : endpoints) *response.add_endpoints() = wire::to_wire(endpoint);
      break;
    }
    case ClusterMethod::kInspectEndpoint: {
      const auto& request = request_of<shoal::control::InspectEndpointRequest>(call);
      const auto view =
          SHOAL_TRY(control::inspect_endpoint(store, request.network(), request.endpoint()));
      auto& response = response_of<shoal::control::InspectEndpointResponse>(call);
      *response.mutable_endpoint() = wire::to_wire(view.endpoint);
      *response.mutable_network() = wire::to_wire(view.network);
      break;
    }
    case ClusterMethod::kInspectCluster:
      return inspect_cluster(call);
    case ClusterMethod::kInspectCa:
      return inspect_ca(replica_, response_of<shoal::control::InspectCaResponse>(call));
    case ClusterMethod::kListFiles:
    case ClusterMethod::kInspectFile:
      return answer_file_read(call);
    default:
      return answer_service_read(call);
  }
  return ok_status();
}

}  // namespace shoal::manager
