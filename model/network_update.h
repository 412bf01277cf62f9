// An update of an overlay that is in use (docs/adr/0036). It is stored in the network, so every
// node gets it, and a new leader continues it.
//
//   stage    spec  a node sends by  it also accepts  MTU
//   kCheck   old   from             to               the smaller of the two
//   kSwitch  new   to               from             the smaller of the two
//   kFinish  new   to               nothing          that of `to`
//   kNone          the spec's       nothing          the spec's
//
// A node therefore always sends by the transport of the spec. In kCheck and kSwitch, `from` and
// `to` differ. An update that keeps the transport has only kFinish, and one that is refused in
// kCheck ends with a kFinish in which the spec is the old one and `to` equals `from`.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"

namespace shoal::manager {

// The numbers are stored.
enum class OverlayTransport : uint8_t { kVxlan, kTunnel, kEsp };

// The changes that an update makes. Making them a second time changes nothing.
struct NetworkEdit {
  std::optional<bool> encrypted{};
  std::string back_end{};  // With `encrypted`, the new value of the option "encryption", if any.
  std::optional<bool> attachable{};
  std::vector<Prefix> added_subnets{};
  std::map<std::string, std::string> added_labels{};
  std::set<std::string> removed_labels{};

  // Returns whether the nodes' data planes must follow.
  bool needs_nodes() const { return encrypted.has_value() || !added_subnets.empty(); }

  friend bool operator==(const NetworkEdit&, const NetworkEdit&) = default;
};

// This limits each list of nodes in an update or in a report.
inline constexpr size_t kMaxUpdateNodes = 256;

struct NetworkUpdate {
  // The numbers are stored.
  enum class Stage : uint8_t { kNone, kCheck, kSwitch, kFinish };
  Stage stage = Stage::kNone;
  OverlayTransport from = OverlayTransport::kVxlan;  // Neither has a meaning in kNone.
  OverlayTransport to = OverlayTransport::kVxlan;

  // Only the managers read the rest.
  uint64_t id = 0;  // the raft index at which the update began; 0: the network never had one
  NetworkEdit edit{};
  bool force = false;  // Nodes that do not answer are left out.
  // The outcome stays until the next update begins.
  std::string refusal{};              // If it is not empty, the edit was not made.
  std::vector<NodeId> unconfirmed{};  // These nodes of the network did not confirm kFinish.
  std::string problem{};              // One of them reported this.

  bool is_running() const { return stage != Stage::kNone; }

  friend bool operator==(const NetworkUpdate&, const NetworkUpdate&) = default;
};

// A node reports this for each network whose update is running: whenever the report changes, and
// again in each new session. A report replaces the previous one.
struct NetworkProgress {
  NetworkId network{};
  // The Network::version that the node has persisted, and applied to its kernel and data plane.
  uint64_t version = 0;
  // In kCheck, the checked peers that have not answered by `to` yet. The leader waits until the
  // list is empty, so a node must not report an empty one before its checks have succeeded.
  std::vector<NodeId> unreachable{};
  // If it is not empty, the node has failed to apply `version` for this reason, and tries again.
  std::string problem{};

  friend bool operator==(const NetworkProgress&, const NetworkProgress&) = default;
};

}  // namespace shoal::manager
