// RemoteStep: one step (node/step.h) that runs on a node, as the leader relays its calls.
#pragma once

#include <optional>
#include <string>

#include "cli/migrate/plan/documents.h"

namespace shoal::agent {
class RunMigrationStepRequest;
class RunMigrationStepResponse;
}  // namespace shoal::agent

namespace shoal::cli {
class Client;
}

namespace shoal::cli::migrate {

class RemoteStep {
 public:
  static Result<RemoteStep> start(Client& client, const std::string& node, const Value& input);

  // Waits for the step's output.
  Result<Value> finish();

 private:
  RemoteStep(Client& client, std::string node) : client_(&client), node_(std::move(node)) {}

  Result<agent::RunMigrationStepResponse> call(agent::RunMigrationStepRequest request);

  Client* client_;
  std::string node_;
  std::string id_;
  std::optional<std::string> output_;
};

}  // namespace shoal::cli::migrate
