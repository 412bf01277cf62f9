// Tells a project's servers from its other services. Pure.
//
// A server is no job, and has published ports, Traefik's labels or dependents. Only a server gets a
// cluster's defaults, because a restart or a second copy may repeat the work of any other service.
#pragma once

#include "cli/deploy/plan/draft.h"

namespace shoal::cli::deploy {

// Sets Draft::is_server and its label. The ports and the labels must be translated.
void choose_role(Draft& draft);

bool may_start_first(const Draft& draft);

// Lets a drain, a lost node or a reboot bring back a task, unless `deploy.restart_policy` forbids
// all restarts. The restart policy must be chosen. `has_policy` means that the file has that key.
void resume_interrupted_tasks(Draft& draft, bool has_policy);

}  // namespace shoal::cli::deploy
