// MoveSteps carries out the stored moves (model/data_move.h) on the leader. It decides which calls
// go to the nodes (proto/agent_storage.proto), and when a move enters its next stage.
//
// It remembers only the answers and the times of the present stage. Every call can be repeated, so
// a new leader continues from the store alone. A failure before the switch gives the move up, and
// the services start on the old node. After the switch, they wait for the new node. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/types/health_warning.h"
#include "manager/control/data_moves.h"
#include "manager/control/move_choice.h"

namespace shoal::manager::control {

// A node that is not known to be down may be silent for this long, as it is in an election.
inline constexpr Duration kMoveSilenceLimit = std::chrono::seconds(30);
// A node counts no bytes while it scans a tree, pulls an image or flushes a copy.
inline constexpr Duration kMoveStallLimit = std::chrono::minutes(30);
// A task's connections drain for up to a minute before its grace period begins.
inline constexpr Duration kMoveStopMargin = std::chrono::minutes(2);
// The services go back after this if their tasks have failed or have no node. It allows restarts.
inline constexpr Duration kMoveStartPatience = std::chrono::seconds(15);
// The move ends after this, even if a task is still starting.
inline constexpr Duration kMoveStartLimit = std::chrono::minutes(10);

struct StorageCall {
  enum class Kind : uint8_t { kExamine, kSend, kReceive, kInstall, kMark, kUnmark, kDiscard };
  Kind kind = Kind::kExamine;
  NodeId node{};
  std::string move{};
  uint64_t version = 0;  // of the move
};

// The members are as in StorageFindings and StorageProgress.
struct StorageAnswer {
  bool pending = false;
  uint64_t bytes = 0;
  std::vector<std::string> notes{};
  std::vector<StorageReport> reports{};
  std::vector<std::string> obstacles{};
};

// The members are as in MoveServiceResponse.
struct MoveProgress {
  uint64_t copied_bytes = 0;
  bool done = false;
  std::string failure{};
};

class MoveSteps {
 public:
  struct Effects {
    std::vector<StorageCall> calls{};  // Each needs one answered().
    std::vector<RelocateServices> commands{};
  };

  MoveSteps(const Store& store, SummarizeContainer summarize)
      : store_(store), summarize_(std::move(summarize)) {}

  // Call it when the leader changes.
  void clear() { watches_.clear(); }
  // Call it periodically while a move has not ended. A command without effect is returned again.
  Effects tick(Instant now, Draw draw);
  void answered(const StorageCall& call, Result<StorageAnswer> answer, Instant now);
  // The command for this version of the move has failed.
  void refused(const std::string& move, uint64_t version, const Error& error);

  MoveProgress progress(const DataMove& move, Instant now) const;
  std::vector<HealthWarning> warnings() const;

 private:
  using Kind = StorageCall::Kind;
  using Stage = DataMove::Stage;
  using Step = std::optional<RelocateServices>;  // none: the stage goes on

  struct Question {
    Instant heard{};
    Instant advanced{};
    Instant ask_after{};
    bool in_flight = false;
    uint64_t bytes = 0;
    std::optional<StorageAnswer> answer{};
    std::optional<Error> error{};
  };
  struct Watch {
    uint64_t version = 0;  // The other members belong to this version of the move.
    Instant since{};
    Instant propose_after{};
    std::optional<Error> refusal{};
    std::map<std::pair<Kind, NodeId>, Question> questions{};
  };

  // Returns the final answer, or null while it is awaited.
  Result<const StorageAnswer*> ask(const DataMove& move, Kind kind, const NodeId& node);
  // Asks without a time limit. Returns true once the node has answered, or has left the cluster.
  bool insist(const DataMove& move, Kind kind, const NodeId& node);
  // Returns the sides `from` and `to`, or nothing while a report is awaited.
  Result<std::optional<std::pair<MoveSide, MoveSide>>> examine(const DataMove& move);
  Status check_up(const NodeId& node) const;

  // The stages before the switch. An error gives the move up.
  Result<Step> prepare(const DataMove& move, Draw draw);
  Result<Step> end_check(DataMove move);
  Result<Step> end_stop(DataMove move);
  Result<Step> end_copy(DataMove move);
  Result<Step> end_install(DataMove move);
  RelocateServices give_up(DataMove move, const Error& cause) const;

  // The stages after it.
  Step conclude(const DataMove& move);
  Step end_open(DataMove move);
  Step end_start(DataMove move) const;
  RelocateServices go_back(DataMove move, const std::string& cause) const;

  const Store& store_;
  const SummarizeContainer summarize_;
  std::map<std::string, Watch> watches_;  // by the move's ID
  // These two belong to the running tick().
  Instant now_{};
  std::vector<StorageCall> calls_;
};

}  // namespace shoal::manager::control
