// TaskRuntime is what a TaskRunner needs from the node's images and containers.
//
// Thread rule: the strand calls it. No method blocks. A callback is called at most once, on any
// thread, and possibly after the runtime has been destroyed. It is dropped if the daemon is
// stopping, because a failure would then not be the task's.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "containers/files/given_files.h"
#include "containers/table/container_table.h"
#include "model/copy_orders.h"
#include "worker/tasks/task_image.h"

namespace shoal::worker {

class Containers;

class TaskRuntime {
 public:
  // The string is the container's ID after create(), and otherwise empty.
  using Done = std::function<void(Result<std::string>)>;
  using Listed = std::function<void(Result<std::vector<ContainerNews>>)>;
  // It may take a fraction of a second, so it must not be called on the strand.
  using ExpandFiles = std::function<Result<std::vector<GivenFile>>()>;
  // It is called on any thread, as the last thing before the program is run. An error undoes the
  // start.
  using MayRun = std::function<Status()>;

  virtual ~TaskRuntime() = default;
  virtual size_t cpus() const = 0;
  // Lists all containers, and reports each later change to `listener`, on any thread. It fails
  // with kNotFound only if containerd is unreachable and the host has no containers.
  virtual void follow(ContainerTable::Listener listener, Listed done) = 0;
  // See fetch_task_image() and find_task_image().
  virtual void fetch(TaskImage image, Done done) = 0;
  virtual void find(TaskImage image, Done done) = 0;
  // Both calls fail unless judge_copy() accepts the container's storage; see CopyMarks::admit().
  virtual void create(containers::ContainerSpec spec, manager::CopyOrders orders, Done done) = 0;
  // The container first takes over the files of one of the `earlier` ones; see take_layer().
  virtual void start(std::string id, std::vector<std::string> earlier, manager::CopyOrders orders,
                     ExpandFiles files, MayRun may_run, Done done) = 0;
  virtual void stop(std::string id, Done done) = 0;
  // Removes the container together with its anonymous volumes.
  virtual void remove(std::string id, Done done) = 0;
  // See Containers::abandon_task().
  virtual void abandon(std::string id, bool keep_container, Done done) = 0;
};

// Both arguments must outlive the result and the operations that it has started.
std::unique_ptr<TaskRuntime> make_task_runtime(Containers& containers, ImageSupply& supply);

}  // namespace shoal::worker
