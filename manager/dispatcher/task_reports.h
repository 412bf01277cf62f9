// TaskReports: what nodes say of their tasks, on its way into the store.
//
// A node's reports become one command, and the next one kPushInterval later at the earliest,
// however much it says. What the store would pass over is dropped here. A command that is lost is
// not tried again: the node sees in its assignments that its word did not arrive, and repeats it.
//
// Times in the store are the leader's, which counts delays of restarts and updates from them: of
// a node's clock only the differences are believed.
//
// Pure, as the Dispatcher that it is a part of.
#pragma once

#include <map>
#include <vector>

#include "base/ports/ports.h"
#include "manager/store/store.h"
#include "model/command.h"

namespace shoal::manager {

// Changes are told, and reports proposed, as often as this: the first after a pause at once.
inline constexpr Duration kPushInterval = std::chrono::milliseconds(20);
// Of one command. With sentences of 1 KiB each they fit into a raft entry of 1.5 MiB.
inline constexpr size_t kMaxReported = 512;

class TaskReports {
 public:
  explicit TaskReports(const Store& store) : store_(store) {}

  void take(const NodeId& node, std::vector<TaskReport> reports, WallTime wall);
  void clear() { nodes_.clear(); }
  std::vector<ReportTasks> take_commands(Instant now);
  Instant next_deadline() const;

 private:
  struct Waiting {
    std::map<TaskId, TaskStatus> reports;  // of tasks that the node has
    Instant next;                          // command, at the earliest
  };

  const Store& store_;
  std::map<NodeId, Waiting> nodes_;  // that said something lately
};

}  // namespace shoal::manager
