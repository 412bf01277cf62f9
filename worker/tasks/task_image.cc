#include "worker/tasks/task_image.h"

#include <algorithm>
#include <map>

#include "base/runtime/log.h"
#include "model/registry.h"
#include "model/wire/registry_auth.h"
#include "worker/runtime/images/registry_errors.h"

namespace shoal::worker {
namespace {

bool is_by_digest(const std::string& reference) { return reference.find('@') != std::string::npos; }

// Calls `attempt` with each login until one succeeds, because another service's login may be wrong.
template <typename Attempt>
Status with_each_login(const TaskImage& image, const Attempt& attempt) {
  if (image.logins.empty()) return attempt(containers::RegistryAuth());
  Status status = ok_status();
  for (const manager::RegistryCredentials& login : image.logins) {
    status = attempt(manager::wire::to_registry_auth(login));
    if (status) break;
    const ErrorClass code = status.error().code;
    // Some registries hide a repository from a user who may not read it.
    if (code != ErrorClass::kUnauthenticated && code != ErrorClass::kNotFound) break;
  }
  return status;
}

// The remedy comes before the registry's text, because a task's message may be truncated.
Error task_pull_error(const std::string& name, bool pinned, const Error& error) {
  std::string remedy = "use an image from a registry, or run `shoal load` on this node";
  if (error.code == ErrorClass::kUnauthenticated) {
    remedy = "run `shoal login " + manager::image_registry(name) +
             "` and `shoal service update --with-registry-auth` on a manager";
  } else if (is_rate_limit(error)) {
    remedy = "the registry limits the rate of pulls, so wait, or use a login or a mirror";
  } else if (pinned) {
    remedy = "this node must pull the digest that the service is pinned to";
  }
  return {error.code, "No such image: " + name + ": " + remedy + " (" + error.message + ")"};
}

Status pull_task_image(Images& images, const TaskImage& image) {
  const std::string name = image.reference.substr(0, image.reference.find('@'));
  const bool pinned = is_by_digest(image.reference);
  containers::PullImageRequest request;
  request.set_name(image.reference);
  // `shoal pull --insecure` of the tag has allowed plain HTTP for this image.
  if (const auto tagged = images.find(name); tagged && tagged->pulled_by) {
    request.set_insecure(tagged->pulled_by->insecure());
  }
  const Status pulled = with_each_login(image, [&](containers::RegistryAuth auth) -> Status {
    *request.mutable_auth() = std::move(auth);
    SHOAL_TRY(images.pull(request));
    return ok_status();
  });
  return pulled ? pulled : Status(task_pull_error(name, pinned, pulled.error()));
}

}  // namespace

std::string image_of_task(const AssignedTask& task) {
  return manager::pinned_image(task.spec.image, task.spec.image_digest);
}

TaskImage image_to_fetch(const Catalogue& catalogue, const std::string& reference) {
  TaskImage out{reference};
  std::map<std::pair<ServiceId, uint64_t>, bool> had_container;
  for (const auto& [id, assigned] : catalogue.tasks()) {
    const manager::Task& task = assigned.task;
    const bool has_container = !task.status.container.empty();
    if (image_of_task(assigned) != reference || (task.is_over() && !has_container)) continue;
    had_container[{task.service_id, task.revision}] |= has_container;
    const auto& login = assigned.registry_credentials;
    if (login && std::ranges::count(out.logins, *login) == 0) out.logins.push_back(*login);
  }
  out.refresh = !is_by_digest(reference) &&
                std::ranges::any_of(had_container, [](const auto& each) { return !each.second; });
  return out;
}

TaskImage image_to_find(const Catalogue& catalogue, const TaskId& id,
                        const std::string& reference) {
  const auto own = catalogue.tasks().find(id);
  const auto had_container = [&own](const auto& each) {
    const manager::Task& task = each.second.task;
    return task.service_id == own->second.task.service_id &&
           task.revision == own->second.task.revision && !task.status.container.empty();
  };
  const bool begun =
      own != catalogue.tasks().end() && std::ranges::any_of(catalogue.tasks(), had_container);
  return {reference, !begun && !is_by_digest(reference), {}};
}

Result<std::string> fetch_task_image(Images& images, const TaskImage& image) {
  auto found = images.find(image.reference);
  if (!found) {
    if (found.error().code != ErrorClass::kNotFound) return found.error();
    SHOAL_TRY(pull_task_image(images, image));
  } else if (image.refresh && found->pulled_by) {
    const Status refreshed = with_each_login(image, [&](containers::RegistryAuth auth) {
      *found->pulled_by->mutable_auth() = std::move(auth);
      return images.refresh(*found);
    });
    if (!refreshed) {
      log::warn("tasks", "cannot check for a newer image, using the local one image={} error={}",
                image.reference, refreshed.error().message);
    }
  }
  return std::string();
}

Result<std::string> find_task_image(Images& images, const TaskImage& image) {
  const auto found = SHOAL_TRY(images.find(image.reference));
  if (image.refresh && found.pulled_by) {
    return unavailable("the registry may have a newer " + image.reference);
  }
  return std::string();
}

}  // namespace shoal::worker
