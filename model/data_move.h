// DataMove is the stored state of one `shoal service move` (docs/adr/0038). The leader carries it
// out with manager/control/move_steps.h.
//
//   stage     services  copy on `from`     copy on `to`
//   kCheck    run       live
//   kStop     stop      live
//   kCopy     stopped   live               arrives beside its destination
//   kInstall  stopped   live               takes its place, marked as outdated
//   kMark     stopped   becomes outdated   outdated
//   kOpen     stopped   outdated           becomes live
//   kStart    start     outdated           live
//
// Two copies are therefore never live at once. The command that ends kMark decides the move: it
// sets `switched`, and ties the services to `to`. Without `switched`, kOpen restores the old copy.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "model/services.h"

namespace shoal::manager {

// The store forgets the oldest moves that have ended.
inline constexpr size_t kMaxDataMoves = 64;

struct MovedService {
  ServiceId id{};
  std::string name{};
  bool starts = false;                     // The move has stopped it, and starts it again.
  std::vector<std::string> constraints{};  // It had these before the move.

  friend bool operator==(const MovedService&, const MovedService&) = default;
};

struct MovedStorage {
  std::string source{};  // a local volume's name, or a path
  std::string target{};  // Its name on the new node differs only if it comes from a template.
  bool read_only = false;
  bool of_project = false;  // A service of a Compose project has it.

  // The end of kStop sets these three.
  bool copies = false;
  bool replaces = false;  // The files on the new node are set aside.
  std::string source_fingerprint{};
  std::string target_fingerprint{};  // of the installed copy

  friend bool operator==(const MovedStorage&, const MovedStorage&) = default;
};

struct DataMove {
  // The numbers are stored.
  enum class Stage : uint8_t {
    kCheck,
    kStop,
    kCopy,
    kInstall,
    kMark,
    kOpen,
    kAwait,  // It is like kOpen, but the node does not answer, and the services wait for it.
    kStart,
    kClean,  // The nodes remove what remains of the copying.
    kEnded,
  };

  std::string id{};
  Stage stage = Stage::kCheck;
  NodeId from{};
  NodeId to{};
  std::vector<MovedService> services{};  // The one that the operator has named is the first.
  std::vector<MovedStorage> storage{};
  bool dry_run = false;  // The move ends after kCheck.
  bool replace = false;  // The operator allows files on `to` to be set aside.
  bool switched = false;
  // No task could start, so the stages run again, with the nodes and the names swapped.
  bool returning = false;
  std::vector<std::string> log{};  // lines for the user
  std::string failure{};
  // In a command, this is the version that it replaces, or 0 for a new move.
  uint64_t version = 0;
  Unknown unknown{};

  // Returns the node of the live copy.
  const NodeId& holder() const { return switched ? to : from; }
  const NodeId& requested_node() const { return returning ? from : to; }
  bool is_under_way() const { return !dry_run && stage < Stage::kClean; }
  // Returns true while the services must stay stopped.
  bool holds_services() const { return stage >= Stage::kStop && stage <= Stage::kOpen; }

  friend bool operator==(const DataMove&, const DataMove&) = default;
};

}  // namespace shoal::manager
