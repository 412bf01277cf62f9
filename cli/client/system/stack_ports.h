// Finds the ports of a stack file that would lose their address. Pure.
//
// Docker's client drops the address from "127.0.0.1:5432:80" before the daemon sees the port, and
// only logs a warning. The label shoal.publish.PORT.ip carries the address instead.
#pragma once

#include <string_view>

#include "base/types/result.h"

namespace shoal::cli {

// Returns kInvalidArgument for the first address that the client has dropped and no label restores.
// `log` is what the client printed on its standard error while it loaded the files. `config` is the
// output of `docker stack config`, or empty if the client lacks that command.
Status check_dropped_addresses(std::string_view log, std::string_view config);

}  // namespace shoal::cli
