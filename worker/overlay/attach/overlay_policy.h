// OverlayPolicy enforces the policies of one overlay's local endpoints. It keeps their elements in
// the kernel (policy_elements.h), and ends the open flows that a change forbids.
//
// The table judges a TCP connection only by its SYN. After a change that can forbid something, and
// after a restart, OverlayPolicy therefore lists the workload's open flows. It drops the forbidden
// ones in both directions, which also ends their leases on the fast path, and aborts their sockets.
// Periodic passes remove these elements once the flows are gone.
//
// Only the data plane's thread uses this class.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "worker/overlay/attach/overlay_work.h"
#include "worker/overlay/attach/policy_elements.h"
#include "worker/overlay/reconcile/overlay_model.h"

namespace shoal::worker {

class OverlayPolicy {
 public:
  enum class Change { kNone, kWritten, kRepaired };

  // Call this in every pass, before ports are created. It costs nothing if nothing has changed.
  // `periodic` also checks for changes by other processes. An endpoint that has left keeps its
  // rules until prune().
  Result<Change> ensure(const OverlayModel& model, const OverlayWork& work,
                        const WorkerState& state, const vxlan::NamespaceFd& space, bool periodic);
  // Call this after the ports of all endpoints that have left were deleted.
  Status prune(const OverlayModel& model);

  // Whether the kernel has rules for the endpoint. They may be those of an earlier process.
  bool covers(const EndpointId& id) const;

 private:
  struct Port {
    EndpointId endpoint;
    std::shared_ptr<const vxlan::EndpointPolicy> policy;  // null: The elements were adopted.
    PolicyElements::PortElements elements;                // without the revoked flows
    PolicyElements::PortElements revoked;
    vxlan::PolicyPeers peers;   // of `policy`
    bool needs_survey = false;  // It may have open flows that are forbidden and not revoked.
  };

  void adopt();
  void follow(const OverlayModel& model, const OverlayWork& work, const WorkerState& state);
  void set_policy(const EndpointId& id, bool has_port,
                  std::shared_ptr<const vxlan::EndpointPolicy> policy, bool addresses_changed);
  Status write(const OverlayModel& model);
  // Returns the elements for the UDP flows that the workload had before it had rules.
  PolicyElements::Elements earlier_flows(const OverlayModel& model, const std::string& name) const;
  Status survey(const OverlayModel& model, const std::set<std::string>& names);
  // `flows` are the port's inbound UDP and SCTP flows.
  Status revoke(const OverlayModel& model, const std::string& name,
                std::vector<vxlan::OpenFlow> flows);

  PolicyElements kernel_;
  bool adopted_ = false;  // The kernel was read once.
  std::map<std::string, Port> ports_;
  std::set<std::string> unwritten_;  // The kernel may have other elements for these ports.
  std::vector<vxlan::HeldAddress> floating_;
  std::vector<Prefix> nearby_;
};

}  // namespace shoal::worker
