// FloatingIpClient tells the data plane process which floating IPs exist and how fit this node is
// for each. The process decides who holds them. The client raises the health warnings, and sends
// nothing while no service has such an address.
//
// Thread rule: the strand.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "worker/dataplane/client/floating_ip_checks.h"
#include "worker/dataplane/client/supervisor.h"
#include "worker/service/floating_ip/candidacy.h"
#include "worker/service/floating_ip/stale_holders.h"
#include "worker/service/floating_ip/status.h"
#include "worker/session/catalogue.h"

namespace shoal::worker::dataplane {

class FloatingIpClient {
 public:
  struct Options {
    ClusterId cluster;
    NodeId self;
    std::function<FloatingIpNode()> node;
    std::function<MeshCondition()> mesh;
  };

  // `catalogue`, `liveness` and `reach` outlive this object.
  FloatingIpClient(Options options, const Catalogue& catalogue, const PeerLiveness& liveness,
                   const PeerReach& reach, Supervisor& supervisor, Strand& strand,
                   const Clock& clock);
  // The process goes on alone for the hold time.
  ~FloatingIpClient();
  FloatingIpClient(const FloatingIpClient&) = delete;
  FloatingIpClient& operator=(const FloatingIpClient&) = delete;

  // Call it when the services have changed. While there are addresses, a timer calls it too.
  void review();
  std::vector<FloatingIpReport> reports() const;

 private:
  void request_net_admin();
  Status send();
  void update_warnings();

  Options options_;
  const Catalogue& catalogue_;
  const PeerLiveness& liveness_;
  const PeerReach& reach_;
  Strand& strand_;
  const Clock& clock_;
  Lifetime lifetime_;
  FloatingIpChecks checks_;
  StaleHolders stale_holders_;
  std::unique_ptr<PartClient> part_;
  std::map<Ip, FloatingIpWish> wishes_;
  std::map<Ip, FloatingIpCandidacy> sent_;  // The process has these, and their sockets.
  bool synced_ = false;
  bool must_send_ = false;  // The process may have others.
  std::vector<FloatingIpStatus> statuses_;
  std::string error_;
  bool has_net_admin_ = false;
  std::unique_ptr<Timer> timer_;
  health::Source health_;
  std::optional<WorkThread> waiter_;  // It uses `part_`, so it must end first.
};

// Releases the floating IPs of a node that is not in a cluster any more. No client may exist.
void stop_floating_ips(Supervisor& supervisor);
// Removes the floating IPs that a stopped data plane process has left in the kernel.
Status remove_floating_ips_here();

}  // namespace shoal::worker::dataplane
