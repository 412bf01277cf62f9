#include "cli/deploy/release_log.h"

#include "cli/deploy/plan/release_document.h"
#include "cli/deploy/plan/release_report.h"
#include "model/container/project.h"
#include "model/wire/release_wire.h"

namespace shoal::cli::deploy {

using manager::ProjectHistory;
using manager::Release;
using StepKind = manager::RecordRelease::Kind;

Result<ProjectHistory> read_history(Client& client, const std::string& project,
                                    uint64_t with_document) {
  control::GetReleasesRequest request;
  request.set_project(project);
  request.set_with_document(with_document);
  const auto found = SHOAL_TRY(client.call(kGetReleases, request));
  ProjectHistory history = SHOAL_TRY(manager::wire::from_wire(found.history()));
  history.project = project;
  return history;
}

Status ReleaseLog::record(StepKind kind, Release release) {
  if (release.bytes() > manager::kMaxReleaseBytes) {
    return resource_exhausted("the settings of the project's services exceed 1 MiB");
  }
  control::RecordReleaseRequest request;
  *request.mutable_step() =
      manager::wire::to_wire(manager::RecordRelease{project_, kind, std::move(release)});
  SHOAL_TRY(client_.call(kRecordRelease, request));
  return ok_status();
}

Result<std::string> ReleaseLog::begin_deployment(Plan& plan, const Facts& facts) {
  ProjectHistory history = SHOAL_TRY(read_history(client_, project_));
  const manager::ProjectCode running = running_code(facts, project_);
  Status stored = ok_status();
  if (history.releases.empty() && !running.empty()) {
    history.releases.push_back(adopted_release(facts, plan.stack));
    history.target = history.releases.back().number;
    stored = record(StepKind::kAdd, history.releases.back());
  }
  Release next = planned_release(plan, facts, next_release_number(history, running));
  const Release* const live = history.live(running);
  if (stored && live != nullptr && live->services == next.services) {
    const ProjectHistory again = SHOAL_TRY(read_history(client_, project_, live->number));
    const Release* const whole = again.find(live->number);
    if (whole != nullptr && is_same_release(*whole, next)) {
      number_ = live->number;
      was_good_ = live->is_good();
      return std::string();
    }
  }
  const uint64_t number = next.number;
  if (stored) stored = record(StepKind::kAdd, std::move(next));
  if (stored) number_ = number;
  if (stored) return std::string();
  if (stored.error().code != ErrorClass::kResourceExhausted) return stored.error();
  return "no rollback can return to this deployment, because " + stored.error().message;
}

Result<std::map<manager::TaskFileId, uint64_t>> ReleaseLog::newest_versions() {
  std::map<manager::TaskFileId, uint64_t> versions;
  for (const services::FileKind kind : {services::SECRET, services::CONFIG}) {
    control::ListFilesRequest request;
    request.set_kind(kind);
    const auto list = SHOAL_TRY(client_.call(kListFiles, request));
    for (const services::File& file : list.files()) {
      if (!file.labels().contains(kStackLabel) || file.labels().at(kStackLabel) != project_)
        continue;
      versions[manager::TaskFileId(file.id())] = std::max<uint64_t>(file.data_version(), 1);
    }
  }
  return versions;
}

Status ReleaseLog::end_deployment(bool succeeded) {
  // A node that is down says nothing about a release that has worked.
  if (number_ == 0 || (was_good_ && !succeeded)) return ok_status();
  Release ended{number_};
  ended.outcome =
      succeeded ? manager::ReleaseOutcome::kSucceeded : manager::ReleaseOutcome::kFailed;
  ended.files = SHOAL_TRY(newest_versions());
  return record(StepKind::kEnd, std::move(ended));
}

std::string ReleaseLog::describe_after_failure() {
  const auto history = read_history(client_, project_);
  const auto list = client_.call(kListServices, control::ListServicesRequest());
  if (!history || !list) return "";
  manager::ProjectCode running;
  for (const control::ServiceState& state : list->services()) {
    const services::ServiceSpec& spec = state.service().spec();
    const auto& labels = spec.labels();
    if (labels.contains(kComposeProjectLabel) && labels.contains(kStackLabel) &&
        labels.at(kStackLabel) == project_) {
      running[spec.name()] = code_of(spec);
    }
  }
  return describe_failure(*history, running);
}

}  // namespace shoal::cli::deploy
