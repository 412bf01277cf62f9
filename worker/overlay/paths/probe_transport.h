// ProbeTransport is what the path checks need from the host. ProbeSockets is the real one, and the
// cluster simulator has a fake. The strand calls it.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "worker/overlay/paths/probe_target.h"
#include "worker/overlay/paths/probe_wire.h"
#include "worker/overlay/paths/traffic_meter.h"

namespace shoal {
class Strand;
}

namespace shoal::worker {

class ProbeTransport {
 public:
  virtual ~ProbeTransport() = default;

  // Returns this process's secret, which is not 0.
  virtual uint64_t token() const = 0;
  // Calls `readable` on the strand whenever frames wait, until the result is destroyed there.
  virtual std::shared_ptr<void> listen(Strand& strand, std::function<void()> readable) = 0;
  // A frame that cannot be sent counts as lost.
  virtual void send(const NetworkId& network, ByteView frame, bool tcp) = 0;
  // Returns the intact frames that are waiting, up to a limit.
  virtual std::vector<std::pair<NetworkId, ProbeFrame>> receive() = 0;

  virtual Handshake handshake(const ProbeTarget& target) const = 0;
  // Returns how many packets the host's source filter has dropped as spoofed, or 0 if no recent one
  // had this source.
  virtual uint32_t dropped_from(const Ip& source) = 0;

  // See TrafficMeter for these two.
  virtual void watch_traffic(const TrafficMeter::Overlays& overlays) = 0;
  virtual std::set<NetworkId> busy_overlays() const = 0;
};

}  // namespace shoal::worker
