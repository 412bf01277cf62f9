// Services: the names and VIPs of the cluster's services, on the networks that this host is on: the
// names in the name table, the VIPs in the namespaces that are on those networks (Balance). Used on
// the strand only.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "worker/assignments/cluster_view.h"
#include "worker/service/balance/balance.h"
#include "worker/service/balance/service_map.h"

namespace shoal::worker {

class Sandboxes;

class Services {
 public:
  // Departed backends are checked this often. The conntrack table is then read once for all.
  static constexpr Duration kLostInterval = std::chrono::seconds(1);

  // `exists` must return true while the endpoints of the network are unknown.
  Services(ClusterView& context, Sandboxes& sandboxes, Balance& balance,
           DepartedBackends::Exists exists);

  // What the catalogue has now, changed by `delta`. `done` (may be empty) when names and VIPs
  // follow. Until the first call, which needs all that there is, no namespace is touched: what an
  // earlier process left in them goes on.
  void follow(const ServiceDelta& delta, std::function<void()> done);
  // Gossip misses that node, or not any more.
  void set_missing(const NodeId& node, bool missing);
  // The path checks call this. Until they do, every node counts as reachable.
  void set_reach(PeerReach reach);
  const PeerReach& reach() const { return map_.reach(); }
  uint64_t reach_revision() const { return reach_revision_; }
  // The problems come from the latest pass of the balancer.
  void set_problems(std::vector<std::string> problems) { problems_ = std::move(problems); }
  const std::vector<std::string>& problems() const { return problems_; }
  // That namespace is on these networks, by their names, and no others.
  void lead(const NamespaceRef& space, std::map<NetworkId, std::string> networks);
  // Called at once, or when services are reached from there as was asked last; else why not.
  void when_led(const NamespaceRef& space, std::function<void(Status)> done);

 private:
  struct Space {
    NamespaceRef ref;
    std::vector<NetworkId> networks;
    size_t pending = 0;  // calls that were not answered
    Status last = ok_status();
    std::vector<std::function<void(Status)>> waiting;
  };

  void tell(const std::string& key);
  void told(const std::string& key, Status status);
  void apply(std::function<void()> done);
  void reset_lost_later();
  void reset_lost();

  ClusterView& context_;
  dns::NameTable& names_;
  Balance& balance_;
  const std::unique_ptr<Timer> timer_;
  bool timer_set_ = false;
  const DepartedBackends::Exists exists_;
  DepartedBackends departed_;
  ServiceMap map_;
  bool known_ = false;
  uint64_t reach_revision_ = 0;
  std::vector<std::string> problems_;
  std::map<std::string, Space> spaces_;  // by space_key()
  std::map<NetworkId, size_t> users_;    // namespaces on it
  Lifetime lifetime_;
};

}  // namespace shoal::worker
