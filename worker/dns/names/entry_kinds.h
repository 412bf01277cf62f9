// Tells from its names and tags whose a NameEntry is.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "base/types/strings.h"
#include "model/container/project.h"
#include "worker/dns/names/name_table.h"

namespace shoal::worker::dns {

// An entry of another node has this among its aliases. It is no DNS name, so no release serves it.
inline std::string owner_tag(const NodeId& node) { return ".node." + node.str(); }

// Returns "" for an entry of this node.
inline std::string_view owner_tag_of(const NameEntry& entry) {
  const std::string prefix = owner_tag(NodeId());
  for (const std::string& alias : entry.aliases) {
    if (alias.starts_with(prefix)) return alias;
  }
  return {};
}

inline bool is_per_host(const NameEntry& entry) {
  return std::ranges::contains(entry.aliases, kPerHostTag);
}

// Returns whether the entry is another host's container whose per-host name is `lowercase`.
inline bool is_namesake(const NameEntry& entry, std::string_view lowercase) {
  return is_per_host(entry) && !owner_tag_of(entry).empty() &&
         to_lowercase(entry.name) == lowercase;
}

}  // namespace shoal::worker::dns
