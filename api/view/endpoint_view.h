// Endpoints, which Docker has no document for: the output of `endpoint ls` and `endpoint inspect`.
#pragma once

#include <string>

#include "api/view/value.h"
#include "proto/common.pb.h"

namespace shoal::cli {

// `network_name` and `hostname` are shown in place of the IDs, unless they are empty.
Value endpoint_row(const common::Endpoint& endpoint, const std::string& network_name,
                   const std::string& hostname, bool full);
Value endpoint_document(const common::Endpoint& endpoint, const common::Network& network);

}  // namespace shoal::cli
