#include "manager/network_updater.h"

#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "manager/control/encryption.h"
#include "manager/control/network_updates.h"
#include "manager/store/network_edit.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"
#include "proto/control_networks.pb.h"

namespace shoal::manager {
namespace {

using shoal::control::UpdateNetworkRequest;
using shoal::control::UpdateNetworkResponse;

constexpr Duration kNetworkUpdateTick = std::chrono::milliseconds(100);

control::NetworkUpdateSteps::Presence presence_for_update(const Dispatcher& dispatcher,
                                                          const Node& node) {
  using Presence = control::NetworkUpdateSteps::Presence;
  if (dispatcher.stream_of(node.id)) return Presence::kConnected;
  const NodeState state = dispatcher.state_of(node);
  if (state == NodeState::kUnknown) return Presence::kUnknown;
  return state == NodeState::kDown ? Presence::kDown : Presence::kDisconnected;
}

Result<control::NetworkUpdateRequest> read_update_request(const UpdateNetworkRequest& request) {
  control::NetworkUpdateRequest out;
  out.network = request.network();
  out.options = SHOAL_TRY(wire::labels(request.options(), "options"));
  out.force = request.force();
  if (request.has_attachable()) out.edit.attachable = request.attachable();
  SHOAL_TRY(
      wire::count(static_cast<size_t>(request.add_subnets_size()), "--subnet-add", wire::kMaxList));
  for (const std::string& text : request.add_subnets()) {
    const Prefix subnet = SHOAL_TRY(wire::parsed<Prefix>(text, "--subnet-add"));
    if (std::ranges::contains(out.edit.added_subnets, subnet)) continue;
    out.edit.added_subnets.push_back(subnet);
  }
  out.edit.added_labels = SHOAL_TRY(wire::labels(request.add_labels(), "labels"));
  out.edit.removed_labels.insert(request.remove_labels().begin(), request.remove_labels().end());
  return out;
}

void answer_begun_update(const Store& store, const Network& network, const ClusterCall& call) {
  auto& response = response_of<UpdateNetworkResponse>(call);
  *response.mutable_network() = wire::to_wire(network);
  if (!network.update.edit.encrypted.value_or(false)) return;
  const NetworkSpec spec = edited_spec(network.spec, network.update.edit);
  for (const std::string& warning : control::encryption_warnings(spec, store.nodes())) {
    response.add_warnings(warning);
  }
}

}  // namespace

NetworkUpdater::NetworkUpdater(Strand& strand, Clock& clock, Replica& replica,
                               const Dispatcher& dispatcher)
    : clock_(clock),
      replica_(replica),
      dispatcher_(dispatcher),
      steps_(replica.store(),
             [&dispatcher](const Node& node) { return presence_for_update(dispatcher, node); }),
      timer_(strand.make_timer()) {}

void NetworkUpdater::store_changed() {
  if (tick_due_ || replica_.store().updating_networks().empty() || !replica_.is_leader()) return;
  tick_due_ = true;
  timer_->wake_at(clock_.now() + kNetworkUpdateTick, lifetime_.guard([this] { tick(); }));
}

void NetworkUpdater::leader_changed() {
  steps_.clear();
  store_changed();
}

void NetworkUpdater::stop() {
  tick_due_ = true;
  timer_->cancel();
}

void NetworkUpdater::tick() {
  tick_due_ = false;
  // The dispatcher leads once the store holds everything that earlier leaders committed.
  if (!dispatcher_.leading()) return store_changed();
  for (UpdateNetwork& step : steps_.take_commands(clock_.now())) {
    replica_.propose({replica_.wall(), replica_.rng().next(), std::move(step)},
                     [](const Result<Answer>& answer) {
                       const auto* network = answer ? std::get_if<Network>(&*answer) : nullptr;
                       if (network == nullptr || network->update.is_running()) return;
                       log::info("manager",
                                 "a network update has ended network={} unconfirmed={} refusal={}",
                                 network->spec.name, network->update.unconfirmed.size(),
                                 network->update.refusal);
                     });
  }
  store_changed();
}

void NetworkUpdater::serve(const std::shared_ptr<ClusterCall>& call, const StatusDone& done) {
  replica_.read([this, call, done](const Status& status) {
    if (!status) return done(status);
    if (request_of<UpdateNetworkRequest>(*call).follow() != 0) return done(follow(*call));
    if (const Status begun = begin(call, done); !begun) done(begun);
  });
}

// It calls `done` only if it returns no error.
Status NetworkUpdater::begin(const std::shared_ptr<ClusterCall>& call, const StatusDone& done) {
  const Store& store = replica_.store();
  const auto request = SHOAL_TRY(read_update_request(request_of<UpdateNetworkRequest>(*call)));
  const auto is_down = [this](const Node& node) {
    return presence_for_update(dispatcher_, node) == control::NetworkUpdateSteps::Presence::kDown;
  };
  std::optional<UpdateNetwork> op =
      SHOAL_TRY(control::begin_network_update(store, request, is_down));
  if (!op) {
    const Network* running = SHOAL_TRY(store.find_network(request.network));
    answer_begun_update(store, *running, *call);
    done(ok_status());
    return ok_status();
  }
  const auto answer = [&store, call, done](const Result<Answer>& result) {
    if (!result && result.error().reason == ErrorReason::kOutOfSequence) {
      return done(unavailable("the network has just changed: try again"));
    }
    if (!result) return done(result.error());
    answer_begun_update(store, std::get<Network>(*result), *call);
    done(ok_status());
  };
  replica_.propose({replica_.wall(), replica_.rng().next(), std::move(*op)}, answer);
  return ok_status();
}

Status NetworkUpdater::follow(const ClusterCall& call) const {
  const auto& request = request_of<UpdateNetworkRequest>(call);
  auto& response = response_of<UpdateNetworkResponse>(call);
  const Network& network = *SHOAL_TRY(replica_.store().find_network(request.network()));
  *response.mutable_network() = wire::to_wire(network);
  if (network.update.id != request.follow()) {
    return conflict(
        format("another update of network \"{}\" has begun, so the result of this one is not "
               "known: run the command again",
               network.spec.name));
  }
  if (network.update.is_running()) {
    response.set_progress(steps_.progress(network));
    return ok_status();
  }
  const std::vector<std::string> warnings =
      SHOAL_TRY(control::network_update_result(replica_.store(), network, request.force()));
  for (const std::string& warning : warnings) response.add_warnings(warning);
  response.set_done(true);
  return ok_status();
}

}  // namespace shoal::manager
