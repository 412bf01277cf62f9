// The names under which manager/ knows the calls of control.Cluster (proto/rpc/call.h).
#pragma once

#include "proto/rpc/call.h"

namespace shoal::manager {

using ClusterCall = shoal::rpc::Call;
using ClusterHandler = shoal::rpc::Handler;
using ClusterMethod = shoal::rpc::MethodId;
using LogStream = shoal::rpc::Stream;
using shoal::rpc::kDefaultCallDeadline;
using shoal::rpc::request_of;
using shoal::rpc::response_of;

}  // namespace shoal::manager
