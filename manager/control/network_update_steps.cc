#include "manager/control/network_update_steps.h"

#include <algorithm>
#include <set>

#include "base/types/format.h"
#include "manager/control/network_updates.h"
#include "model/nat.h"

namespace shoal::manager::control {
namespace {

constexpr Duration kProposeUpdateStepAgain = std::chrono::seconds(1);

std::string broken_update_path(const Store& store, OverlayTransport transport, const NodeId& from,
                               const NodeId& to) {
  const std::string cause =
      format("{} cannot reach {}", named_nodes(store, {from}), named_nodes(store, {to}));
  if (transport == OverlayTransport::kTunnel) {
    return format("{} by the encrypted tunnel; open 7947/udp between the nodes", cause);
  }
  if (is_behind_nat(*store.node(from)) || is_behind_nat(*store.node(to))) {
    return format("{} across NAT, which only the encrypted tunnel passes", cause);
  }
  if (transport == OverlayTransport::kEsp) {
    return format("{} by ESP; open IP protocol 50 between the nodes, or use -o encryption=tunnel",
                  cause);
  }
  return format("{} by VXLAN; open {}/udp between the nodes", cause,
                store.cluster()->data_path_port);
}

}  // namespace

void NetworkUpdateSteps::clear() {
  watches_.clear();
  disconnected_since_.clear();
}

NetworkUpdateSteps::Watch& NetworkUpdateSteps::watch_of(const Network& network) {
  Watch& watch = watches_[network.id];
  if (watch.version != network.version) watch = Watch{network.version};
  return watch;
}

void NetworkUpdateSteps::reported(const NodeId& node, NetworkProgress progress) {
  disconnected_since_.erase(node);
  const Network* network = store_.network(progress.network);
  if (network == nullptr || !network->update.is_running() || progress.version != network->version) {
    return;
  }
  watch_of(*network).reports[node] = std::move(progress);
}

bool NetworkUpdateSteps::is_away(const Node& node, Instant now) {
  const Presence presence = presence_of_(node);
  if (presence != Presence::kDisconnected) {
    disconnected_since_.erase(node.id);
    return presence == Presence::kDown;
  }
  return now - disconnected_since_.try_emplace(node.id, now).first->second >= kUpdateSessionGrace;
}

NetworkUpdateSteps::Survey NetworkUpdateSteps::survey(const Network& network, const Watch& watch,
                                                      Instant now) {
  const NetworkUpdate::Stage stage = network.update.stage;
  Survey found;
  std::set<NodeId> answered;
  std::vector<const Node*> nodes = nodes_on_network(store_, network.id);
  // A node may have lost its last endpoint in the store, and have failed to remove the interface.
  for (const auto& [id, report] : watch.reports) {
    if (stage != NetworkUpdate::Stage::kFinish || report.problem.empty()) continue;
    const Node* const node = store_.node(id);
    if (node != nullptr && !std::ranges::contains(nodes, node)) nodes.push_back(node);
  }
  for (const Node* node : nodes) {
    const auto report = watch.reports.find(node->id);
    // A confirmation is persisted, so it holds when its node goes away. A path does not.
    const bool confirmed = stage != NetworkUpdate::Stage::kCheck && report != watch.reports.end() &&
                           report->second.problem.empty();
    if (confirmed) continue;
    if (is_away(*node, now)) {
      found.away.push_back(node->id);
    } else if (report == watch.reports.end()) {
      found.silent.push_back(node->id);
    } else {
      answered.insert(node->id);
    }
  }
  found.awaited = found.silent;
  for (const NodeId& node : answered) {
    const NetworkProgress& report = watch.reports.at(node);
    const auto peer = std::ranges::find_if(
        report.unreachable, [&answered](const NodeId& each) { return answered.contains(each); });
    if (!report.problem.empty()) {
      if (found.problem.empty()) {
        found.problem = format("{}: {}", named_nodes(store_, {node}), report.problem);
      }
    } else if (peer == report.unreachable.end()) {
      continue;
    } else if (!found.broken_path) {
      found.broken_path.emplace(node, *peer);
    }
    found.awaited.push_back(node);
  }
  return found;
}

std::string NetworkUpdateSteps::check_refusal(const Network& network, const Survey& found) const {
  const NetworkUpdate& update = network.update;
  if (!update.force && !found.away.empty()) return silent_nodes_refusal(store_, found.away);
  if (!found.problem.empty()) return found.problem;
  if (const auto& path = found.broken_path) {
    return broken_update_path(store_, update.to, path->first, path->second);
  }
  if (!update.force && !found.silent.empty()) return silent_nodes_refusal(store_, found.silent);
  // Another network may have taken an added subnet in the meantime.
  UpdateNetwork switched{network.id, network.version, update};
  switched.update.stage = NetworkUpdate::Stage::kSwitch;
  const Status possible = store_.check({WallTime(), 0, std::move(switched)});
  return possible ? std::string() : possible.error().message;
}

std::optional<NetworkUpdate> NetworkUpdateSteps::next_stage(const Network& network, Watch& watch,
                                                            Instant now) {
  using Stage = NetworkUpdate::Stage;
  const NetworkUpdate& update = network.update;
  const Survey found = survey(network, watch, now);
  watch.awaited = found.awaited;
  if (update.stage == Stage::kFinish && watch.awaited.empty()) {
    for (const Node* node : store_.nodes()) {
      if (watch.reports.contains(node->id) || is_away(*node, now)) continue;
      watch.awaited.push_back(node->id);
    }
  }
  Duration timeout = update.edit.needs_nodes() ? kUpdateStageTimeout : kUpdateNoticeTimeout;
  if (update.stage == Stage::kCheck) {
    timeout = update.force || found.away.empty() ? kUpdateCheckTimeout : Duration();
  }
  if (!watch.since) watch.since = now;
  if (!watch.awaited.empty() && now - *watch.since < timeout) return std::nullopt;

  if (update.stage == Stage::kFinish) {
    NetworkUpdate ended;
    ended.id = update.id;
    ended.refusal = update.refusal;
    // A node's late report to a recovered cluster must not undo this.
    if (update.refusal.empty() && update.edit.encrypted == false) ended.edit.encrypted = false;
    if (!update.edit.needs_nodes()) return ended;
    ended.unconfirmed = found.awaited;
    ended.unconfirmed.insert(ended.unconfirmed.end(), found.away.begin(), found.away.end());
    ended.unconfirmed.resize(std::min(ended.unconfirmed.size(), kMaxUpdateNodes));
    ended.problem = found.problem;
    return ended;
  }
  NetworkUpdate next = update;
  if (update.stage == Stage::kCheck) next.refusal = check_refusal(network, found);
  const bool switches = update.stage == Stage::kCheck && next.refusal.empty();
  next.stage = switches ? Stage::kSwitch : Stage::kFinish;
  if (!next.refusal.empty()) next.to = next.from;
  return next;
}

std::vector<UpdateNetwork> NetworkUpdateSteps::take_commands(Instant now) {
  const std::set<NetworkId>& running = store_.updating_networks();
  if (running.empty()) clear();
  std::erase_if(watches_, [&running](const auto& each) { return !running.contains(each.first); });
  std::vector<UpdateNetwork> commands;
  for (const NetworkId& id : running) {
    const Network& network = *store_.network(id);
    Watch& watch = watch_of(network);
    if (now < watch.propose_after) continue;
    std::optional<NetworkUpdate> next = next_stage(network, watch, now);
    if (!next) continue;
    watch.propose_after = now + kProposeUpdateStepAgain;
    commands.push_back({id, network.version, std::move(*next)});
  }
  return commands;
}

std::string NetworkUpdateSteps::progress(const Network& network) const {
  std::string stage = update_stage_text(network.update);
  const auto watch = watches_.find(network.id);
  if (watch == watches_.end() || watch->second.version != network.version ||
      watch->second.awaited.empty()) {
    return stage;
  }
  return format("{}, waiting for {}", stage, named_nodes(store_, watch->second.awaited));
}

}  // namespace shoal::manager::control
