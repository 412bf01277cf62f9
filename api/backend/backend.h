// Backend is the one facade under every front door. It decides whether this host or the cluster
// answers a request, and it evaluates filters and runs prunes. A front door only translates:
//
//   backend.call(rpc::kFindNetworks, request, deadline,
//                [](Result<control::ListNetworksResponse> networks, const std::string& notice) {});
//
// For a method that returns a stream, the front door implements rpc::Stream and calls open().
//
// Thread rule: any thread; no method blocks.
#pragma once

#include <functional>

#include "api/backend/audit_names.h"
#include "api/backend/blocking_routes.h"
#include "api/backend/routes.h"
#include "api/backend/vpn_server.h"
#include "model/task_exec_limits.h"

namespace shoal {
class NodeStreams;
}

namespace shoal::api {

class ClusterRouter;

class Backend final : public rpc::Handler {
 public:
  // Adds the routes of diagnose/: those that examine this node, and those that call other nodes.
  using AddDiagnostics = std::function<void(BlockingRoutes& agents, BlockingRoutes& diagnoses)>;

  // `cluster` answers the methods of control.Cluster (cluster_router.h). The first five arguments
  // must outlive the backend.
  Backend(Lifecycle& node, ClusterRouter& cluster, worker::Containers& runtime,
          worker::ImageSupply& supply, NodeStreams& streams, const ExternalContext& external,
          const AddDiagnostics& add_diagnostics);

  // Ends the diagnostic calls and the VPNs, and refuses new ones. It blocks, so it must not run on
  // the strand.
  void stop_diagnostics();

  void handle(std::shared_ptr<rpc::Call> call) override;
  void open(std::shared_ptr<rpc::Stream> stream) override;
  void after(std::function<void()> work) override { cluster_.after(std::move(work)); }

  VpnServer& vpn() { return vpn_; }

  // A front door stops reading an upload for kRestore beyond this size.
  static size_t max_restore_bytes();

 private:
  rpc::Handler& cluster_;
  VpnServer vpn_;
  const AuditNames audit_names_;
  Routes routes_;
  BlockingRoutes agents_{routes_, *this};
  BlockingRoutes diagnoses_{routes_, *this};  // These wait for those of agents_.
  worker::Crew exec_steps_{manager::kMaxTaskExecThreads};
};

}  // namespace shoal::api
