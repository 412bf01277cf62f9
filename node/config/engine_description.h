// Readers for the keys `labels` and `node-generic-resources`, which the node reports to the
// managers. They accept dockerd's lists of "KEY=VALUE". Pure.
#pragma once

#include <string_view>

#include "base/types/result.h"
#include "model/objects.h"
#include "node/config/document.h"

namespace shoal::node {

Result<manager::Labels> engine_labels_of(const Value& value, std::string_view key);
Result<manager::GenericResources> generic_resources_of(const Value& value, std::string_view key);

}  // namespace shoal::node
