#include "cli/compose/live_jobs.h"

#include <algorithm>

#include "cli/deploy/plan/release_report.h"
#include "model/settings/service_codecs.h"

namespace shoal::cli::compose {
namespace {

const services::Service& stored_service(const Deployment& deployment, const std::string& key) {
  return deployment.services.at(key).state.service();
}

// The files may already describe another release, so every kept release counts too.
bool depends_on_any(const Deployment& deployment, const std::string& key, const Names& others) {
  const std::string& name = stored_service(deployment, key).spec().name();
  return std::ranges::any_of(others, [&](const std::string& other) {
    const auto lists_it = [&](const manager::Release& release) {
      const auto found = release.services.find(name);
      return found != release.services.end() &&
             std::ranges::count(found->second.dependencies,
                                stored_service(deployment, other).spec().name()) != 0;
    };
    return deployment.dependencies(key).find(other) != nullptr ||
           std::ranges::any_of(deployment.history.releases, lists_it);
  });
}

Names dependents_of_job(const Deployment& deployment, const std::string& job) {
  Names keys = {job};
  for (size_t size = 0; std::exchange(size, keys.size()) != keys.size();) {
    for (const auto& [key, seen] : deployment.services) {
      if (depends_on_any(deployment, key, keys)) keys.insert(key);
    }
  }
  keys.erase(job);
  if (!keys.empty()) return keys;
  for (const auto& [key, seen] : deployment.services) {
    if (!settings::is_job(seen.state.service().spec())) keys.insert(key);
  }
  return keys;
}

bool has_left(const manager::ProjectHistory& history, const services::Service& dependent,
              const services::Service& job) {
  const manager::ProjectCode both = {{job.spec().name(), deploy::code_of(job.spec())},
                                     {dependent.spec().name(), deploy::code_of(dependent.spec())}};
  // The specs that 0.5.0 has deployed do not name their releases.
  const auto is_unnumbered = [](const auto& each) { return each.second.changed_in == 0; };
  if (std::ranges::all_of(both, is_unnumbered) &&
      dependent.update().state() >= services::UpdateStatus::ROLLING_BACK &&
      dependent.updated_at() > job.updated_at()) {
    return true;
  }
  return !history.releases.empty() &&
         std::ranges::none_of(history.releases,
                              [&](const manager::Release& each) { return each.has_all(both); });
}

}  // namespace

std::string dependent_that_left(const Deployment& deployment, const std::string& key) {
  const services::Service& job = stored_service(deployment, key);
  if (!settings::is_job(job.spec()) || job.has_schedule()) return "";
  for (const std::string& other : dependents_of_job(deployment, key)) {
    if (has_left(deployment.history, stored_service(deployment, other), job)) return other;
  }
  return "";
}

}  // namespace shoal::cli::compose
