#include "cli/migrate/remote_step.h"

#include "cli/client/client.h"
#include "proto/agent_migration.pb.h"

namespace shoal::cli::migrate {
namespace {

using agent::RunMigrationStepRequest;

constexpr uint32_t kStepCallSeconds = 15;  // more than a relayed call may take
// A relayed request has at most 256 KiB.
constexpr size_t kMaxWrittenBytes = size_t{240} << 10;
// Each call waits 3 seconds, and the stream of the other node ends after a minute without a call.
constexpr int kMaxStalledCalls = 15;

}  // namespace

Result<RemoteStep> RemoteStep::start(Client& client, const std::string& node, const Value& input,
                                     const std::string& stream) {
  RemoteStep step(client, node);
  RunMigrationStepRequest request;
  request.set_step(input.json());
  request.set_stream(stream);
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

Result<std::string> RemoteStep::read() {
  if (has_ended()) return std::string();
  RunMigrationStepRequest request;
  request.set_transfer(RunMigrationStepRequest::READ);
  return SHOAL_TRY(call(std::move(request))).data();
}

Status RemoteStep::write(std::string_view data) {
  int stalls = 0;
  for (bool first = true; !has_ended() && (first || !data.empty()); first = false) {
    RunMigrationStepRequest request;
    request.set_transfer(RunMigrationStepRequest::WRITE);
    request.set_data(std::string(data.substr(0, kMaxWrittenBytes)));
    const size_t written = SHOAL_TRY(call(std::move(request))).written();
    data.remove_prefix(std::min(written, data.size()));
    stalls = written == 0 ? stalls + 1 : 0;
    if (stalls > kMaxStalledCalls)
      return deadline_exceeded("it has accepted no data for 45 seconds");
  }
  return ok_status();
}

Result<Value> RemoteStep::finish() {
  while (!output_) {
    RunMigrationStepRequest request;
    request.set_transfer(RunMigrationStepRequest::CLOSE);
    SHOAL_TRY(call(std::move(request)));
  }
  Value output = SHOAL_TRY(parse_document(*output_));
  if (const std::string error = text_at(output, "Error"); !error.empty()) {
    return internal_error(error);
  }
  return output;
}

}  // namespace shoal::cli::migrate
