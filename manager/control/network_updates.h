// The requests of `network update` (model/network_update.h): the command that begins an update, and
// the result that its client is told. network_update_steps.h has the stages in between. Pure.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager::control {

struct NetworkUpdateRequest {
  std::string network{};
  Labels options{};
  NetworkEdit edit{};  // `encrypted` and `back_end` follow from the options.
  bool force = false;
};

// Returns the command, or nothing if a running update already does what the request asks.
Result<std::optional<UpdateNetwork>> begin_network_update(
    const Store& store, const NetworkUpdateRequest& request,
    const std::function<bool(const Node&)>& is_down);

// Returns the warnings of an update that has ended, or its failure.
Result<std::vector<std::string>> network_update_result(const Store& store, const Network& network,
                                                       bool force);

// Returns what the stage of a running update does, such as "checking the paths by the tunnel".
std::string update_stage_text(const NetworkUpdate& update);
// Returns the notes of `network inspect`: a running update, and the encryption.
std::vector<std::string> explain_overlay(const Network& network,
                                         const std::vector<const Node*>& nodes);

// Returns the nodes that have an endpoint on the network, by ID.
std::vector<const Node*> nodes_on_network(const Store& store, const NetworkId& network);
// Returns "node h2" or "nodes h2, h3", shortened if they are many.
std::string named_nodes(const Store& store, const std::vector<NodeId>& nodes);
// Returns the cause and the remedy of a refusal because of these nodes.
std::string silent_nodes_refusal(const Store& store, const std::vector<NodeId>& nodes);

}  // namespace shoal::manager::control
