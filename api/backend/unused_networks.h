// A stopped container has no endpoint, so neither the managers nor the removal of a network know of
// it. A prune therefore asks the hosts which networks their containers use.
//
// Thread rule: any thread. Nothing blocks, and `done` runs on any thread.
#pragma once

#include <vector>

#include "proto/common.pb.h"
#include "proto/rpc/call.h"

namespace shoal::api {

// Answers with the candidates that no standalone container uses. If a node does not answer, no
// attachable overlay is among them, and the notice says why.
void find_unused_networks(rpc::Handler& backend, std::vector<common::Network> candidates,
                          rpc::Answered<std::vector<common::Network>> done);

}  // namespace shoal::api
