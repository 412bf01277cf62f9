// Matches the platforms of an image ("linux/amd64", "linux/arm/v7") against a node. Images use
// Go's architecture names, and nodes report the kernel's (`uname -m`). Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "model/objects.h"

namespace shoal::manager {

// Returns Go's name for an architecture, in lower case: "x86_64" becomes "amd64".
std::string normalized_architecture(std::string_view name);

// Returns true if `platforms` is empty or the node can run one of them. An empty OS or
// architecture in a platform matches every node. The variant counts only for 32-bit ARM, because
// nodes report no other variant.
bool supports_platform(const NodeDescription& node, const std::vector<std::string>& platforms);

}  // namespace shoal::manager
