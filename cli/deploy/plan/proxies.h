// Finds the reverse proxies that would lose their routes on a cluster. Pure.
//
// Such a proxy lists containers through the Docker socket, which has only those of one node.
#pragma once

#include "cli/deploy/plan/stack.h"

namespace shoal::cli::deploy {

bool is_routed_by_traefik(const Value& spec);
void warn_of_local_discovery(Stack& stack, const Facts& facts);

}  // namespace shoal::cli::deploy
