// Carries out a plan. Services that do not depend on each other are deployed concurrently, and a
// failure holds back only the services that depend on the failed one.
//
// The cluster is the only state. A rollout that is killed at any point is therefore completed by a
// new plan. It never removes a volume.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cli/deploy/cluster.h"
#include "cli/deploy/plan/plan.h"
#include "cli/deploy/plan/watch.h"

namespace shoal::cli::deploy {

struct TaskLog {
  std::string task;  // its ID
  std::vector<std::string> lines;
  std::string problem;  // why the lines could not be read
};

struct Outcome {
  std::map<std::string, Observation> deployed;  // by the service's key, as the next two members
  std::map<std::string, Watch::Verdict> failures;
  std::map<std::string, TaskLog> logs;  // of the tasks that explain the failures
  NodeAnswers nodes;
  std::vector<std::string> held_back;  // Their changes wait, because a dependency has failed.
  std::vector<std::string> warnings;
};

// `show` receives all lines of progress whenever one may have changed. `timeout` is as in Watch.
// Returns an error only if no service could be sent.
Result<Outcome> roll_out(const Plan& plan, const Facts& facts, Cluster& cluster, Duration timeout,
                         const std::function<void(const std::vector<std::string>&)>& show);

}  // namespace shoal::cli::deploy
