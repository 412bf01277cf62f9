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

// Lets a drain, a lost node or a reboot bring back a task, unless the file forbids all restarts.
// The restart policy must be chosen. `by_default` means that the file says nothing about it.
void resume_interrupted_tasks(Draft& draft, bool by_default);

}  // namespace shoal::cli::deploy
