#include "diagnose/observe/host/task_images.h"

#include <map>

#include "base/template/value.h"
#include "containers/engine/containers.h"
#include "proto/containers.pb.h"
#include "worker/tasks/task_container.h"

namespace shoal::diagnose::host_check {
namespace {

// Nodes of different versions compare this digest, so its input must not change.
std::string content_digest_of(const worker::ImageConfig& image) {
  using gotemplate::Value;
  const worker::ImageHealth& health = image.health;
  Value content = Value::array({image.working_dir, image.user, image.stop_signal, health.interval,
                                health.timeout, health.start_period, health.retries});
  for (const std::vector<std::string>* list :
       {&image.diff_ids, &image.entrypoint, &image.command, &image.env, &image.exposed,
        &image.volumes, &health.test}) {
    content.push(Value::Array(list->begin(), list->end()));
  }
  return worker::digest_of(content.json());
}

}  // namespace

std::vector<agent::TaskImage> list_task_images(const AgentContext& node) {
  // This keeps the answer below 800 kB, even if each task has another image.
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
  for (agent::TaskImage& image : images) {
    const auto config = node.containers.images().config_of(image.image_id());
    if (config) image.set_content_digest(content_digest_of(**config));
  }
  return images;
}

}  // namespace shoal::diagnose::host_check
