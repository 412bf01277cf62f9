// WorkerPart runs the worker (worker/assembly) on this host's kernel, sockets, files and
// containerd. It only supplies these ports, and lets other threads wait for the session.
//
// Thread rule: start(), the destructor and the two waits block, and must not run on the strand. The
// rest runs on the strand. The kernel keeps its state when this object is destroyed.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "containers/engine/containers.h"
#include "node/address/address_keeper.h"
#include "node/host_part.h"
#include "node/identity/identity.h"
#include "node/paths.h"
#include "node/worker_views.h"
#include "worker/assembly/adapters.h"
#include "worker/assembly/assembly.h"
#include "worker/assembly/kernel_callbacks.h"
#include "worker/overlay/attach/host_route_watch.h"
#include "worker/service/ingress/ingress_plane.h"
#include "worker/types/path_status.h"

namespace shoal::node {

class LogStreams;
class StreamHub;

class WorkerPart final : public diagnose::ObservedWorker {
 public:
  // All of these outlive the WorkerPart and its tasks' operations.
  struct Environment {
    const Paths& paths;
    const Config& config;
    Strand& strand;
    Clock& clock;
    Rng& rng;
    HostPart& host;
    worker::Containers& containers;
    worker::ImageSupply& image_supply;
    StreamHub& streams;
    LogStreams& log_streams;
  };

  static Result<std::unique_ptr<WorkerPart>> start(const Environment& environment,
                                                   const Identity& identity,
                                                   const Underlay& underlay,
                                                   manager::NodeDescription description,
                                                   worker::AssemblyHooks hooks);
  ~WorkerPart() override;

  worker::Assembly& assembly() { return assembly_; }
  worker::Worker& worker() override { return assembly_.worker(); }
  worker::SessionClient& session() override { return assembly_.session(); }
  std::vector<std::string> ingress_problems() const override { return assembly_.mesh().problems(); }
  std::vector<worker::FloatingIpReport> floating_ips() const override {
    return assembly_.floating_ips();
  }
  worker::PathSnapshot path_checks() const override;
  worker::PathMonitor* path_monitor() override { return assembly_.paths(); }
  void accept_stream(UniqueFd connection) { data_plane_->accept_stream(std::move(connection)); }

  // Waits until the session has been active once. Returns false after `timeout`, or when `stop` is
  // requested.
  bool wait_registered(std::chrono::milliseconds timeout, const std::stop_token& stop);
  // Waits in the same way until the leader has decided whether this node is behind NAT. Returns
  // the node's NAT address if it is.
  std::optional<Ip> wait_nat_address(std::chrono::milliseconds timeout,
                                     const std::stop_token& stop);

 private:
  explicit WorkerPart(const Environment& environment);

  // Returns a callback for any thread. It calls `handler` on the strand if the worker runs then.
  template <typename Handler>
  auto on_strand(Handler handler);
  worker::KernelCallbacks kernel_callbacks();
  Status start_overlays(const worker::AssemblyConfig& config,
                        std::shared_ptr<worker::ProbeSockets> probe_sockets);
  Status start_load_balancers();
  worker::AssemblyPorts make_ports();
  Status start_watches(const Identity& identity, std::vector<Prefix> routes);
  worker::AssemblyHooks with_waits(worker::AssemblyHooks hooks);

  const Environment env_;
  worker::Assembly assembly_;
  std::unique_ptr<worker::KernelAdapter> kernel_;
  worker::DataPlane* data_plane_ = nullptr;  // `kernel_` owns it.
  std::unique_ptr<worker::BalanceAdapter> balance_;
  std::unique_ptr<worker::IngressPlane> ingress_;
  std::unique_ptr<worker::StateDirectory> disk_;
  std::unique_ptr<worker::HostRouteWatch> routes_;
  std::unique_ptr<AddressKeeper> addresses_;
  std::mutex mutex_;  // guards registered_ and the members after it
  std::condition_variable_any registered_changed_;
  bool registered_ = false;
  bool nat_checked_ = false;
  std::optional<Ip> nat_address_;
};

// Fills in what this node reports about its certificate.
void describe_certificate(const Identity& identity, manager::NodeDescription& description);

}  // namespace shoal::node
