#include "containers/exec/exec_hangup.h"

#include <csignal>

#include "model/task_exec_limits.h"

namespace shoal::worker {
namespace {

// containerd signals only the process itself. runc makes each exec the leader of a process group.
void signal_exec_group(Containerd& containerd, const std::string& container,
                       const std::string& exec, int signal) {
  containerd::GetTaskRequest request;
  request.set_container_id(container);
  request.set_exec_id(exec);
  const auto found = containerd.call(kGetTask, request);
  if (!found || found->process().status() == containerd::STOPPED) return;
  const auto pid = static_cast<pid_t>(found->process().pid());
  if (pid > 1) kill(-pid, signal);
}

}  // namespace

void hang_up_exec(Containerd& containerd, Crew& crew, const std::string& container,
                  const std::string& exec) {
  signal_exec_group(containerd, container, exec, SIGHUP);
  crew.after(manager::kTaskExecGrace, [&containerd, container, exec] {
    signal_exec_group(containerd, container, exec, SIGKILL);
  });
}

}  // namespace shoal::worker
