// Creates and removes networks, and releases endpoints; see cluster_api.h.
#include "manager/api/cluster_api.h"
#include "manager/control/down_nodes.h"
#include "manager/control/encryption.h"
#include "manager/control/network_spec.h"
#include "model/wire/common_wire.h"

namespace shoal::manager {

void ClusterApi::create_network(const CallPtr& call, const LeaderCalls::Call& now,
                                const StatusDone& done) {
  const auto build = [this, call, request_id = now.request_id,
                      since = now.retried_since]() -> Result<Command> {
    const auto& request = request_of<shoal::control::CreateNetworkRequest>(*call);
    auto spec = SHOAL_TRY(wire::from_wire(request.spec()));
    return control::create_network_once(replica_.store(), {request_id, since}, std::move(spec),
                                        draw());
  };
  const auto propose = now.retried_since == 0 ? change : change_again;
  propose(replica_, build, [this, call, done](const Result<Answer>& answer) {
    if (!answer) return done(answer.error());
    const auto* network = std::get_if<Network>(&*answer);
    SHOAL_CHECK(network != nullptr, "making a network answers with it");
    auto& response = response_of<shoal::control::CreateNetworkResponse>(*call);
    *response.mutable_network() = wire::to_wire(*network);
    for (const auto& warning : control::overlay_warnings(network->spec))
      response.add_warnings(warning);
    if (is_encrypted(network->spec)) {
      // A node that has just joined reports its key with its first session, a moment later.
      std::vector<const Node*> nodes = replica_.store().nodes();
      std::erase_if(nodes, [](const Node* node) {
        return node->description.tunnel_key.empty() && node->status.state == NodeState::kUnknown;
      });
      for (const auto& warning : control::encryption_warnings(network->spec, nodes)) {
        response.add_warnings(warning);
      }
    }
    done(ok_status());
  });
}

void ClusterApi::remove_network(const CallPtr& call, const LeaderCalls::Call& now,
                                const StatusDone& done) {
  const auto build = [this, call, request_id = now.request_id, since = now.retried_since] {
    const auto& request = request_of<shoal::control::RemoveNetworkRequest>(*call);
    return control::remove_network_once(replica_.store(), {request_id, since}, request.network(),
                                        draw());
  };
  const auto propose = now.retried_since == 0 ? change : change_again;
  propose(
      replica_, build,
      [this, call, request_id = now.request_id, done](const Result<Answer>& answer) {
        if (!answer) return done(answer.error());
        const auto handled = replica_.store().handled(request_id, 0);
        SHOAL_CHECK(handled.ok() && *handled, "what was just done is remembered");
        response_of<shoal::control::RemoveNetworkResponse>(*call).set_id((*handled)->network.str());
        done(ok_status());
      });
}

void ClusterApi::release_endpoint(const CallPtr& call, bool retry, StatusDone done) {
  const auto build = [this, call] {
    const auto& request = request_of<shoal::control::ReleaseEndpointRequest>(*call);
    return control::release_endpoint(replica_.store(), request.network(), request.endpoint(),
                                     call->self_or(replica_.self()), draw());
  };
  change(replica_, build, [retry, done = std::move(done)](const Result<Answer>& answer) {
    const bool gone = retry && !answer && answer.error().code == ErrorClass::kNotFound;
    done(answer || gone ? ok_status() : Status(answer.error()));
  });
}

}  // namespace shoal::manager
