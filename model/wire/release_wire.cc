#include "model/wire/release_wire.h"

#include "model/wire/checks.h"
#include "model/wire/common_wire.h"

namespace shoal::manager::wire {
namespace {

services::Release write_release(const Release& release) {
  services::Release out;
  out.set_number(release.number);
  out.set_created_at(release.created_at.nanoseconds);
  out.set_outcome(static_cast<services::Release::Outcome>(release.outcome));
  for (const auto& [name, service] : release.services) {
    services::Release::Service& added = (*out.mutable_services())[name];
    added.set_changed_in(service.code.changed_in);
    added.set_image(service.code.image);
    added.mutable_dependencies()->Assign(service.dependencies.begin(), service.dependencies.end());
  }
  for (const auto& [id, version] : release.files) (*out.mutable_files())[id.str()] = version;
  out.set_document(release.document);
  out.set_replaced(release.replaced);
  return out;
}

Result<Release> read_release(const services::Release& release) {
  if (!services::Release::Outcome_IsValid(release.outcome())) {
    return invalid_argument("unknown outcome of a release");
  }
  Release out{release.number(), {release.created_at()}};
  out.outcome = static_cast<ReleaseOutcome>(release.outcome());
  for (const auto& entry : release.services()) {
    const services::Release::Service& service = entry.second;
    out.services[entry.first] = {{service.changed_in(), service.image()},
                                 {service.dependencies().begin(), service.dependencies().end()}};
  }
  for (const auto& entry : release.files()) {
    const TaskFileId id = SHOAL_TRY(TaskFileId::parse(entry.first));
    out.files[id] = entry.second;
  }
  out.document = release.document();
  out.replaced = release.replaced();
  if (out.bytes() <= kMaxReleaseBytes) return out;
  return resource_exhausted("the settings of the release's services exceed 1 MiB");
}

}  // namespace

services::ProjectHistory to_wire(const ProjectHistory& history) {
  services::ProjectHistory out;
  out.set_project(history.project);
  for (const Release& release : history.releases) *out.add_releases() = write_release(release);
  out.set_target(history.target);
  out.set_returning(history.returning);
  out.set_version(history.version);
  put_unknown(history.unknown, out);
  return out;
}

Result<ProjectHistory> from_wire(const services::ProjectHistory& history) {
  ProjectHistory out;
  out.project = SHOAL_TRY(text(history.project(), "a project's name", kMaxText));
  out.releases = SHOAL_TRY(list<Release>(history.releases(), "releases", kMaxList, read_release));
  out.target = history.target();
  out.returning = history.returning();
  out.version = history.version();
  out.unknown = SHOAL_TRY(unknown_of(history));
  return out;
}

services::ReleaseStep to_wire(const RecordRelease& step) {
  services::ReleaseStep out;
  out.set_project(step.project);
  out.set_kind(static_cast<services::ReleaseStep::Kind>(step.kind));
  *out.mutable_release() = write_release(step.release);
  return out;
}

Result<RecordRelease> from_wire(const services::ReleaseStep& step) {
  if (!services::ReleaseStep::Kind_IsValid(step.kind())) {
    return invalid_argument("unknown step of a release");
  }
  RecordRelease out;
  out.project = SHOAL_TRY(text(step.project(), "a project's name", kMaxText));
  out.kind = static_cast<RecordRelease::Kind>(step.kind());
  out.release = SHOAL_TRY(read_release(step.release()));
  return out;
}

}  // namespace shoal::manager::wire
