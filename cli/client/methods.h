// The daemon's methods, such as kListNodes, under their plain names (proto/rpc/table.h).
#pragma once

#include "proto/control.pb.h"
#include "proto/rpc/table.h"

namespace shoal::cli {

using rpc::Method;
using namespace rpc::methods;

}  // namespace shoal::cli
