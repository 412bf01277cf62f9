// The Linux capabilities of a container's processes.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal {

// Docker's own set, "all" for a privileged one, with what was added and dropped ("NET_ADMIN",
// "CAP_NET_ADMIN", "ALL"; any case). kInvalidArgument for what is none.
Result<std::vector<std::string>> capabilities(const std::vector<std::string>& add,
                                              const std::vector<std::string>& drop,
                                              bool privileged);

// Those of them that the host has to give: `bounding` has a bit for each, by the kernel's numbers.
std::vector<std::string> available_capabilities(std::vector<std::string> wanted, uint64_t bounding);

}  // namespace shoal
