// TaskExecs runs the commands of `shoal service exec` in this node's tasks (agent_exec.proto).
// The connections of `shoal port-forward` take the same steps, and so do the commands with
// `--node`.
//
// Input and output take a stream (streamed_channel.h), or for a manager of 0.6.0 the steps. Either
// way, a slow reader blocks the writer. Each step renews the exec's lease. When the lease expires
// or the daemon stops, the process is stopped as if its client had hung up.
//
// Thread rule: any thread. serve() blocks for a few seconds.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "base/types/result.h"
#include "proto/agent_exec.pb.h"
#include "worker/tasks/streamed_channel.h"

namespace shoal::worker {

class Containers;

class TaskExecs : public std::enable_shared_from_this<TaskExecs> {
 public:
  TaskExecs(Containers& runtime, ExecStreamPorts streams)
      : runtime_(runtime), streams_(std::move(streams)) {}

  Result<agent::TaskExecResponse> serve(const agent::TaskExecRequest& request);
  // Lets the later steps read the answer to a query. It counts as a connection.
  Status add_query(const agent::TaskExecRequest& start, const std::shared_ptr<TaskChannel>& output);

 private:
  struct Entry {
    std::shared_ptr<TaskChannel> process;
    bool renewed = true;  // since the last check of its lease
    bool is_connection = false;
  };

  Status start(const agent::TaskExec& exec, const agent::TaskExecRequest::Start& start);
  // Calls `open` if the node has room, and begins the lease and the stream.
  Status add(const std::string& id, const std::string& stream_to, bool is_connection,
             const std::function<Result<std::shared_ptr<TaskChannel>>()>& open);
  // Both return null for an unknown exec.
  std::shared_ptr<TaskChannel> renew(const std::string& id);
  std::shared_ptr<TaskChannel> take(const std::string& id);
  void check_lease(const std::string& id, int idle_checks);

  Containers& runtime_;
  const ExecStreamPorts streams_;
  std::mutex mutex_;  // guards execs_
  std::map<std::string, Entry> execs_;
};

}  // namespace shoal::worker
