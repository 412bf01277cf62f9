// PolicyRouting keeps published ports reachable beside the routing rules of other programs. It
// maintains the uplink rules of worker/kernel/rule_plan.h, and gathers the facts for the nftables
// chains of vxlan/filter/reply_routing.h.
//
// With strict reverse path filtering, the kernel accepts a request on a source-routed uplink only
// if the filter sees the packet's mark. PolicyRouting therefore enables src_valid_mark on such an
// interface, and on Shoal's bridges. A file in the run directory lists these interfaces, so that
// any later process can undo the change.
//
// Used on the thread of the host's reconcile loop.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/runtime/health.h"
#include "vxlan/filter/reply_routing.h"
#include "vxlan/netlink/socket.h"
#include "worker/host/hostnet/host_state.h"

namespace shoal::worker {

class PolicyRouting {
 public:
  explicit PolicyRouting(const std::string& run_dir) : marker_(run_dir + "/src_valid_mark") {}

  // Reads the host's rules and addresses, and makes Shoal's rules fit them.
  Status review(const vxlan::NamespaceFd& host, vxlan::NetlinkSocket& socket,
                const HostNetworks& networks);
  // Reads the other subnets of an endpoint that publishes ports. `inside` is a socket in its
  // namespace. Returns whether table() has changed.
  bool review_endpoint(const HostEndpoint& endpoint, vxlan::NetlinkSocket& inside);
  vxlan::ReplyRouting table(const HostState& state);

 private:
  using OtherSubnets = std::set<std::pair<Ip, Prefix>>;

  Status validate_marks_on(const vxlan::NamespaceFd& host, const std::set<std::string>& links);

  const std::string marker_;
  std::optional<std::set<std::string>> enabled_;  // the content of marker_, once it has been read
  bool marks_ = false;
  std::map<Ip, uint32_t> uplinks_;
  std::map<EndpointId, OtherSubnets> other_subnets_;  // none is empty
  health::Source health_;
};

}  // namespace shoal::worker
