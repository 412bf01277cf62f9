#include "worker/assembly/routing_mesh.h"

namespace shoal::worker {

void RoutingMesh::start(const NodeId& self, Worker& worker, Clock& clock, SetState set_state) {
  static constexpr char kName[] = "routing-mesh";
  worker_ = &worker;
  set_state_ = std::move(set_state);
  IngressPorts& ports = *this;
  const auto acknowledge = [&worker](uint64_t round) {
    worker.assignments().acknowledge_through(RoundKind::kServices, kName, round);
  };
  ingress_ = std::make_unique<Ingress>(self, ports, clock, strand_.make_timer(), acknowledge);
  worker.assignments().subscribe(AssignmentStage::kRoutingMesh, kName, RoundKind::kServices,
                                 [this](const AssignmentChange& change, const auto&) {
                                   if (ingress_) ingress_->follow(change);
                                   review_soon();
                                 });
  review_soon();
}

void RoutingMesh::stop() {
  ingress_.reset();
  worker_ = nullptr;
}

void RoutingMesh::review_soon() {
  if (due_) return;
  due_ = true;
  strand_.post([this] {
    due_ = false;
    if (ingress_) ingress_->review();
  });
}

std::vector<std::string> RoutingMesh::problems() const {
  return ingress_ ? ingress_->problems() : std::vector<std::string>();
}

MeshCondition RoutingMesh::condition() const {
  const NetworkPtr network = ingress_ ? ingress_->network() : nullptr;
  return {.network = network ? network->id : NetworkId(), .faults = faults_};
}

const Attachment* RoutingMesh::attachment(const std::string& name) const {
  for (const SandboxEndpoint* each : worker_->sandboxes().table().named(name)) {
    if (each->scope == Scope::kOverlay && each->attached()) return &each->record;
  }
  return nullptr;
}

std::vector<const Attachment*> RoutingMesh::attachments(const NetworkId& network) const {
  std::vector<const Attachment*> out;
  for (const auto& [id, each] : worker_->sandboxes().table().on_network(network)) {
    if (each->attached()) out.push_back(&each->record);
  }
  return out;
}

}  // namespace shoal::worker
