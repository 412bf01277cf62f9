#include "model/cluster_version.h"

#include <algorithm>
#include <utility>

#include "model/objects.h"
#include "model/rules/rules.h"

namespace shoal::manager {

uint32_t state_version() { return std::to_underlying(supported_releases().back().version); }

uint32_t oldest_version() { return std::to_underlying(supported_releases().front().version); }

std::string_view release_name(uint32_t version) {
  for (const SupportedRelease& release : supported_releases()) {
    if (std::to_underlying(release.version) >= version) return release.name;
  }
  return supported_releases().back().name;
}

std::vector<std::string> outdated_nodes(std::span<const Node* const> nodes, uint32_t version) {
  std::vector<std::string> names;
  for (const Node* node : nodes) {
    const NodeDescription& reported = node->description;
    if (reported.state_version >= version) continue;
    names.push_back(reported.hostname.empty() ? node->id.str() : printable(reported.hostname));
  }
  std::ranges::sort(names);
  return names;
}

}  // namespace shoal::manager
