#include "node/ingress_part.h"

#include <future>

#include "base/runtime/log.h"

namespace shoal::node {

Result<std::unique_ptr<IngressPart>> IngressPart::start(const Paths& paths, Strand& strand) {
  std::unique_ptr<IngressPart> part(new IngressPart(strand));
  IngressPart* const raw = part.get();
  worker::IngressPlaneOptions options;
  options.run_dir = paths.run_dir;
  options.on_problems = [raw, &strand](std::vector<std::string> problems) {
    strand.post([raw, problems = std::move(problems)]() mutable {
      if (raw->ingress_) raw->ingress_->on_problems(std::move(problems));
    });
  };
  options.on_faults = [raw, &strand](worker::MeshFaults faults) {
    strand.post([raw, faults = std::move(faults)] { raw->faults_ = faults; });
  };
  part->plane_ = SHOAL_TRY(worker::IngressPlane::start(std::move(options)));
  return part;
}

IngressPart::~IngressPart() {
  strand_.call([this] { stop(); });
  plane_.reset();
  // What the plane posted until its end refers to this object.
  strand_.call([] {});
}

void IngressPart::follow(const NodeId& self, worker::Worker& worker, Clock& clock) {
  static constexpr char kName[] = "routing-mesh";
  worker_ = &worker;
  worker::IngressPorts& ports = *this;
  const auto acknowledge = [&worker](uint64_t round) {
    worker.assignments().acknowledge_through(worker::RoundKind::kServices, kName, round);
  };
  ingress_ =
      std::make_unique<worker::Ingress>(self, ports, clock, strand_.make_timer(), acknowledge);
  worker.assignments().subscribe(worker::AssignmentStage::kRoutingMesh, kName,
                                 worker::RoundKind::kServices,
                                 [this](const worker::AssignmentChange& change, const auto&) {
                                   if (ingress_) ingress_->follow(change);
                                   review_soon();
                                 });
  review_soon();
}

void IngressPart::stop() {
  ingress_.reset();
  worker_ = nullptr;
}

void IngressPart::review_soon() {
  if (due_) return;
  due_ = true;
  strand_.post([this] {
    due_ = false;
    if (ingress_) ingress_->review();
  });
}

std::vector<std::string> IngressPart::problems() const {
  return ingress_ ? ingress_->problems() : std::vector<std::string>();
}

worker::MeshCondition IngressPart::condition() const {
  const worker::NetworkPtr network = ingress_ ? ingress_->network() : nullptr;
  return {.network = network ? network->id : NetworkId(), .faults = faults_};
}

const worker::Attachment* IngressPart::attachment(const std::string& name) const {
  for (const worker::SandboxEndpoint* each : worker_->endpoint_table().named(name)) {
    if (each->scope == worker::Scope::kOverlay && each->attached()) return &each->record;
  }
  return nullptr;
}

std::vector<const worker::Attachment*> IngressPart::attachments(const NetworkId& network) const {
  std::vector<const worker::Attachment*> out;
  for (const auto& [id, each] : worker_->endpoint_table().on_network(network)) {
    if (each->attached()) out.push_back(&each->record);
  }
  return out;
}

void IngressPart::set_state(worker::IngressState state,
                            std::function<void(worker::IngressPass)> done) {
  plane_->set_state(std::move(state), [this, done = std::move(done)](worker::IngressPass pass) {
    strand_.post([done, pass = std::move(pass)]() mutable { done(std::move(pass)); });
  });
}

void clear_ingress(const Paths& paths) {
  worker::IngressPlaneOptions options;
  options.run_dir = paths.run_dir;
  const auto plane = worker::IngressPlane::start(std::move(options));
  if (!plane.ok()) {
    return log::error("ingress", "cannot remove the routing mesh error={}", plane.error().message);
  }
  std::promise<worker::IngressPass> passed;
  (*plane)->set_state({},
                      [&passed](worker::IngressPass pass) { passed.set_value(std::move(pass)); });
  for (const std::string& failure : passed.get_future().get().failures()) {
    log::error("ingress", "cannot remove the routing mesh error={}", failure);
  }
}

}  // namespace shoal::node
