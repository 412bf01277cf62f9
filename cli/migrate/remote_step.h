// RemoteStep: one step (node/step.h) that runs on a node, as the leader relays its calls.
#pragma once

#include <optional>
#include <string>
#include <string_view>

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
  // With a name in `stream`, the step gets a byte stream (proto/agent_migration.proto).
  static Result<RemoteStep> start(Client& client, const std::string& node, const Value& input,
                                  const std::string& stream = "");

  bool has_ended() const { return output_.has_value(); }
  // These two wait a few seconds at most for each call. They do nothing once the step has ended.
  Result<std::string> read();
  // Empty data only keeps the stream alive.
  Status write(std::string_view data);
  // Closes the stream, and waits for the step's output.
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
