#include "tests/sim/cluster/fakes/probe_transport.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/types/lifetime.h"

namespace shoal::cluster_sim {

std::vector<worker::ProbeTarget> probe_targets(const worker::WorkerState& state) {
  std::set<NetworkId> joined;
  for (const worker::LocalEndpoint& local : state.local) joined.insert(local.network);
  // Both ends choose the shared network with the lowest ID.
  std::map<NodeId, NetworkId> chosen;
  for (const worker::RemoteEndpoint& remote : state.remote) {
    if (!joined.contains(remote.network)) continue;
    NetworkId& network = chosen.try_emplace(remote.node, remote.network).first->second;
    network = std::min(network, remote.network);
  }
  std::vector<worker::ProbeTarget> out;
  out.reserve(chosen.size());
  for (const auto& [node, network] : chosen) {
    out.push_back({.peer = node, .network = network, .port = kDataPort, .mtu = 1450});
  }
  return out;
}

FakeProbeTransport::FakeProbeTransport(Network& network, Process& process,
                                       const KernelTables& kernel)
    : network_(network),
      process_(process),
      kernel_(kernel),
      token_(process.world().rng().next() | 1) {
  network_.host(process_.host()).probes = this;
}

FakeProbeTransport::~FakeProbeTransport() {
  FakeProbeTransport*& listener = network_.host(process_.host()).probes;
  if (listener == this) listener = nullptr;
}

std::shared_ptr<void> FakeProbeTransport::listen(Strand& /*strand*/,
                                                 std::function<void()> readable) {
  const auto lifetime = std::make_shared<Lifetime>();
  readable_ = lifetime->guard(std::move(readable));
  return lifetime;
}

void FakeProbeTransport::send(const NetworkId& network, ByteView frame, bool /*tcp*/) {
  Process::charge(Work::kPacket);
  const worker::ProbeFrame probe = worker::decode_probe(frame, true).value_or(worker::ProbeFrame());
  const std::optional<HostIndex> host = network_.host_probed_at(probe.to);
  if (!host) return;
  const auto delay = network_.transit(process_.host(), *host, kDataPort, frame.size());
  if (!delay) return;
  process_.world().after(*delay, [&sockets = network_.host(*host), network, probe] {
    if (sockets.probes != nullptr) sockets.probes->arrive(network, probe);
  });
}

void FakeProbeTransport::arrive(const NetworkId& network, const worker::ProbeFrame& frame) {
  constexpr size_t kSocketFrames = 512;
  if (queued_.empty() && readable_) process_.post(readable_);
  if (queued_.size() < kSocketFrames) queued_.emplace_back(network, frame);
}

std::vector<std::pair<NetworkId, worker::ProbeFrame>> FakeProbeTransport::receive() {
  Process::charge(Work::kPacket, queued_.size());
  return std::exchange(queued_, {});
}

std::set<NetworkId> FakeProbeTransport::busy_overlays() const {
  const Instant now = process_.world().now();
  for (const auto& [network, transport] : traffic_.take_due(now)) {
    traffic_.record(network, kernel_.sent_packets, now);
  }
  return traffic_.busy(now);
}

}  // namespace shoal::cluster_sim
