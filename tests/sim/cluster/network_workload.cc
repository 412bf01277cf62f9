#include "tests/sim/cluster/network_workload.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "proto/control_networks.pb.h"
#include "tests/sim/cluster/api_call.h"
#include "tests/sim/cluster/manager_calls.h"

namespace shoal::cluster_sim {
namespace {

constexpr Duration kUpdatePoll = 200ms;
// No stage is shorter, because the nodes and then the managers write to their disks in it.
constexpr Duration kStagePoll = 2ms;
constexpr Duration kUpdatesEndWithin = 5min;

control::UpdateNetworkRequest update_message_of(const NetworkRequest& request) {
  control::UpdateNetworkRequest message;
  message.set_network(request.network);
  message.set_force(request.force);
  message.set_follow(request.update);
  (*message.mutable_options())[manager::kEncryptedOption] = request.encrypts ? "true" : "false";
  if (request.subnet) message.add_add_subnets(request.subnet->str());
  return message;
}

bool has_reached(Cluster& cluster, const NetworkRequest& request, PlannedUpdate::Moment moment) {
  using Moment = PlannedUpdate::Moment;
  using Stage = manager::NetworkUpdate::Stage;
  if (moment == Moment::kReturn) return !request.is_open();
  const ManagerDaemon* const leader = cluster.leader();
  if (leader == nullptr) return false;
  const auto network = leader->store().find_network(request.network);
  const Stage stage = moment == Moment::kCheck    ? Stage::kCheck
                      : moment == Moment::kSwitch ? Stage::kSwitch
                                                  : Stage::kFinish;
  return network && (*network)->update.stage == stage;
}

}  // namespace

Operator::Outcome NetworkWorkload::perform(const Step& step, HostIndex host) {
  const PlannedUpdate& planned = step.update;
  NetworkRequest request{overlay_name(planned.network), step.action == Action::kEncrypt,
                         planned.force};
  if (planned.adds_subnet) {
    const bool ingress = planned.network == PlannedUpdate::Overlay::kIngress;
    request.subnet = *Prefix::parse(ingress ? "10.97.97.0/24" : "10.98.98.0/24");
  }
  const SessionPtr session = start(request);
  if (planned.fault_at != PlannedUpdate::Moment::kNever) {
    ++faults_to_end_;
    await_fault(session, step, host);
  }
  return session->outcome;
}

void NetworkWorkload::await_fault(const SessionPtr& session, const Step& step, HostIndex host) {
  World& world = run_.world;
  if (has_reached(run_.cluster, *session->request, step.update.fault_at)) {
    world.trace("step", std::string(info_of(step.update.fault).name) + " host=" + host_name(host));
    faults_.begin({.action = step.update.fault, .lasts = step.lasts, .amount = step.amount}, host,
                  host);
    world.after(step.lasts + 1s, [this] { --faults_to_end_; });
  } else if (session->request->is_open()) {
    world.after(kStagePoll, [this, session, step, host] { await_fault(session, step, host); });
  } else {
    --faults_to_end_;
  }
}

NetworkWorkload::SessionPtr NetworkWorkload::start(const NetworkRequest& wanted) {
  run_.world.trace("operator", (wanted.encrypts ? "encrypt " : "decrypt ") + wanted.network);
  auto session = std::make_shared<Session>();
  session->request = &run_.ledger.network_requests.emplace_back(wanted);
  session->request->asked = run_.world.now();
  session->outcome = std::make_shared<std::optional<Status>>();
  call(session);
  return session;
}

void NetworkWorkload::call(const SessionPtr& session) {
  using Response = control::UpdateNetworkResponse;
  ManagerDaemon* const leader = run_.cluster.leader();
  if (leader == nullptr) return answered(session, unavailable("there is no leader"), Response());
  const auto done = [this, session, number = session->calls, alive = lifetime_.watch()](
                        const Status& status, const Response& response) {
    if (alive.ended() || number != session->calls) return;
    ++session->calls;
    NetworkRequest& request = *session->request;
    if (!status && is_transient(status.error()) && request.update == 0) request.uncertain = true;
    answered(session, status, response);
  };
  run_.world.after(Operator::kDeadline,
                   [done] { done(deadline_exceeded("the leader does not answer"), Response()); });
  const manager::control::Request identity{random_id<NetworkId>(run_.world.rng()).str()};
  leader->process().post([leader, session, number = session->calls, identity, done] {
    if (number != session->calls) return;  // The leader was paused until after the deadline.
    if (!leader->is_open()) return done(unavailable("the manager has stopped"), Response());
    Process::charge(Work::kMessage, 2);
    call_api(leader->assembly(), rpc::kUpdateNetwork, update_message_of(*session->request),
             identity, done);
  });
}

void NetworkWorkload::answered(const SessionPtr& session, const Status& status,
                               const control::UpdateNetworkResponse& response) {
  NetworkRequest& request = *session->request;
  World& world = run_.world;
  if (status.ok()) request.update = response.network().update().id();
  const bool goes_on = status.ok() ? !response.done() : is_transient(status.error());
  if (goes_on && world.now() - request.asked < kCommandLimit) {
    world.after(kUpdatePoll, [this, session] { call(session); });
    return;
  }
  request.ended = world.now();
  request.uncertain = request.uncertain || goes_on;
  request.status = goes_on ? Status(deadline_exceeded("the command does not return")) : status;
  for (const std::string& node : response.network().update().unconfirmed()) {
    request.named.insert(NodeId(node));
  }
  *session->outcome = request.status;
  world.trace("operator", "the update of " + request.network +
                              (request.status.ok() ? std::string(" has returned")
                                                   : " failed: " + request.status.error().message));
  run_.ledger.on_network_answer(request);
}

void NetworkWorkload::wait() {
  const bool ended = run_.world.run_until(kUpdatesEndWithin, [this] {
    return faults_to_end_ == 0 &&
           std::ranges::none_of(run_.ledger.network_requests, &NetworkRequest::is_open);
  });
  require(ended, "an update of a network does not end");
}

void NetworkWorkload::wind_up() {
  std::map<std::string, NetworkRequest> last;
  for (const NetworkRequest& each : run_.ledger.network_requests) {
    last.insert_or_assign(each.network,
                          NetworkRequest{each.network, each.encrypts, false, each.subnet});
  }
  for (const auto& [network, wanted] : last) {
    const SessionPtr session = start(wanted);
    wait();
    const Status& status = session->request->status;
    if (!status) run_.checker.violation("transport/update-fails-at-rest", status.error().message);
  }
}

}  // namespace shoal::cluster_sim
