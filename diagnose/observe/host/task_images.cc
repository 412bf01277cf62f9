#include "diagnose/observe/host/task_images.h"

#include <map>

#include "proto/containers.pb.h"
#include "worker/runtime/containers.h"
#include "worker/tasks/task_container.h"

namespace shoal::diagnose::host_check {

std::vector<agent::TaskImage> list_task_images(const AgentContext& node) {
  // This keeps the answer below 500 kB, even if each task has another image.
  constexpr size_t kMaxReportedTasks = 4096;
  const Result<containers::ListResponse> running = node.containers.reports().list({});
  if (!running) return {};
  std::vector<agent::TaskImage> images;
  std::map<std::string, size_t> places;
  size_t reported = 0;
  for (const containers::Container& container : running->containers()) {
    const auto task = container.spec().labels().find(worker::kTaskLabel);
    if (task == container.spec().labels().end()) continue;
    if (++reported > kMaxReportedTasks) break;
    const auto [place, is_new] = places.emplace(container.image_digest(), images.size());
    if (is_new) images.emplace_back().set_image_id(container.image_digest());
    images[place->second].add_task_ids(task->second);
  }
  return images;
}

}  // namespace shoal::diagnose::host_check
