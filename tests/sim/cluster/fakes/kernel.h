// FakeKernel stands for worker::DataPlane: it puts a daemon's overlays, endpoints and tunnel keys
// into its host's tables.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster/fakes/data_plane_tables.h"
#include "tests/sim/cluster/fakes/kernel_tables.h"
#include "tests/sim/cluster/fakes/pass_loop.h"
#include "worker/overlay/ports.h"
#include "worker/overlay/reconcile/overlay_models.h"

namespace shoal::cluster_sim {

class FakeKernel final : public worker::Kernel, public worker::WaysOut {
 public:
  using NamespaceRef = worker::NamespaceRef;
  using Done = std::function<void(Status)>;

  // It calls on_endpoint_gone, on_problems and on_probe_targets, on the strand. The last may be
  // empty, which saves a large cluster much memory.
  FakeKernel(KernelTables& tables, DataPlaneTables& data_plane, Process& process,
             worker::DataPlaneOptions options);
  ~FakeKernel() override;
  FakeKernel(const FakeKernel&) = delete;
  FakeKernel& operator=(const FakeKernel&) = delete;

  void stop() { loop_.stop(); }

  // Kernel
  void set_state(worker::WorkerState state, std::function<void(worker::PassResult)> done) override;
  void check_namespace(NamespaceRef ref, std::string ifname,
                       std::function<void(Result<NamespaceRef>)> done) override;
  void remove_all(Done done) override;

  // WaysOut. The simulated tasks have no external connectivity and no host ports.
  void lead(const NamespaceRef&, bool, const std::vector<Prefix>&, int32_t) override {}
  void when_led(const NamespaceRef& /*space*/, Done done) override { done(ok_status()); }
  Status check_room(const NamespaceRef& /*space*/) const override { return ok_status(); }
  void settle() override {}
  void publish(const EndpointId&, const NamespaceRef&, std::string, std::vector<std::string>,
               std::function<void(Result<std::vector<std::string>>)> done) override {
    done(unimplemented("the simulator has no host ports"));
  }
  void publish_again(const EndpointId&, const NamespaceRef&, std::string,
                     const std::vector<std::string>&) override {}
  void withdraw(const EndpointId& /*id*/) override {}

 private:
  worker::PassResult pass();
  Status check_kernel() const;
  void find_gone(worker::PassResult& result);
  void apply_locals(worker::PassResult& result);
  void apply_overlays();
  void apply_remotes();
  void apply_tunnel();
  void choose_probes();

  KernelTables& tables_;
  DataPlaneTables& data_plane_;
  Process& process_;
  const worker::DataPlaneOptions options_;
  PassLoop<worker::PassResult> loop_;
  worker::WorkerState state_;
  bool has_state_ = false;
  bool complete_ = false;  // A state of this daemon has been complete.
  std::map<EndpointId, NamespaceRef> gone_;
  worker::OverlayModels models_;  // only for the choice of probes
  worker::ProbeTargets probes_;
};

}  // namespace shoal::cluster_sim
