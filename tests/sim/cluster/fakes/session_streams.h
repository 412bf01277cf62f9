// Both ends of a session's gRPC stream on the simulated network.
#pragma once

#include <memory>

#include "manager/dispatcher/leader_link.h"
#include "tests/sim/cluster/fakes/network.h"
#include "worker/session/stream.h"

namespace shoal::cluster_sim {

std::shared_ptr<worker::Stream> make_fake_stream(Network& network, Process& worker,
                                                 const HostPort& manager,
                                                 const std::optional<HostPort>& unreachable);
std::shared_ptr<manager::LeaderStream> make_forwarded_stream(Network& network, Process& follower,
                                                             const HostPort& leader,
                                                             const manager::ForwardedNode& from);

// Charges the running job for sending or receiving one gRPC message.
inline void charge_message(size_t bytes) {
  Process::charge(Work::kMessage);
  Process::charge(Work::kByte, bytes);
}

// Returns the address in a follower's trailing metadata, which may be empty.
inline std::optional<HostPort> parse_leader(const std::string& text) {
  const Result<HostPort> leader = HostPort::parse(text);
  return leader ? std::optional(*leader) : std::nullopt;
}

}  // namespace shoal::cluster_sim
