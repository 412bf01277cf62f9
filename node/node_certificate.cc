// Connects the CertificateKeeper to the node's parts, and installs new certificates; see node.h.
#include <algorithm>
#include <future>

#include "node/identity/certificate_keeper.h"
#include "node/node.h"

namespace shoal::node {
namespace {

// Returns the managers' addresses, the leader's first. On the strand.
std::vector<HostPort> known_managers(WorkerPart& part) {
  std::vector<HostPort> out;
  const auto add = [&out](const std::optional<HostPort>& address) {
    if (address && std::ranges::count(out, *address) == 0) out.push_back(*address);
  };
  add(part.session().manager());
  for (const HostPort& address : part.session().managers()) add(address);
  if (const auto& cluster = part.worker().cluster()) {
    for (const manager::Node& node : cluster->managers) add(node.addresses.control);
  }
  return out;
}

}  // namespace

std::unique_ptr<CertificateKeeper> Node::make_keeper() {
  using View = CertificateKeeper::View;
  const auto view = [this]() -> std::optional<View> {
    if (!view_) return std::nullopt;
    View out{.identity = *view_, .runs_manager = manager_view_ != nullptr};
    if (worker_view_ == nullptr) return out;
    out.managers = known_managers(*worker_view_);
    const auto& cluster = worker_view_->worker().cluster();
    if (!worker_view_->session().reachable()) {
      out.unreachable = out.managers;
      return out;
    }
    if (cluster) out.cluster_roots = cluster->root_certificates;
    if (manager_view_ != nullptr) out.unreachable = manager_view_->silent_peers();
    return out;
  };
  CertificateKeeper::Ports ports;
  ports.view = [this, view] { return strand_.call(view); };
  ports.sign_locally = [this](const Identity& identity) { return sign_own_certificate(identity); };
  ports.install = [this](const Identity& from, const Renewed& renewed) {
    const auto promise = std::make_shared<std::promise<Status>>();
    std::future<Status> result = promise->get_future();
    lifecycle_.post([&, promise] { promise->set_value(take_renewal(from, renewed)); });
    return result.get();
  };
  ports.explain = [this](const std::string& cause) {
    strand_.call([&] {
      if (worker_view_ != nullptr) worker_view_->session().explain_failure(cause);
    });
  };
  return std::make_unique<CertificateKeeper>(std::move(ports), paths_.state_dir, clock_, rng_,
                                             stopping_.get_token());
}

void Node::schedule_renewal() { keeper_->wake(); }

Result<Renewed> Node::sign_own_certificate(const Identity& identity) {
  const manager::SigningRequest signing = SHOAL_TRY(manager::make_signing_request());
  const auto sign = [&]() -> Result<manager::OwnCertificate> {
    if (manager_view_ == nullptr) return unavailable("the manager on this node is not running");
    return manager_view_->issue_own_certificate({identity.certificate, identity.root_certificate},
                                                signing.csr);
  };
  const manager::OwnCertificate own = SHOAL_TRY(strand_.call(sign));
  return checked_renewal(own.certificate, signing.private_key, own.roots, clock_.wall());
}

Status Node::take_renewal(const Identity& from, const Renewed& renewed) {
  SHOAL_TRY(require_running());
  if (!identity_ || !worker_part_ || identity_->certificate != from.certificate) return ok_status();
  if (renewed.role == manager::Role::kWorker && manager_part_ &&
      manager::Manager::has_successor(paths_.manager_dir())) {
    return unavailable("a newer cluster has demoted this manager, which has not yielded yet");
  }
  SHOAL_TRY(install_certificate(renewed));
  if (renewed.role == from.role) return ok_status();
  // The node was promoted or demoted before it heard of it, and only its certificate has followed.
  strand_.call([&] {
    if (!worker_part_->session().reachable()) wanted_role_ = renewed.role;
    raft_join_pending_ = true;
    check_role();
  });
  return ok_status();
}

Status Node::renew() {
  const auto managers = strand_.call([this] { return known_managers(*worker_part_); });
  // With an expired certificate, waiting here would keep the keeper from installing a valid one.
  SHOAL_TRY(manager::check_dates(identity_->certificate, "this node's certificate", clock_.wall()));
  return install_certificate(
      SHOAL_TRY(renew_certificate(identity_files(paths_.state_dir), managers, kCertificateDeadline,
                                  clock_, role_work_.token())));
}

Status Node::install_certificate(const Renewed& renewed) {
  // After a crash, a worker's certificate must not be found together with a manager's state.
  if (renewed.role == manager::Role::kWorker) SHOAL_TRY(resign_manager());
  Identity identity = *identity_;
  const bool retires_root =
      renewed.root_certificate.find(identity.root_certificate) == std::string::npos;
  identity.certificate = renewed.certificate;
  identity.private_key = renewed.private_key;
  identity.root_certificate = renewed.root_certificate;
  identity.role = renewed.role;
  const auto managers = strand_.call([this] { return known_managers(*worker_part_); });
  if (!managers.empty()) identity.managers = managers;
  SHOAL_TRY(save_identity(paths_.state_dir, identity));
  set_identity(identity);
  strand_.call([&] {
    if (manager_part_) {
      manager_view_->reload_identity();
      // Any open connection may have been authenticated by the retired root. Members reconnect
      // and repeat their calls, as they do when the leader changes.
      if (retires_root) manager_part_->disconnect_all();
    }
    // This comes last, because `shoal ca --rotate` takes the report as proof of the above.
    manager::NodeDescription report;
    describe_certificate(identity, report);
    worker_part_->session().set_certificate(report.roots_digest, report.certificate_expires_at);
  });
  return ok_status();
}

void describe_certificate(const Identity& identity, manager::NodeDescription& description) {
  description.roots_digest = manager::roots_digest(identity.root_certificate);
  const auto info = manager::read_certificate(identity.certificate);
  description.certificate_expires_at = info ? info->not_after : WallTime{};
}

}  // namespace shoal::node
