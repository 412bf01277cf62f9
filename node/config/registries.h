// Readers for the keys `insecure-registries` and `registry-mirrors`. They accept what dockerd
// accepts, drop duplicates, and return the forms that config.h describes. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "node/config/document.h"

namespace shoal::node {

Result<std::vector<std::string>> insecure_registries_of(const Value& value, std::string_view key);
Result<std::vector<std::string>> registry_mirrors_of(const Value& value, std::string_view key);

}  // namespace shoal::node
