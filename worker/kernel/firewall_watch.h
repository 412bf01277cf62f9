// FirewallWatch keeps the health warning about other firewalls up to date
// (vxlan/filter/foreign_check.h). The reconcilers of local networks and of overlays share one watch
// for each host, so that one warning covers the traffic of both. It also drives NatExemptions.
//
// The checks run on the watch's own thread, and no attach waits for them. All methods are
// thread-safe.
#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "vxlan/filter/foreign_advice.h"
#include "vxlan/netlink/namespace.h"
#include "worker/kernel/published_flow.h"

namespace shoal::worker {

class FirewallWatch {
 public:
  using SwarmCheck = std::function<bool(uint16_t own_gossip_port)>;
  // The values name the interface at which the clients arrive.
  using Flows = std::map<PublishedFlow, std::string>;

  // The watch and its warning end with the last owner.
  static std::shared_ptr<FirewallWatch> of(const vxlan::NamespaceFd& host);
  ~FirewallWatch();
  FirewallWatch(const FirewallWatch&) = delete;
  FirewallWatch& operator=(const FirewallWatch&) = delete;

  void set_links(std::vector<vxlan::ForwardedLink> links);
  void set_cluster(vxlan::ClusterTraffic cluster);
  // Says whether a dockerd has had a shoal network. The links are then exempt from Docker's FORWARD
  // policy (docker_forward.h). Until the first call, the watch leaves iptables as it is.
  void set_docker(std::string run_dir, bool has_network);
  // The links are exempt too once `has_swarm` returns true, on the watch's thread. In a cluster,
  // so are `future_links`, whose first packets would otherwise be lost. Call it before
  // set_docker().
  void watch_swarm(SwarmCheck has_swarm, std::vector<std::string> future_links);
  vxlan::FirewallNeeds needs();
  // Each check also finds those of these flows that a firewall drops for every client.
  void watch_flows(Flows flows);
  std::set<PublishedFlow> dropped_flows();

 private:
  explicit FirewallWatch(const vxlan::NamespaceFd& host);
  void run(UniqueFd fd);

  std::mutex mutex_;  // Guards the members up to thread_.
  std::condition_variable stop_;
  vxlan::FirewallNeeds needs_;
  Flows flows_;
  std::set<PublishedFlow> dropped_flows_;
  std::string run_dir_;
  bool docker_has_network_ = false;
  SwarmCheck has_swarm_;
  std::vector<std::string> future_links_;
  bool has_links_ = false;  // set_links() was called.
  bool changed_ = false;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace shoal::worker
