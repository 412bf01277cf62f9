#include "containers/writers/writer_rules.h"

#include <algorithm>

#include "base/types/error_reason.h"
#include "containers/host/mount_table.h"

namespace shoal::worker {
namespace {

using WriterKind = StorageWriter::Kind;

Error second_writer(const std::string& message) {
  return conflict(message).because(ErrorReason::kSecondWriter);
}

bool is_tasks_server(const StorageWriter& container, const StorageWriter& task) {
  const bool same_command = container.command == task.command;
  if (container.unreadable) return same_command;
  if (container.service != task.service) return false;
  if (container.project != task.project && !task.unreadable) return false;
  return container.kind == WriterKind::kCompose || same_command;
}

bool may_be_renamed_server(const StorageWriter& container, const StorageWriter& task) {
  if (container.project.empty() || task.project.empty()) return false;
  return container.command == task.command && container.env == task.env;
}

bool is_renamed_server(const StorageWriter& container, const StorageWriter& task) {
  if (!may_be_renamed_server(container, task)) return false;
  const bool keeps_a_name =
      container.project == task.project ||
      task.service == task.project + container.service.substr(container.project.size());
  bool shares = false;
  for (const StorageWriter::Storage& each : container.storage) {
    const bool shared =
        std::ranges::count(task.storage, each.location, &StorageWriter::Storage::location) != 0;
    if (!shared && !each.anonymous) return false;
    // A bind follows a renamed directory, whereas another project names a volume on purpose.
    shares = shares || (shared && (keeps_a_name || !each.location.ends_with("/_data")));
  }
  return shares;
}

bool share_storage(const StorageWriter& one, const StorageWriter& other) {
  for (const StorageWriter::Storage& a : one.storage) {
    for (const StorageWriter::Storage& b : other.storage) {
      if (lies_within(a.location, b.location) || lies_within(b.location, a.location)) return true;
    }
  }
  return false;
}

Error task_must_wait(const StorageWriter& starting, const StorageWriter& running) {
  if (starting.exited) {
    return second_writer("cannot start the container of an ended task, because container " +
                         running.name + " has its storage open: use `shoal service exec " +
                         starting.service + " COMMAND`");
  }
  const std::string text =
      "waiting for container " + running.name + ", which has this task's storage open";
  if (running.unreadable) {
    return second_writer(text +
                         " and whose record is unreadable: on this node, `shoal rm --force " +
                         running.name + "` kills it and keeps its volumes");
  }
  if (running.kind == WriterKind::kTask) return second_writer(text + ": its service was removed");
  return second_writer(text + ": run `shoal stop " + running.name + "` on this node");
}

}  // namespace

bool may_be_second_writer(const StorageWriter& starting, const StorageWriter& running) {
  const bool starts_task = starting.kind == WriterKind::kTask;
  if (starts_task && running.kind == WriterKind::kTask) {
    return running.service_removed ||
           (starting.slot == running.slot && (running.unreadable || starting.exited));
  }
  const StorageWriter& task = starts_task ? starting : running;
  const StorageWriter& container = starts_task ? running : starting;
  return task.kind == WriterKind::kTask &&
         (is_tasks_server(container, task) || may_be_renamed_server(container, task));
}

Status check_second_writer(const StorageWriter& starting, const StorageWriter& running) {
  if (!may_be_second_writer(starting, running)) return ok_status();
  if (starting.kind == WriterKind::kTask) {
    const bool precedes = running.kind == WriterKind::kTask || is_tasks_server(running, starting) ||
                          is_renamed_server(running, starting);
    if (precedes && share_storage(starting, running)) return task_must_wait(starting, running);
    return ok_status();
  }
  if (!is_tasks_server(starting, running) && !is_renamed_server(starting, running))
    return ok_status();
  if (!running.service_removed) return service_is_deployed(starting, running.service);
  if (!share_storage(starting, running)) return ok_status();
  return second_writer(
      "cannot start container " + starting.name + ", because task " + running.name +
      " of a removed service still has its storage open: " +
      (running.unreadable ? "`shoal rm --force " + running.name + "` kills it and keeps its volumes"
                          : "try again when it has stopped"));
}

Error service_is_deployed(const StorageWriter& starting, const std::string& service) {
  const std::string text = "cannot start container " + starting.name +
                           ", because its server is deployed as service " + service +
                           ", and a second copy could damage its data: ";
  if (starting.kind == WriterKind::kOneOff) {
    return second_writer(text + "give `compose run` another command, or use `shoal service exec " +
                         service + " COMMAND`");
  }
  return second_writer(text +
                       "apply changes with `shoal deploy`, and run a command with `shoal compose "
                       "run --no-deps SERVICE COMMAND`");
}

}  // namespace shoal::worker
