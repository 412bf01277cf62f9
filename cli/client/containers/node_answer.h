// NodeAnswer is the answer of another node to a query or a call of `--node`. It takes the steps of
// `shoal service exec` (agent_exec.proto), so a manager must serve the client.
#pragma once

#include <optional>
#include <string>

#include "cli/client/client.h"
#include "proto/agent_exec.pb.h"

namespace shoal::cli {

// Adapts an error to `--node`, because the node's remedies are meant for its own host.
Error error_on_node(const Error& error, const std::string& node);

class NodeAnswer {
 public:
  // `seconds` limits the time for the rest of an answer that does not come with the start.
  static Result<NodeAnswer> start(Client client, agent::TaskExecRequest::Start start,
                                  uint32_t seconds);
  // Calls a method of the daemon on client.node().
  static Result<NodeAnswer> call(const Client& client, const char* method,
                                 const google::protobuf::MessageLite& request,
                                 const std::string& container, uint32_t seconds);

  // For a stream. As Call::receive().
  Result<bool> receive(google::protobuf::MessageLite& message);
  // For a single answer.
  Status finish(google::protobuf::MessageLite& response);
  // As finish(), for a call that reads `input`. It closes `input` before it returns.
  Status finish_upload(UniqueFd input, google::protobuf::MessageLite& response);

 private:
  NodeAnswer(Client client, std::string node, agent::TaskExecResponse first)
      : client_(std::move(client)),
        node_(std::move(node)),
        exec_(first.exec()),
        chunk_(std::move(first)) {}

  // Returns "" after the last chunk.
  Result<std::string> next_chunk();
  Error failure() const;
  Error interrupted(const Error& cause) const;

  Client client_;
  std::string node_;
  agent::TaskExec exec_;
  agent::TaskExecResponse chunk_;  // the latest, whose output next_chunk() takes out
  std::optional<Call> rest_;       // empty if the whole answer came with the start
};

}  // namespace shoal::cli
