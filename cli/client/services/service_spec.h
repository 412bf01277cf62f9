// From the flags of `service create` and `service update` to a spec.
#pragma once

#include "base/types/result.h"
#include "cli/commands/service_commands.h"
#include "model/settings/setting.h"
#include "proto/services.pb.h"

namespace shoal::cli {

// Changes `spec` as the flags say. The networks to remove are given by their IDs. Returns
// kInvalidArgument for a value that cannot be parsed, or that conflicts with the rest.
Result<settings::Warnings> apply_flags(const ServiceFlags& flags, services::ServiceSpec& spec);

}  // namespace shoal::cli
