// DataPlane is the shoal-dataplane of a simulated host. It runs the production BeaconSender, and
// bounds the life of Machine::data_plane. It is a process of its own, so the daemon's CPU faults
// and crashes affect it only after the hold time.
#pragma once

#include <memory>
#include <optional>

#include "tests/sim/cluster/fakes/network.h"
#include "tests/sim/cluster/machine.h"
#include "worker/dataplane/client/beacon_exchange.h"
#include "worker/dataplane/process/beacon_sender.h"

namespace shoal::cluster_sim {

// Returns the secret half of the node's tunnel key.
crypto::SecretKey tunnel_secret_of(const NodeId& node);

class DataPlane {
 public:
  DataPlane(Network& network, Machine& machine);
  ~DataPlane() { kill(); }
  DataPlane(const DataPlane&) = delete;
  DataPlane& operator=(const DataPlane&) = delete;

  // The link stands for the daemon's supervisor. Its first request starts the process.
  std::unique_ptr<worker::dataplane::PresenceLink> connect(Job on_lost);
  // A daemon that is connected starts a new process.
  void kill();
  // The host leaves its cluster.
  void stop_beacons();
  // It is false from a kill or the end of the hold time until a daemon has noticed.
  bool runs() const { return !machine_.data_plane.lost; }

 private:
  class Link;

  void handle(worker::dataplane::PresenceRequest request);
  void check_hold();
  void release();
  void send_beacons();

  Network& network_;
  Machine& machine_;
  Instant held_until_;
  Cpu cpu_;
  Link* link_ = nullptr;
  // These three exist while the process runs.
  std::shared_ptr<Process> process_;
  std::unique_ptr<Timer> timer_;
  std::optional<worker::dataplane::BeaconSender> sender_;
};

}  // namespace shoal::cluster_sim
