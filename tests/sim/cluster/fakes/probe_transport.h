// Carries the frames of the path checks between simulated hosts, by VXLAN or the tunnel.
#pragma once

#include <utility>
#include <vector>

#include "tests/sim/cluster/fakes/data_plane_tables.h"
#include "tests/sim/cluster/fakes/kernel_tables.h"
#include "tests/sim/cluster/fakes/network.h"
#include "worker/overlay/paths/probe_transport.h"

namespace shoal::cluster_sim {

class FakeProbeTransport final : public worker::ProbeTransport {
 public:
  FakeProbeTransport(Network& network, Process& process, const KernelTables& kernel,
                     const DataPlaneTables& data_plane);
  ~FakeProbeTransport() override;
  FakeProbeTransport(const FakeProbeTransport&) = delete;
  FakeProbeTransport& operator=(const FakeProbeTransport&) = delete;

  uint64_t token() const override { return token_; }
  std::shared_ptr<void> listen(Strand& strand, std::function<void()> readable) override;
  void send(const NetworkId& network, ByteView frame, bool tcp) override;
  std::vector<std::pair<NetworkId, worker::ProbeFrame>> receive() override;
  worker::Handshake handshake(const worker::ProbeTarget& /*target*/) const override { return {}; }
  uint32_t dropped_from(const Ip& /*source*/) override { return 0; }
  void watch_traffic(const worker::TrafficMeter::Overlays& overlays) override {
    traffic_.watch(overlays);
  }
  std::set<NetworkId> busy_overlays() const override;

 private:
  bool carries(const NetworkId& network, bool encrypted, HostIndex peer) const;
  void arrive(HostIndex from, const NetworkId& network, bool encrypted,
              const worker::ProbeFrame& frame);

  Network& network_;
  Process& process_;
  const KernelTables& kernel_;
  const DataPlaneTables& data_plane_;
  const uint64_t token_;
  std::function<void()> readable_;
  std::vector<std::pair<NetworkId, worker::ProbeFrame>> queued_;
  mutable worker::TrafficMeter traffic_;  // All overlays share one counter.
};

}  // namespace shoal::cluster_sim
