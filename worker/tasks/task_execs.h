// TaskExecs runs the commands of `shoal service exec` in this node's tasks (agent_exec.proto).
//
// Input and output stay in the process's pipes until a step moves one chunk, so a slow reader
// blocks the writer and nothing queues up here. Each step renews the exec's lease. When the lease
// expires or the daemon stops, the process is stopped as if its client had hung up.
//
// Thread rule: any thread. serve() blocks for a few seconds, and belongs on the runtime's pool.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "base/types/result.h"
#include "proto/agent_exec.pb.h"

namespace shoal::worker {

class Containers;
class TaskProcess;

class TaskExecs : public std::enable_shared_from_this<TaskExecs> {
 public:
  explicit TaskExecs(Containers& runtime) : runtime_(runtime) {}

  Result<agent::TaskExecResponse> serve(const agent::TaskExecRequest& request);

 private:
  struct Entry {
    std::shared_ptr<TaskProcess> process;
    bool renewed = true;  // since the last check of its lease
  };

  Status start(const agent::TaskExec& exec, const agent::TaskExecRequest::Start& start);
  // Both return null for an unknown exec.
  std::shared_ptr<TaskProcess> renew(const std::string& id);
  std::shared_ptr<TaskProcess> take(const std::string& id);
  void check_lease(const std::string& id, int idle_checks);

  Containers& runtime_;
  std::mutex mutex_;  // guards execs_
  std::map<std::string, Entry> execs_;
};

}  // namespace shoal::worker
