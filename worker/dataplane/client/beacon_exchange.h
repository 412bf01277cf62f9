// BeaconExchange: shoald's part in the beacons (wire/beacon.h). It tells the data plane process
// where to send them once this daemon is gone or stalled, it sends the pulses that show that the
// strand runs, and it verifies the beacons of other nodes.
//
// Thread rule: the strand.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "model/objects.h"
#include "worker/dataplane/client/beacon_keys.h"
#include "worker/dataplane/client/kept_nodes.h"
#include "worker/dataplane/client/supervisor.h"

namespace shoal::worker::dataplane {

// The connection to the presence part. See PartClient.
class PresenceLink {
 public:
  virtual ~PresenceLink() = default;
  virtual Sync sync() = 0;
  virtual void post(const PresenceRequest& request) = 0;
};
// Any thread may call `on_lost`. See Supervisor::Callbacks.
using ConnectPresence = std::function<std::unique_ptr<PresenceLink>(std::function<void()> on_lost)>;
ConnectPresence presence_of(Supervisor& supervisor);

class BeaconExchange {
 public:
  struct Options {
    NodeId self;
    crypto::SecretKey tunnel_secret;
    Duration timeout = kBeaconTimeout;
    // Whether the other nodes should keep this one if its daemon ended now.
    std::function<bool()> wants_keeping;
    std::function<void(const KeptNodes::Change&)> on_kept;
    // It is called for each authentic beacon, with the end of the hold time.
    std::function<void(const NodeId&, WallTime)> on_beacon;
    // It is called for each authentic beacon that says that the sender's daemon runs.
    std::function<void(const NodeId&)> on_daemon_runs;
  };

  // `nodes` are the members of the cluster, and outlive this object.
  BeaconExchange(Options options, const std::map<NodeId, manager::Node>& nodes,
                 const ConnectPresence& connect, Strand& strand, const Clock& clock);
  // The process starts to send beacons.
  ~BeaconExchange();
  BeaconExchange(const BeaconExchange&) = delete;
  BeaconExchange& operator=(const BeaconExchange&) = delete;

  // Call it when `nodes` or the result of `wants_keeping` may have changed. The first call ends the
  // beacons for the previous daemon.
  void review(bool nodes_changed);
  void receive(ByteView datagram);

 private:
  void pulse_later();
  void report_changes();

  Options options_;
  const std::map<NodeId, manager::Node>& nodes_;
  const Clock& clock_;
  Lifetime lifetime_;
  std::unique_ptr<PresenceLink> part_;
  BeaconKeys keys_;
  bool wanted_ = false;
  std::vector<BeaconTarget> sent_;  // The process has these.
  KeptNodes kept_;
  std::unique_ptr<Timer> timer_;
  std::unique_ptr<Timer> pulse_timer_;
  bool ticking_ = false;
};

// Ends the beacons of a node that is not in a cluster any more. No BeaconExchange may exist.
void stop_beacons(Supervisor& supervisor);

}  // namespace shoal::worker::dataplane
