#include "api/backend/node_calls.h"

#include <algorithm>

#include "proto/archives.pb.h"

namespace shoal::api {
namespace {

constexpr rpc::MethodId kNodeCalls[] = {rpc::kStartContainer.id,
                                        rpc::kStopContainer.id,
                                        rpc::kRestartContainer.id,
                                        rpc::kKillContainer.id,
                                        rpc::kRemoveContainer.id,
                                        rpc::kWaitContainer.id,
                                        rpc::kInspectContainer.id,
                                        rpc::kRenameContainer.id,
                                        rpc::kPauseContainer.id,
                                        rpc::kUnpauseContainer.id,
                                        rpc::kUpdateContainer.id,
                                        rpc::kTopContainer.id,
                                        rpc::kContainerStats.id,
                                        rpc::kCommitContainer.id,
                                        rpc::kStatPath.id,
                                        rpc::kGetArchive.id,
                                        rpc::kPutArchive.id,
                                        rpc::kAttach.id,
                                        rpc::kDetach.id};

std::shared_ptr<google::protobuf::Message> message_of_type(
    const google::protobuf::Descriptor* type) {
  return std::shared_ptr<google::protobuf::Message>(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
}

}  // namespace

Result<std::shared_ptr<QueryOutput>> begin_node_call(rpc::Handler& backend,
                                                     const agent::TaskExecRequest::Start& start) {
  const auto* const method = std::ranges::find_if(
      kNodeCalls, [&](rpc::MethodId id) { return start.method() == rpc::info(id).name; });
  const google::protobuf::MethodDescriptor* const types =
      method == std::end(kNodeCalls) ? nullptr : rpc::descriptor_of(*method);
  if (types == nullptr) return invalid_argument("this node does not serve the call with --node");
  const auto request = message_of_type(types->input_type());
  if (!request->ParseFromString(start.request())) {
    return invalid_argument("the request is malformed");
  }
  // The audit line has named this container.
  if (const auto* const field = types->input_type()->FindFieldByName("container")) {
    request->GetReflection()->SetString(request.get(), field, start.container());
  }
  const auto output = std::make_shared<QueryOutput>(*method, request);
  if (types->server_streaming()) {
    backend.open(output);
    return output;
  }
  if (auto* const upload = dynamic_cast<archives::PutArchiveRequest*>(request.get())) {
    upload->set_path(SHOAL_TRY(output->open_input()));
  }
  const auto response = message_of_type(types->output_type());
  auto call = std::make_shared<rpc::Call>();
  call->method = *method;
  call->request = request.get();
  call->response = response.get();
  call->deadline = rpc::Deadline::clock::now() + std::chrono::seconds(start.timeout_seconds());
  call->done = [output, response](const Status& status) {
    output->answer(status ? Result<std::string>(response->SerializeAsString())
                          : Result<std::string>(status.error()));
  };
  backend.handle(std::move(call));
  return output;
}

}  // namespace shoal::api
