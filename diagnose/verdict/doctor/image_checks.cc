#include "diagnose/verdict/doctor/image_checks.h"

#include <map>
#include <set>

#include "base/codec/shell_word.h"
#include "diagnose/verdict/doctor/wording.h"
#include "model/services.h"

namespace shoal::diagnose::doctor {
namespace {

constexpr size_t kMaxImagesInEvidence = 5;
constexpr size_t kShortImageIdLength = 19;  // This is "sha256:" and 12 digits.

struct TaskWithImage {
  const control::ListedTask* listed;
  std::string platform;
  std::string image_id;
  std::string content_digest;
};

// Each import or build of the same files gets another ID, because the ID covers the image's date.
bool have_one_image(const std::vector<TaskWithImage>& tasks) {
  std::set<std::string> ids;
  std::set<std::string> contents;
  for (const TaskWithImage& task : tasks) {
    ids.insert(task.image_id);
    contents.insert(task.content_digest);
  }
  return ids.size() <= 1 || (contents.size() == 1 && !contents.contains(""));
}

// Returns the digest to which the task's image is pinned, or an empty string.
std::string pinned_digest_of(const control::ListedTask& task) {
  const size_t digest = task.image().find("sha256:");
  return digest == std::string::npos ? task.image_digest() : task.image().substr(digest);
}

// Returns the first set of tasks that should have the same image and do not, or no tasks.
std::vector<TaskWithImage> find_differing_tasks(const services::Service& service,
                                                const std::vector<TaskWithImage>& tasks) {
  const services::UpdateStatus::State state = service.update().state();
  const bool updating =
      state == services::UpdateStatus::UPDATING || state == services::UpdateStatus::ROLLING_BACK;
  // A running update explains a difference between revisions, but none within one.
  std::map<std::pair<std::string, uint64_t>, std::vector<TaskWithImage>> groups;
  for (const TaskWithImage& task : tasks) {
    groups[{task.platform, updating ? task.listed->task().revision() : 0}].push_back(task);
  }
  for (const auto& [key, group] : groups) {
    std::set<std::string> digests;
    for (const TaskWithImage& task : group) digests.insert(pinned_digest_of(*task.listed));
    // The images under one digest differ only by platform, such as a variant of the CPU.
    if (!have_one_image(group) && (digests.size() > 1 || digests.contains(""))) return group;
  }
  return {};
}

std::string differing_images_remedy(const services::Service& service,
                                    const std::vector<TaskWithImage>& tasks) {
  const std::string name = reference_to(service.spec().name(), service.id());
  std::vector<TaskWithImage> current;
  for (const TaskWithImage& task : tasks) {
    if (task.listed->task().revision() == service.revision()) current.push_back(task);
  }
  if (have_one_image(current)) {
    const std::string tasks_command = "`shoal service ps --no-trunc " + name + "`";
    if (service.update().state() != services::UpdateStatus::PAUSED) {
      return "An update has not replaced all tasks. See " + tasks_command +
             ", and then run `shoal service update --force " + name + "`";
    }
    return "An update is paused. See " + tasks_command +
           ", and then correct the service with `shoal service update`, or run `shoal service "
           "rollback " +
           name + "`";
  }
  const std::string image = as_shell_word(service.spec().task().image());
  return "Pin the service to one image: run `shoal service update --image " + image + " " + name +
         "` on a manager that has the right image, or on any manager if a registry has it";
}

Finding differing_images_finding(const services::Service& service,
                                 const std::vector<TaskWithImage>& tasks) {
  std::map<std::string, Words> nodes_by_image;
  std::set<std::string> nodes;
  for (const TaskWithImage& task : tasks) {
    add_once(nodes_by_image[task.image_id], task.listed->node());
    nodes.insert(task.listed->node());
  }
  Words evidence;
  for (auto& [id, users] : nodes_by_image) {
    if (evidence.size() == kMaxImagesInEvidence) break;
    std::ranges::sort(users);
    evidence.push_back("Image " + id.substr(0, kShortImageIdLength) + " runs on " + listed(users));
  }
  std::string summary = "Tasks of service \"" + service.spec().name() + "\" run " +
                        counted(nodes_by_image.size(), "different image") + " on " +
                        tasks.front().platform;
  const bool paused = service.update().state() == services::UpdateStatus::PAUSED;
  const bool updated = std::ranges::all_of(tasks, [&](const TaskWithImage& task) {
    return task.listed->task().revision() == service.revision();
  });
  Finding finding =
      make_finding(Code::kTaskImagesDiffer,
                   as_sentences({std::move(summary), differing_images_remedy(service, tasks),
                                 std::move(evidence), Words(nodes.begin(), nodes.end())}));
  const std::string& name = service.spec().name();
  if (updated) return about_service(std::move(finding), name, "give `image` a new tag or a digest");
  if (!paused) return about_service(std::move(finding), name);
  return about_service(std::move(finding), name, "correct or revert the last change",
                       "An update is paused. See `shoal service ps --no-trunc " +
                           reference_to(name, service.id()) + "`, and ");
}

}  // namespace

Findings judge_images(const ServiceListing& listing, std::span<const NodeImages> nodes) {
  constexpr auto kRunningState = static_cast<uint32_t>(manager::TaskState::kRunning);
  std::map<std::string, const control::ListedTask*> running;
  for (const control::ListedTask& each : listing.tasks.tasks()) {
    const services::Task& task = each.task();
    if (task.status().state() == kRunningState && task.desired() == kRunningState) {
      running[task.id()] = &each;
    }
  }
  std::map<std::string, std::vector<TaskWithImage>> by_service;
  for (const NodeImages& node : nodes) {
    for (const agent::TaskImage& image : node.images) {
      for (const std::string& id : image.task_ids()) {
        const auto task = running.find(id);
        if (task == running.end()) continue;
        by_service[task->second->task().service_id()].push_back(
            {task->second, node.platform, image.image_id(), image.content_digest()});
      }
    }
  }
  Findings findings;
  for (const control::ServiceState& state : listing.services.services()) {
    const services::Service& service = state.service();
    const auto differing = find_differing_tasks(service, by_service[service.id()]);
    if (!differing.empty()) findings.push_back(differing_images_finding(service, differing));
  }
  return findings;
}

}  // namespace shoal::diagnose::doctor
