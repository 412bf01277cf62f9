// Connects a BeaconExchange to the worker that acts on the beacons of other nodes.
#pragma once

#include <algorithm>

#include "gossip/driver/relays.h"
#include "worker/dataplane/client/beacon_exchange.h"
#include "worker/overlay/worker.h"

namespace shoal::node {

// The caller sets `wants_keeping`. `detection_time` is gossip's setting, or zero for its default.
inline worker::dataplane::BeaconExchange::Options beacon_options(
    const NodeId& self, const crypto::SecretKey& tunnel_secret, Duration detection_time,
    worker::Worker& worker) {
  worker::dataplane::BeaconExchange::Options options{self, tunnel_secret};
  options.timeout = std::max(options.timeout, detection_time);
  options.on_kept = [&worker](const auto& change) { worker.set_kept(change.node, change.until); };
  options.on_beacon = [&worker](const NodeId& node, WallTime until) {
    gossip::Relays* const relays = gossip::relays_of(worker.membership().running());
    if (relays != nullptr) relays->beacon_received(node, until);
  };
  return options;
}

}  // namespace shoal::node
