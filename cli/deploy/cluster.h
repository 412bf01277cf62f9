// Cluster: the calls with which a deployment changes the cluster and follows the result.
// fakes/ has the implementation for tests.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/types/time.h"
#include "cli/deploy/plan/open_ports.h"
#include "cli/migrate/engine.h"
#include "proto/finding.pb.h"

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
  // With `start`, the managers also start the tasks that were stopped or have ended.
  virtual Status refresh(const Observation& seen, bool start) = 0;
  // Makes an earlier version of a secret or config the newest. `stored` is its document.
  virtual Status restore_file(const FileKind& kind, const Value& stored, uint64_t version) = 0;
  virtual Result<std::vector<std::string>> last_log_lines(const std::string& task) = 0;
  // Asks the nodes with these IDs whether they forward the ports.
  virtual NodeAnswers trace_ports(const std::vector<std::string>& nodes,
                                  const std::vector<MeshPort>& ports) = 0;
  // Returns what `doctor` finds about the listeners and the binds of the services' tasks.
  virtual Result<std::vector<diagnose::Finding>> examine_tasks(
      const std::vector<std::string>& services) = 0;

  virtual Instant now() = 0;
  // Waits a moment between two polls.
  virtual void pause() = 0;
};

std::unique_ptr<Cluster> live_cluster(Client& client, migrate::Engine& engine);

}  // namespace shoal::cli::deploy
