// What the handlers of this folder share.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>

#include "api/docker/router.h"
#include "proto/resources.pb.h"

namespace shoal::api::docker {

void add_swarm_routes(Router& router);
void add_node_routes(Router& router);
void add_network_routes(Router& router);
void add_volume_routes(Router& router);
void add_secret_routes(Router& router);  // and those of configs

// Like on_manager(), and answers every other kConflict with 400, which is Docker's status for a
// failed precondition in the swarm.
Handler swarm_handler(Handler handler);

// Reads the query's filters into `out`. A prune takes fewer keys than the list of the same objects.
Status read_prune_filters(const Exchange& exchange, std::initializer_list<std::string_view> keys,
                          resources::PruneRequest& out);

void read_string_map(const JsonInput& in, google::protobuf::Map<std::string, std::string>& out);

}  // namespace shoal::api::docker
