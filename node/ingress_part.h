// IngressPart: what an active node does for the ports that services publish, put together:
// decisions (worker/service/ingress/ingress.h) and the plane that keeps them.
//
// Thread rule: start() and the destructor block and are not called on the strand; the rest is on
// the strand. The kernel keeps what it has when this goes.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/runtime/strand.h"
#include "node/paths.h"
#include "worker/overlay/worker.h"
#include "worker/service/floating_ip/obstacles.h"
#include "worker/service/ingress/ingress.h"
#include "worker/service/ingress/ingress_plane.h"

namespace shoal::node {

class IngressPart final : private worker::IngressPorts {
 public:
  static Result<std::unique_ptr<IngressPart>> start(const Paths& paths, Strand& strand);
  ~IngressPart() override;

  // Subscribes the routing mesh to the assignments of `worker`, which must exist until stop().
  void follow(const NodeId& self, worker::Worker& worker, Clock& clock);
  // Nothing more is decided.
  void stop();
  // Something changed of what the worker knows: it is looked at when this turn of the strand is
  // over.
  void review_soon();
  std::vector<std::string> problems() const;
  // Fills in the network and the faults.
  worker::MeshCondition condition() const;

 private:
  explicit IngressPart(Strand& strand) : strand_(strand) {}

  void set_state(worker::IngressState state,
                 std::function<void(worker::IngressPass)> done) override;
  const worker::Catalogue& catalogue() const override { return worker_->catalogue(); }
  const worker::Attachment* attachment(const std::string& name) const override;
  std::vector<const worker::Attachment*> attachments(const NetworkId& network) const override;
  Revision revision(const NetworkId& network) const override {
    return {worker_->endpoint_table().revision(network),
            worker_->remote_endpoints().revision(network), worker_->reach_revision()};
  }
  bool knows_peers() const override { return worker_->knows_peers(); }
  const std::set<NodeId>& missing() const override { return worker_->missing(); }
  const worker::PeerReach& reach() const override { return worker_->reach(); }
  const SharedList<worker::RemoteEndpoint>& peers() const override {
    return worker_->remote_endpoints().remotes();
  }
  void attach(worker::AttachRequest request,
              std::function<void(Result<worker::Attached>)> done) override {
    worker_->attach(std::move(request), std::move(done));
  }
  void detach(const EndpointId& id, std::function<void(Status)> done) override {
    worker_->detach("", id.str(), false, std::move(done));
  }

  Strand& strand_;
  worker::Worker* worker_ = nullptr;
  std::unique_ptr<worker::Ingress> ingress_;
  bool due_ = false;
  worker::MeshFaults faults_;
  std::unique_ptr<worker::IngressPlane> plane_;  // last: its thread posts to the strand
};

// Takes out of the kernel what this host has for published ports. Blocks, not on the strand; no
// IngressPart may be there.
void clear_ingress(const Paths& paths);

}  // namespace shoal::node
