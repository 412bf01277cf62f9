#include "manager/store/release_records.h"

#include <algorithm>

#include "model/container/project.h"
#include "model/project_services.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

Status check_room_for(const Store& store, const Release& added) {
  size_t bytes = added.bytes();
  for (const auto& [project, history] : store.histories()) {
    for (const Release& release : history.releases) bytes += release.bytes();
  }
  if (bytes <= kMaxBytesOfAllReleases) return ok_status();
  return resource_exhausted("the releases of all projects exceed 64 MiB");
}

Status add_release(const Store& store, Release added, const ProjectCode& running, WallTime now,
                   ProjectHistory& history) {
  const Release* const known = history.find(added.number);
  if (known != nullptr && known->services == added.services && known->document == added.document) {
    return ok_status();
  }
  if (added.number <= (history.releases.empty() ? 0 : history.releases.back().number)) {
    return conflict("another deployment of " + printable(history.project) +
                    " has begun: wait for its end, and deploy again");
  }
  SHOAL_TRY(check_room_for(store, added));
  if (added.outcome != ReleaseOutcome::kAdopted) added.created_at = now;
  const Release* before = history.live(running);
  if (before != nullptr && !before->is_good()) before = history.last_good_before(before->number);
  added.replaced = before == nullptr ? 0 : before->number;
  history.releases.push_back(std::move(added));
  return ok_status();
}

}  // namespace

std::string project_of_service(const ServiceSpec& spec) {
  return is_of_project(spec.labels) ? spec.labels.at(kStackLabel) : "";
}

std::vector<const Service*> services_of_project(const Store& store, const std::string& project) {
  std::vector<const Service*> out = store.services();
  std::erase_if(out, [&](const Service* each) {
    return project.empty() || project_of_service(each->spec) != project;
  });
  return out;
}

Result<std::vector<Change>> record_release(const Store& store, const RecordRelease& op,
                                           WallTime now, uint64_t index) {
  if (op.project.empty()) return invalid_argument("a release needs the name of its project");
  const auto stored = store.histories().find(op.project);
  ProjectHistory history =
      stored == store.histories().end() ? ProjectHistory{op.project} : stored->second;
  ProjectCode running;
  for (const Service* service : services_of_project(store, op.project)) {
    running[service->spec.name] = code_of(service->spec);
  }
  if (op.kind == RecordRelease::Kind::kAdd) {
    SHOAL_TRY(add_release(store, op.release, running, now, history));
  }
  const auto release = std::ranges::find(history.releases, op.release.number, &Release::number);
  if (release == history.releases.end()) {
    return not_found("project " + printable(op.project) + " has no release " +
                     std::to_string(op.release.number));
  }
  if (op.kind == RecordRelease::Kind::kEnd) {
    // No removal of a service would ever end these releases.
    if (running.empty() && history.releases.size() == 1)
      return std::vector<Change>{{history, true}};
    if (!release->is_good() && op.release.outcome != ReleaseOutcome::kUnfinished) {
      release->outcome = op.release.outcome;
      release->files = op.release.files;
    }
  }
  history.target = op.release.number;
  history.returning = op.kind == RecordRelease::Kind::kReturn;
  history.version = index;
  history.trim(running);
  return std::vector<Change>{{std::move(history), false}};
}

std::optional<Change> end_releases(const Store& store, const Service& removed) {
  const auto stored = store.histories().find(project_of_service(removed.spec));
  if (stored == store.histories().end() || services_of_project(store, stored->first).size() > 1) {
    return std::nullopt;
  }
  return Change{stored->second, true};
}

std::optional<Change> forget_replaced_secrets(const Store& store, const ServiceSpec& before,
                                              const ServiceSpec& next, uint64_t index) {
  const auto stored = store.histories().find(project_of_service(next));
  // A deployment and a rollback of the project change the release's label.
  if (stored == store.histories().end() || next.task != before.task ||
      next.labels == before.labels || changed_in(next.labels) != changed_in(before.labels)) {
    return std::nullopt;
  }
  const auto is_replaced = [&store](const auto& pin) {
    const TaskFile* const file = store.file(pin.first);
    return file != nullptr && file->kind == FileKind::kSecret && file->data_version != pin.second;
  };
  ProjectHistory history = stored->second;
  size_t forgotten = 0;
  for (Release& release : history.releases) forgotten += std::erase_if(release.files, is_replaced);
  if (forgotten == 0) return std::nullopt;
  history.version = index;
  return Change{std::move(history), false};
}

}  // namespace shoal::manager
