// Receives a node's reports to a restored or forced cluster; see recovery_reports.h.
#include "base/runtime/log.h"
#include "manager/dispatcher/server.h"
#include "model/spec/task_spec.h"
#include "model/wire/common_wire.h"

namespace shoal::manager {
namespace {

constexpr size_t kMaxName = 255;

// An invalid item is left out. Refusing the message would keep the node from its assignments.
Holdings holdings_of(const dispatch::Holdings& message) {
  Holdings out;
  for (const common::Endpoint& each : message.endpoints()) {
    auto endpoint = wire::from_wire(each);
    if (endpoint && out.endpoints.size() < kMaxAttachCalls) {
      out.endpoints.push_back(*std::move(endpoint));
    }
  }
  for (const auto& network : message.networks()) {
    const Result<NetworkId> id = NetworkId::parse(network.id());
    for (const std::string& text : network.addresses()) {
      if (const auto ip = Ip::parse(text); id && ip) out.addresses.emplace_back(*id, *ip);
    }
  }
  for (const auto& service : message.services()) {
    std::vector<NodeId>& nodes = out.backends[service.name()];
    for (const std::string& node : service.backend_nodes()) {
      if (is_id(node)) nodes.emplace_back(node);
    }
  }
  for (const auto& [node, hostname] : message.hostnames()) {
    if (is_id(node)) out.hostnames[NodeId(node)] = hostname.size() <= kMaxName ? hostname : node;
  }
  for (const auto& [network, back_end] : message.encrypted_networks()) {
    if (!is_id(network)) continue;
    out.encrypted[NetworkId(network)] =
        back_end == kEspBackEnd ? OverlayTransport::kEsp : OverlayTransport::kTunnel;
  }
  return out;
}

}  // namespace

void DispatcherServer::receive_holdings(StreamId id, const dispatch::Holdings& message) {
  if (!core_.take_holdings(id)) return;
  const Store& store = replica_.store();
  const Node& node = *store.node(*core_.node_of(id));
  std::vector<Command> commands = plan_holdings(
      store, node, holdings_of(message), summarize_container, {replica_.wall(), replica_.rng()});
  const auto open = std::make_shared<size_t>(commands.size());
  const auto done = [this, alive = lifetime_.watch(), id, open,
                     name = store.node_name(node.id)](const Result<Answer>& answer) {
    if (alive.ended() || !streams_.contains(id)) return;
    const auto failed_with = [&](ErrorClass code) {
      return !answer && answer.error().code == code;
    };
    // Assignments without an endpoint would make the node remove it, so the node reports again.
    if (failed_with(ErrorClass::kUnavailable) || failed_with(ErrorClass::kDeadlineExceeded) ||
        failed_with(ErrorClass::kResourceExhausted)) {
      return streams_.at(id)->finish(to_grpc(unavailable(answer.error().message)), "", false);
    }
    if (!answer) {
      log::warn("manager", "cannot store a part of a node's holdings node={} error={}", name,
                answer.error().message);
    }
    if (--*open != 0) return;
    core_.holdings_stored(id);
    push();
  };
  for (Command& command : commands) replica_.propose(std::move(command), done);
}

void DispatcherServer::receive_unknown_tasks(StreamId id, const dispatch::UnknownTasks& message) {
  std::set<std::string> services;
  for (const std::string& name : message.services()) {
    services.insert(name.size() <= kMaxName ? name : "");
  }
  core_.unknown_tasks_reported(id, std::move(services));
}

}  // namespace shoal::manager
