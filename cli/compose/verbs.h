// The verbs of `shoal compose` for a deployed project that have files of their own.
#pragma once

#include "cli/client/client.h"
#include "cli/compose/deployment.h"
#include "cli/deploy/cluster.h"
#include "cli/migrate/fleet.h"

namespace shoal::cli::compose {

struct Context {
  Client& client;
  migrate::Fleet& fleet;
  deploy::Cluster& cluster;
  const Deployment& deployment;
  const Arguments& arguments;  // of the verb
};

// These are in lifecycle.cc. Each returns when the tasks have followed.
Status stop_services(const Context& context, const Names& keys);
Status restart_services(const Context& context, const Names& keys);
// Each service must meet the conditions with which `dependents` depend on it.
Status start_services(const Context& context, const Names& keys, const Names& dependents);

Status print_logs(const Context& context, const Names& keys);

// Replaces this process with Compose. `own` has the flags before the verb, and `words` those after.
Status run_one_off(const Context& context, const Arguments& own, const Words& words);

}  // namespace shoal::cli::compose
