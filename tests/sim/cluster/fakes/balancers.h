// The fakes that put a daemon's choice of backends into its host's tables.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cluster/fakes/kernel_tables.h"
#include "tests/sim/cluster/fakes/pass_loop.h"
#include "worker/overlay/ports.h"
#include "worker/service/balance/vip_lists.h"
#include "worker/service/ingress/ingress_state.h"

namespace shoal::cluster_sim {

// It stands for worker::Balancer, and keeps the virtual IPs of each namespace.
class FakeBalance final : public worker::Balance {
 public:
  FakeBalance(KernelTables& tables, Process& process, OnProblems on_problems);

  void lead(const worker::NamespaceRef& space, std::vector<NetworkId> networks,
            std::function<void(Status)> done) override;
  void change(std::vector<worker::VipChange> changes, Job done) override;
  // A simulated request has no connection that could outlive it.
  void reset_flows(worker::LostBackends /*lost*/) override {}
  void stop() { loop_.stop(); }

 private:
  struct Pass {
    std::set<std::string> problems;

    bool failed() const { return !problems.empty(); }
    std::set<std::string> failures() const { return problems; }
  };

  Pass pass();

  KernelTables& tables_;
  Process& process_;
  PassLoop<Pass> loop_;
  worker::VipLists vips_;
  std::map<uint64_t, std::vector<NetworkId>> networks_;  // by the inode of each namespace
  std::set<uint64_t> outdated_;
};

// It stands for worker::IngressPlane, and keeps the published ports.
class FakeMesh {
 public:
  FakeMesh(KernelTables& tables, Process& process, OnProblems on_problems);

  void set_state(worker::IngressState state, std::function<void(worker::IngressPass)> done);
  void stop() { loop_.stop(); }

 private:
  worker::IngressPass pass();

  KernelTables& tables_;
  PassLoop<worker::IngressPass> loop_;
  worker::IngressState state_;
  std::set<uint16_t> bound_;  // This daemon holds these ports.
};

}  // namespace shoal::cluster_sim
