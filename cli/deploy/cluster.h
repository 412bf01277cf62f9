// Cluster: the calls with which a deployment changes the cluster and follows the result.
// fakes/ has the implementation for tests.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/types/time.h"
#include "cli/deploy/plan/facts.h"
#include "cli/migrate/engine.h"

namespace shoal::cli {
class Client;
}

namespace shoal::cli::deploy {

class Cluster {
 public:
  virtual ~Cluster() = default;

  virtual migrate::Engine& engine() = 0;
  virtual Result<Observation> observe(const std::string& service) = 0;
  // Returns the user's login for the image's registry as the header X-Registry-Auth, or "".
  virtual std::string registry_auth(const std::string& image) = 0;
  // Stores that login with the service. Unlike an update, this keeps the spec for a rollback.
  virtual Status renew_login(const Observation& seen) = 0;
  virtual Result<std::vector<std::string>> last_log_lines(const std::string& task) = 0;

  virtual Instant now() = 0;
  // Waits a moment between two polls.
  virtual void pause() = 0;
};

std::unique_ptr<Cluster> live_cluster(Client& client, migrate::Engine& engine);

}  // namespace shoal::cli::deploy
