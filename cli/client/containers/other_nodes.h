// `ps`, `inspect` and `logs` for the containers of other nodes. They take the steps of
// `shoal service exec` (agent_exec.proto). Each `node` is a hostname or an ID.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/client/client.h"
#include "cli/client/containers/node_answer.h"
#include "proto/containers.pb.h"
#include "proto/resources.pb.h"

namespace shoal::cli {

Result<containers::ListResponse> list_on_node(const Client& client, const std::string& node,
                                              const resources::FindContainersRequest& request);
Result<containers::InspectResponse> inspect_on_node(const Client& client, const std::string& node,
                                                    const containers::InspectRequest& request);
// Gives each part of the log to `take`, as it comes.
Status logs_on_node(const Client& client, const std::string& node,
                    const containers::LogsRequest& request,
                    const std::function<void(const containers::LogsResponse&)>& take);

struct NodeContainers {
  std::string hostname;
  Result<containers::ListResponse> listed;
};
struct ClusterContainers {
  struct Entry {
    std::string hostname;
    containers::Container container;
  };
  std::vector<Entry> entries;  // the newest first
  Status complete;             // Its error names the nodes that did not answer.
};
// Fails if no node has answered, because of the request itself or of the leader.
Result<ClusterContainers> merge_node_lists(std::vector<NodeContainers> lists);
Result<ClusterContainers> list_on_all_nodes(Client& client,
                                            const resources::FindContainersRequest& request);

}  // namespace shoal::cli
