// ExecProcesses runs further processes in running containers, for users and for health checks. It
// creates a process and its pipes, starts it, notices its exit, and deletes it. It records the
// start and the exit of a user's process in the ExecTable. `exec` is always containerd's ID.
//
// Thread rule: any thread, with the table's lock free. That lock guards Container::execs. No method
// takes a container's turn, and start() shares its freezer lock.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/runtime/crew.h"
#include "base/runtime/unique_fd.h"
#include "containers/containerd/containerd.h"
#include "containers/exec/exec_table.h"
#include "containers/table/container_table.h"

namespace shoal::worker {

class ExecProcesses {
 public:
  using Waiter = std::function<void(Result<int32_t>)>;

  ExecProcesses(Containerd& client, ContainerTable& table, ExecTable& exec_table, Crew& crew)
      : containerd_(client), table_(table), exec_table_(exec_table), crew_(crew) {}

  // Creates the process without starting it, and returns its ID. `kind` is kUserExec or
  // kHealthExec.
  Result<std::string> prepare(const ContainerPtr& of, const containers::ExecRequest& request,
                              containers::ExecResponse& response, char kind,
                              const streams::Exec* recorded = nullptr);
  // Deletes the process as soon as it exits, and passes its exit code to `waiter`, if any.
  void detach(const ContainerPtr& of, const std::string& exec, Waiter waiter = {});
  // A process that fails to start is deleted.
  Status start(const ContainerPtr& of, const std::string& exec);
  void wait(const ContainerPtr& of, std::string exec, const Waiter& done);
  bool has_exited(const ContainerPtr& of, const std::string& exec) const;
  void kill(const ContainerPtr& of, const std::string& exec);
  // Reads and drops the output of a process whose client has left.
  void discard_output(const ContainerPtr& of, const std::string& exec, Duration waited = {});
  // Deletes the process and its pipes.
  void forget(const ContainerPtr& of, const std::string& exec);

  // A shim that starts an exec waits up to 30 s for a reader of its pipes, and meanwhile answers no
  // call about the container. If the reader was a daemon that died, the returned ones release it.
  std::vector<UniqueFd> open_output_pipes(const std::string& container_id) const;
  // During adoption. Cleans up after the processes that an earlier daemon started.
  void adopt(const ContainerPtr& of);
  // When the daemon stops. Answers all waiters with `error`.
  void fail_waiters(const Error& error);

 private:
  void watch(const ContainerPtr& of, const std::string& exec);
  void ended(const ContainerPtr& of, const std::string& exec, int32_t exit_code);
  void make_room_for_output(const ContainerPtr& of, const std::string& exec) const;
  void reap(const ContainerPtr& of, const std::string& exec, Duration waited = {});

  Containerd& containerd_;
  ContainerTable& table_;
  ExecTable& exec_table_;
  Crew& crew_;
};

}  // namespace shoal::worker
