// Keeps what a service relies on when it runs on one host, and names what a cluster does otherwise.
#include <algorithm>

#include "base/types/format.h"
#include "cli/deploy/plan/draft.h"

namespace shoal::cli::deploy {
namespace {

// Returns the settings through which the service uses other programs of its host.
std::vector<std::string> uses_of_host(const Draft& draft) {
  const Value& container = at(draft.service.spec, kContainerPath);
  const auto is_gateway = [](const std::string& line) { return line.starts_with("host-gateway "); };
  std::vector<std::string> uses;
  if (std::ranges::any_of(texts_at(container, "Hosts"), is_gateway)) {
    uses.emplace_back("extra_hosts: host-gateway");
  }
  if (text_at(container, "PidMode") == "host") uses.emplace_back("pid: host");
  if (text_at(container, "IpcMode") == "host") uses.emplace_back("ipc: host");
  return uses;
}

// A plan mentions only the settings that the file has. The manual lists the other differences.
void note_restarts(Draft& draft) {
  std::set<std::string>& caveats = draft.service.caveats;
  if (draft.is_server && draft.has_health_check() && !at(draft.source, "healthcheck").is_null()) {
    caveats.insert("healthcheck: an unhealthy task is stopped, so a slow start needs start_period");
  }
}

}  // namespace

// The node of a service's data has precedence, because the service has run there before.
void tie_to_host(Draft& draft) {
  if (draft.keeps_released_rules || !draft.volumes.empty() || !draft.binds.empty()) return;
  migrate::append(draft.host_ties, uses_of_host(draft));
}

// A variable without a value removes the image's variable of that name.
void unset_variables(Draft& draft) {
  if (draft.keeps_released_rules) return;
  for (const auto& [name, value] : members_at(draft.source, "environment")) {
    if (value.is_null()) draft.append(format("{}.Env", kContainerPath), literal(name));
  }
}

void note_caveats(Draft& draft) {
  std::set<std::string>& caveats = draft.service.caveats;
  if (!draft.service.is_job()) note_restarts(draft);
  const bool is_here = draft.node == draft.facts.self && draft.replicas() <= 1;
  if (is_here || !draft.host_ties.empty() || draft.has_own_placement()) return;
  for (const std::string& use : uses_of_host(draft)) {
    caveats.insert(use + " is the node of each task; choose it with deploy.placement");
  }
}

}  // namespace shoal::cli::deploy
