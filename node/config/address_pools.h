// Readers for the subnets and address pools of a configuration file. Errors name `key`. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "node/config/document.h"
#include "worker/host/local/pools.h"

namespace shoal::node {

// Parses `text`, which comes from `value`, as a subnet that a network can use.
Result<Prefix> subnet_of(const Value& value, std::string_view key, std::string_view text);
// Reads a table with the fields `base` and `size`.
Result<worker::LocalPool> pool_of(const Value& value, std::string_view key);
// Reads a list of pools that do not overlap.
Result<std::vector<worker::LocalPool>> pools_of(const Value& value, std::string_view key);

}  // namespace shoal::node
