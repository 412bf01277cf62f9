#include "cli/migrate/remote_step.h"

#include "cli/client/client.h"
#include "proto/agent_migration.pb.h"

namespace shoal::cli::migrate {
namespace {

using agent::RunMigrationStepRequest;

constexpr uint32_t kStepCallSeconds = 15;  // more than a relayed call may take

}  // namespace

Result<RemoteStep> RemoteStep::start(Client& client, const std::string& node, const Value& input) {
  RemoteStep step(client, node);
  RunMigrationStepRequest request;
  request.set_step(input.json());
  step.id_ = SHOAL_TRY(step.call(std::move(request))).id();
  return step;
}

Result<agent::RunMigrationStepResponse> RemoteStep::call(RunMigrationStepRequest request) {
  request.set_id(id_);
  control::CallNodeRequest relayed;
  relayed.set_node_id(node_);
  relayed.set_method(kRunMigrationStep.name);
  relayed.set_request(request.SerializeAsString());
  const auto answer = SHOAL_TRY(client_->call(kCallNode, relayed, kStepCallSeconds));
  agent::RunMigrationStepResponse response;
  if (!response.ParseFromString(answer.response())) return data_loss("its answer is malformed");
  if (response.done()) output_ = response.output();
  return response;
}

Result<Value> RemoteStep::finish() {
  while (!output_) SHOAL_TRY(call({}));
  Value output = SHOAL_TRY(parse_document(*output_));
  if (const std::string error = text_at(output, "Error"); !error.empty()) {
    return internal_error(error);
  }
  return output;
}

}  // namespace shoal::cli::migrate
