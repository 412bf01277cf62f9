// Asks the nodes whether the services that run can also serve their clients.
#pragma once

#include "cli/deploy/cluster.h"

namespace shoal::cli::deploy {

struct Verification {
  NodeAnswers nodes;
  std::map<std::string, std::string> failures;  // by the service's key
  std::vector<std::string> warnings;
};

// It repeats its questions for a few seconds while a port is closed or has no listener.
Verification verify(const std::map<std::string, Observation>& deployed, const Facts& facts,
                    Cluster& cluster);

}  // namespace shoal::cli::deploy
