// Everything outside the process that `shoal migrate` talks to: both clusters, their hosts and the
// operator. fakes/ has the implementation for tests.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cli/migrate/engine.h"
#include "cli/migrate/plan/situation.h"

namespace shoal::cli {
class Client;
}

namespace shoal::cli::migrate {

// The input of one step for each host (node/step.h).
using Steps = std::map<const Host*, Value>;
using StepResults = std::map<const Host*, Result<Value>>;

Value step_named(const char* name, Value::Object members = {});

class Fleet {
 public:
  virtual ~Fleet() = default;

  virtual Engine& swarm() = 0;
  virtual Engine& shoal() = 0;
  // Returns Shoal's nodes with their names, IDs and problems.
  virtual Result<std::vector<Host>> nodes() = 0;
  virtual Result<MovedPaths> moved_paths(const std::set<std::string>& paths) = 0;
  // Waits until the nodes have had the time to report new problems.
  virtual void wait_for_warnings() = 0;
  // The steps run concurrently. This waits for all of them. Each error names its host.
  virtual StepResults try_steps(const Steps& steps) = 0;
  // Returns the operator's login as the header X-Registry-Auth, or an empty string.
  virtual Result<std::string> registry_auth(const std::string& image) = 0;
  virtual bool ask(const std::string& warning) = 0;
};

std::unique_ptr<Fleet> live_fleet(Client& client);

}  // namespace shoal::cli::migrate
