// Balancer: keeps what leads to services in the namespaces of this host, on a thread of its own:
// neither an attach nor the names wait for it longer than their own namespace takes.
//
// Nothing in the kernel depends on this object: without it, connections go where they went. A new
// one takes over what it finds.
//
// Thread rule: public methods from any thread; callbacks run on the balancer's thread and must only
// hand values over. What is told is done in that order.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "worker/service/balance/departed_backends.h"
#include "worker/service/balance/service_map.h"
#include "worker/types/state.h"

namespace shoal::worker {

struct BalancerOptions {
  std::chrono::milliseconds full_pass_interval{2000};
  // What stays wrong, a sentence each, when that changes.
  std::function<void(std::vector<std::string>)> on_problems;
};

class Balancer {
 public:
  static Result<std::unique_ptr<Balancer>> start(BalancerOptions options);
  ~Balancer();  // finishes what it is doing; leaves the kernel as it is
  Balancer(const Balancer&) = delete;
  Balancer& operator=(const Balancer&) = delete;

  // That namespace is on these networks from now on. Without any, nothing of ours stays in it.
  void lead(NamespaceRef space, std::vector<NetworkId> networks, std::function<void(Status)> done);
  // `done` when every namespace follows, but for those of which on_problems tells.
  void change(std::vector<VipChange> changes, std::function<void()> done);
  // Deletes the conntrack entries of these backends, after all earlier changes.
  void reset_flows(LostBackends lost);

 private:
  struct Impl;
  explicit Balancer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace shoal::worker
