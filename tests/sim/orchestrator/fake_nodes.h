// FakeNodes: the workers. They run the tasks that are assigned to them, and the name of a task's
// image decides how it behaves. A node that is down reports nothing, and its tasks stay as they
// are.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "tests/sim/orchestrator/timeline.h"

namespace shoal::manager::service_sim {

struct Image {
  std::string_view name;
  Duration start_time;
  Duration stop_time;
  // A broken image ends in this state. Without a lifetime, it ends before it runs.
  std::optional<TaskState> ends_as = {};
  Duration lifetime = {};
};

// The healthy images come first.
std::span<const Image> images();
inline constexpr size_t kHealthyImages = 3;

class FakeNodes {
 public:
  explicit FakeNodes(const Timeline& timeline) : timeline_(timeline) {}

  // While images are repaired, no task fails, as when a missing dependency has come back.
  void set_repaired(bool repaired) { repaired_ = repaired; }
  std::vector<ReportTasks> take_reports();
  std::optional<WallTime> next_deadline();

 private:
  struct Step {
    WallTime at;
    TaskState state;
  };
  std::optional<Step> next_step(const TaskRecord& record);

  const Timeline& timeline_;
  bool repaired_ = false;
  std::map<TaskId, WallTime> stopping_since_;
};

ServicePort host_port(uint16_t published);
// Returns the status that a node reports when the task reaches `state`.
TaskStatus status_of(const Task& task, TaskState state, WallTime now);

}  // namespace shoal::manager::service_sim
