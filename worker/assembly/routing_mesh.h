// RoutingMesh connects the decisions about published ports (worker/service/ingress/ingress.h) to
// the worker's state and to the kernel.
//
// Thread rule: the strand. The work that it has posted must run before it is destroyed.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/runtime/strand.h"
#include "worker/assembly/worker.h"
#include "worker/service/floating_ip/obstacles.h"
#include "worker/service/ingress/ingress.h"
#include "worker/service/ingress/mesh_faults.h"

namespace shoal::worker {

class RoutingMesh final : private IngressPorts {
 public:
  // See IngressPlane::set_state(). It calls `done` on the strand.
  using SetState = std::function<void(IngressState, std::function<void(IngressPass)> done)>;

  explicit RoutingMesh(Strand& strand) : strand_(strand) {}

  // Subscribes to the assignments of `worker`, which must exist until stop().
  void start(const NodeId& self, Worker& worker, Clock& clock, SetState set_state);
  // The kernel keeps its state.
  void stop();
  // Reads the worker's state again after this turn of the strand.
  void review_soon();
  // These two take the reports of the IngressPlane.
  void on_problems(std::vector<std::string> problems) {
    if (ingress_) ingress_->on_problems(std::move(problems));
  }
  void on_faults(const MeshFaults& faults) { faults_ = faults; }
  std::vector<std::string> problems() const;
  // Fills in the network and the faults.
  MeshCondition condition() const;

 private:
  void set_state(IngressState state, std::function<void(IngressPass)> done) override {
    set_state_(std::move(state), std::move(done));
  }
  const Catalogue& catalogue() const override { return worker_->catalogue(); }
  const Attachment* attachment(const std::string& name) const override;
  std::vector<const Attachment*> attachments(const NetworkId& network) const override;
  Revision revision(const NetworkId& network) const override {
    return {worker_->sandboxes().table().revision(network),
            worker_->peers().endpoints().revision(network), worker_->services().reach_revision()};
  }
  bool knows_peers() const override { return worker_->peers().knows_peers(); }
  const std::set<NodeId>& missing() const override { return worker_->peers().liveness().missing(); }
  const PeerReach& reach() const override { return worker_->services().reach(); }
  const SharedList<RemoteEndpoint>& peers() const override {
    return worker_->peers().endpoints().remotes();
  }
  void attach(AttachRequest request, std::function<void(Result<Attached>)> done) override {
    worker_->sandboxes().attach(Scope::kOverlay, std::move(request), std::move(done));
  }
  void detach(const EndpointId& id, std::function<void(Status)> done) override {
    worker_->sandboxes().detach(Scope::kOverlay, "", id.str(), false, std::move(done));
  }

  Strand& strand_;
  Worker* worker_ = nullptr;
  std::unique_ptr<Ingress> ingress_;
  bool due_ = false;
  MeshFaults faults_;
  SetState set_state_;
};

}  // namespace shoal::worker
