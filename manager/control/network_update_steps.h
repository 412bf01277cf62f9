// NetworkUpdateSteps decides when the leader moves a network's update to its next stage
// (model/network_update.h). It remembers only the nodes' reports and its timers, so a new leader
// continues from the store alone.
//
// The nodes of a network are those with an endpoint on it. kCheck ends when all of them have
// reported working paths, and is refused otherwise. `force` leaves out the nodes that do not
// answer, but never excuses a broken path between two that do. The later stages cannot be refused:
// they end when the nodes have confirmed them, or at their timeouts. kFinish also waits for all
// other nodes, so that none attaches by the old spec afterwards. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager::control {

// This is long enough for the tunnel to fall back to a relay over TCP.
inline constexpr Duration kUpdateCheckTimeout = std::chrono::seconds(30);
inline constexpr Duration kUpdateStageTimeout = std::chrono::seconds(15);
// An update that changes no data plane waits only this long, and never fails because of a node.
inline constexpr Duration kUpdateNoticeTimeout = std::chrono::seconds(2);
// A node that has lost its session is awaited for this long.
inline constexpr Duration kUpdateSessionGrace = std::chrono::seconds(10);

class NetworkUpdateSteps {
 public:
  // kUnknown: a new leader has not heard from the node yet.
  enum class Presence : uint8_t { kConnected, kUnknown, kDisconnected, kDown };
  using PresenceOf = std::function<Presence(const Node&)>;

  NetworkUpdateSteps(const Store& store, PresenceOf presence_of)
      : store_(store), presence_of_(std::move(presence_of)) {}

  // Call it when the leader changes.
  void clear();
  void reported(const NodeId& node, NetworkProgress progress);
  // Call it periodically while an update is running. A command without effect is returned again.
  std::vector<UpdateNetwork> take_commands(Instant now);
  // Returns the stage of a running update, and the nodes that it waited for most recently.
  std::string progress(const Network& network) const;

 private:
  struct Watch {
    uint64_t version = 0;  // The other members belong to this version of the network.
    std::optional<Instant> since{};
    std::map<NodeId, NetworkProgress> reports{};
    std::vector<NodeId> awaited{};
    Instant propose_after{};
  };
  // What the nodes of a network have reported.
  struct Survey {
    std::vector<NodeId> away{};
    std::vector<NodeId> awaited{};
    std::vector<NodeId> silent{};  // These are awaited too.
    std::string problem{};         // the first that a node has reported
    std::optional<std::pair<NodeId, NodeId>> broken_path{};
  };

  Watch& watch_of(const Network& network);
  bool is_away(const Node& node, Instant now);
  Survey survey(const Network& network, const Watch& watch, Instant now);
  std::optional<NetworkUpdate> next_stage(const Network& network, Watch& watch, Instant now);
  // Returns "" if the update may switch.
  std::string check_refusal(const Network& network, const Survey& found) const;

  const Store& store_;
  const PresenceOf presence_of_;
  std::map<NetworkId, Watch> watches_;
  std::map<NodeId, Instant> disconnected_since_;
};

}  // namespace shoal::manager::control
