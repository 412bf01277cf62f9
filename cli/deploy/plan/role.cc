#include "cli/deploy/plan/role.h"

#include <algorithm>

#include "cli/deploy/plan/proxies.h"
#include "model/project_services.h"

namespace shoal::cli::deploy {
namespace {

bool has_clients(const Draft& draft) {
  return !items_at(draft.service.spec, kPortsPath).empty() ||
         is_routed_by_traefik(draft.service.spec) || !draft.conditions_of_dependents().empty();
}

// The model lacks the services of a disabled profile, which still run and may be dependents.
bool may_have_hidden_dependents(const Draft& draft) {
  if (draft.deployed == nullptr ||
      entry_at(draft.deployed->spec(), "Labels", manager::kServerLabel) != "true") {
    return false;
  }
  std::set<std::string> names;
  for (const auto& [key, other] : members_at(draft.project.model, "services")) {
    names.insert(draft.project.name_of("services", key));
  }
  return std::ranges::any_of(draft.facts.services, [&](const auto& each) {
    return each.second.stack() == draft.stack.name && !names.contains(each.first);
  });
}

}  // namespace

void choose_role(Draft& draft) {
  draft.is_server = !draft.service.is_job() && (draft.keeps_former_defaults || has_clients(draft) ||
                                                may_have_hidden_dependents(draft));
  if (draft.keeps_former_defaults) return;
  put_entry(draft.service.spec, "Labels", manager::kServerLabel,
            draft.is_server ? "true" : "false");
}

bool may_start_first(const Draft& draft) {
  if (!draft.keeps_former_defaults) return draft.is_server;
  return draft.has_health_check() || has_clients(draft);
}

void resume_interrupted_tasks(Draft& draft, bool has_policy) {
  constexpr char kCondition[] = "TaskTemplate.RestartPolicy.Condition";
  const bool restarts = text_at(draft.service.spec, kCondition) != "none";
  const bool resumes = !draft.keeps_former_defaults && (restarts || !has_policy);
  if (resumes) put_entry(draft.service.spec, "Labels", manager::kResumeLabel, "true");
  if (restarts || draft.service.is_job()) return;
  draft.service.decisions.emplace_back(resumes ? "not restarted after an exit"
                                               : "never restarted, even after a drain or a reboot");
  if (resumes && text_at(draft.source, "restart").empty() && draft.deployed != nullptr &&
      text_at(draft.deployed->spec(), kCondition) != "none") {
    draft.warn(
        "no longer restarted after a failure, because it has no published ports, Traefik labels or "
        "dependents; to keep its restarts, add `restart: unless-stopped` or `restart: on-failure`");
  }
}

}  // namespace shoal::cli::deploy
