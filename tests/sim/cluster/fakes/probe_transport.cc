#include "tests/sim/cluster/fakes/probe_transport.h"

#include <set>

#include "base/types/lifetime.h"
#include "worker/overlay/paths/probe_number.h"

namespace shoal::cluster_sim {

FakeProbeTransport::FakeProbeTransport(Network& network, Process& process,
                                       const KernelTables& kernel,
                                       const DataPlaneTables& data_plane)
    : network_(network),
      process_(process),
      kernel_(kernel),
      data_plane_(data_plane),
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
  const bool encrypted = worker::transport_of_probe(probe.number) != worker::PathTransport::kVxlan;
  // A standby uplink has entries for the probes only during an update's check.
  const bool routed =
      encrypted == kernel_.is_encrypted(network) || encrypted == kernel_.encrypts_probes(network);
  if (!host || !routed || !carries(network, encrypted, *host)) return;
  const HostIndex from = process_.host();
  const uint16_t port = encrypted ? kTunnelPort : kDataPort;
  const auto delay = network_.transit(from, *host, port, frame.size());
  if (!delay) return;
  Network::Sockets& sockets = network_.host(*host);
  process_.world().after(*delay, [&sockets, from, network, encrypted, probe] {
    if (sockets.probes != nullptr) sockets.probes->arrive(from, network, encrypted, probe);
  });
}

bool FakeProbeTransport::carries(const NetworkId& network, bool encrypted, HostIndex peer) const {
  if (!kernel_.accepts(network, encrypted)) return false;
  return !encrypted || data_plane_.tunnel_peers.contains(network_.host(peer).certificate.node);
}

void FakeProbeTransport::arrive(HostIndex from, const NetworkId& network, bool encrypted,
                                const worker::ProbeFrame& frame) {
  constexpr size_t kSocketFrames = 512;
  if (!carries(network, encrypted, from)) return;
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
