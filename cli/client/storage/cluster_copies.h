// `shoal volume ls --all-nodes` asks every node for its copies of data, several nodes at a time.
#pragma once

#include <string>
#include <vector>

#include "base/types/time.h"
#include "cli/client/client.h"
#include "proto/agent_copies.pb.h"

namespace shoal::cli {

struct NodeCopyList {
  std::string id;
  std::string hostname;
  Result<agent::ListCopiesResponse> listed;
};

// Appends the copies whose names contain one of `names`, or all if there are none. The error names
// the nodes that did not answer, or that have left copies out.
Status print_copies(const std::vector<NodeCopyList>& nodes, const std::vector<std::string>& names,
                    const std::string& row_format, WallTime now, std::string& out);

Status list_cluster_copies(Client& client, const std::vector<std::string>& filters,
                           const std::string& row_format, std::string& out);

}  // namespace shoal::cli
