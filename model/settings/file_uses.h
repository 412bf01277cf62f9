// `--secret` and `--config` of services: which files their tasks have, and where.
#pragma once

#include "base/types/result.h"
#include "cli/commands/service_commands.h"
#include "proto/services.pb.h"

namespace shoal::cli {

// Changes what `task` has of one kind. NAME, or source=NAME,target=PATH,uid=0,gid=0,mode=0444; to
// take one away: its name or id. kInvalidArgument: what cannot be read, or is not there.
Status change_files(const ListFlag& flag, services::FileKind kind, services::TaskSpec& task);

}  // namespace shoal::cli
