#include "cli/deploy/plan/release_report.h"

#include <algorithm>
#include <array>

#include "api/view/container_view.h"
#include "base/codec/shell_word.h"
#include "base/types/format.h"
#include "model/container/project.h"
#include "model/cron.h"
#include "model/needed_images.h"
#include "model/registry.h"

namespace shoal::cli::deploy {
namespace {

using manager::ProjectCode;
using manager::ProjectHistory;
using manager::Release;

const char* outcome_text(const Release& release) {
  constexpr std::array kTexts = {"unfinished", "succeeded", "failed", "adopted"};
  return kTexts.at(static_cast<size_t>(release.outcome));
}

std::string release_text(const Release& release) {
  const std::string text = "release " + std::to_string(release.number);
  return release.is_good() ? text : format("{} ({})", text, outcome_text(release));
}

std::string without_project(const ProjectHistory& history, const std::string& service) {
  const std::string prefix = history.project + "_";
  return service.substr(service.starts_with(prefix) ? prefix.size() : 0);
}

std::string rollback_advice(const ProjectHistory& history, const Release* release) {
  if (release == nullptr) return "";
  const std::string number = std::to_string(release->number);
  return format("To return every service to release {}, run `shoal project rollback -p {} {}`.\n",
                number, as_shell_word(history.project), number);
}

// Returns the newest release that has the service. A good one wins over all others.
const Release* newest_with(const ProjectHistory& history, const ProjectCode::value_type& service) {
  const Release* found = nullptr;
  for (const Release& release : history.releases) {
    const bool is_worse = found != nullptr && found->is_good() && !release.is_good();
    if (release.has(service.first, service.second) && !is_worse) found = &release;
  }
  return found;
}

// Returns the release to which a mixed project should go.
const Release* release_to_return_to(const ProjectHistory& history, const Release& target,
                                    const ProjectCode& running) {
  if (history.returning) return &target;
  if (!target.is_good()) return history.last_good_before(target.number);
  for (const auto& service : running) {
    if (target.has(service.first, service.second)) continue;
    const Release* const other = newest_with(history, service);
    if (other != nullptr && other->is_good()) return other;
  }
  return &target;
}

// Returns the services that the release has changed or added.
std::vector<std::string> changes_of(const ProjectHistory& history, const Release& release) {
  std::vector<std::string> names;
  for (const auto& [name, service] : release.services) {
    if (service.code.changed_in == release.number) names.push_back(without_project(history, name));
  }
  return names;
}

}  // namespace

manager::ServiceCode code_of(const services::ServiceSpec& spec) {
  const services::TaskSpec& task = spec.task();
  const std::string image = manager::pinned_image(task.image(), task.image_digest());
  return {manager::changed_in({spec.labels().begin(), spec.labels().end()}),
          manager::image_key(task.image_id().empty() ? image : task.image_id())};
}

bool is_deployed_for(const Deployed& deployed, const std::string& project) {
  return deployed.stack() == project &&
         !entry_at(deployed.spec(), "Labels", kComposeProjectLabel).empty();
}

ProjectCode running_code(const Facts& facts, const std::string& project) {
  ProjectCode running;
  for (const auto& [name, deployed] : facts.services) {
    if (is_deployed_for(deployed, project))
      running[name] = code_of(deployed.seen.state.service().spec());
  }
  return running;
}

std::string describe_mix(const ProjectHistory& history, const ProjectCode& running) {
  const Release* const target = history.live(running);
  if (target == nullptr || target->has_all(running)) return "";
  const Release* const back = release_to_return_to(history, *target, running);
  std::map<uint64_t, std::vector<std::string>, std::greater<>> groups;  // 0: no release
  for (const auto& service : running) {
    const bool is_new = target->has(service.first, service.second);
    const bool is_old = back != nullptr && back->has(service.first, service.second);
    if (is_new && is_old) continue;
    const Release* const own = is_new ? target : is_old ? back : newest_with(history, service);
    groups[own == nullptr ? 0 : own->number].push_back(without_project(history, service.first));
  }
  std::string text = "Project " + history.project + " is mixed:\n";
  for (const auto& [number, names] : groups) {
    text += format("  {}: {}\n",
                   number == 0 ? "no recorded release" : release_text(*history.find(number)),
                   listed(names));
  }
  return text + rollback_advice(history, back);
}

std::string describe_failure(const ProjectHistory& history, const ProjectCode& running) {
  const Release* const live = history.live(running);
  if (live == nullptr || running.empty()) return "";
  if (!live->has_all(running)) return describe_mix(history, running);
  const Release* const back = live->is_good() ? nullptr : history.last_good_before(live->number);
  if (!live->is_good() && back == nullptr) return "";
  return "All services have " + release_text(*live) + ".\n" + rollback_advice(history, back);
}

Value::Array history_rows(const ProjectHistory& history, const ProjectCode& running) {
  const Release* const live = history.live(running);
  Value::Array rows;
  for (const Release& release : history.releases) {
    const bool is_whole = release.has_all(running);
    const char* const state = &release != live ? "" : is_whole ? "yes" : "partly";
    rows.push_back(Value::object({{"Release", release.number},
                                  {"Deployed", manager::minute_text(release.created_at)},
                                  {"Outcome", outcome_text(release)},
                                  {"Live", state},
                                  {"Changed", shortened(changes_of(history, release))}}));
  }
  return rows;
}

}  // namespace shoal::cli::deploy
