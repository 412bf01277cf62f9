// What was typed of an endpoint, as the daemon is asked for it.
#pragma once

#include "cli/commands/invocation.h"
#include "proto/common.pb.h"

namespace shoal::cli {

common::EndpointSpec endpoint_spec(const EndpointFlags& flags);
void put_names(const NameFlags& flags, common::NameSettings& out);

}  // namespace shoal::cli
