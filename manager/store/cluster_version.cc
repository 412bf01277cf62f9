#include "manager/store/cluster_version.h"

#include <algorithm>
#include <utility>

#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/rules/rules.h"

namespace shoal::manager {

uint32_t cluster_version(const Store& store) {
  const Cluster* cluster = store.cluster();
  if (cluster == nullptr) return state_version();
  return std::max(cluster->cluster_version, oldest_version());
}

Status require_version(const Store& store, ClusterVersion version, std::string_view feature) {
  const uint32_t needed = std::to_underlying(version);
  if (cluster_version(store) >= needed) return ok_status();
  const std::vector<std::string> nodes = outdated_nodes(store.nodes(), needed);
  if (nodes.empty()) return unavailable("the cluster version is being raised: try again");
  return unimplemented(format("{} needs Shoal {} on all nodes: upgrade or remove {}", feature,
                              release_name(needed), abbreviated_list(nodes)));
}

Status check_node_version(const Store& store, const NodeDescription& node) {
  const uint32_t needed = cluster_version(store);
  if (node.state_version >= needed) return ok_status();
  return unimplemented(format("node {} runs Shoal {}, but this cluster needs {} or later: install "
                              "Shoal {} on that node",
                              printable(node.hostname), printable(node.version),
                              release_name(needed), release_name(state_version())))
      .because(ErrorReason::kVersionMismatch);
}

bool can_raise_version(const Store& store) {
  return cluster_version(store) < state_version() &&
         outdated_nodes(store.nodes(), state_version()).empty();
}

}  // namespace shoal::manager
