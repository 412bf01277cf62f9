// What a manager does for its own node's certificate; see manager.h.
#include "manager/manager_impl.h"

namespace shoal::manager {

Result<OwnCertificate> ManagerImpl::issue_own_certificate(const OwnCertificate& current,
                                                          const std::string& csr) const {
  const Cluster* cluster = store().cluster();
  const Node* self = store().node(config_.self);
  if (cluster == nullptr || self == nullptr || self->spec.role != Role::kManager) {
    return unavailable("this node is not a manager in its copy of the cluster state");
  }
  OwnCertificate out{{}, cluster->trusted_roots()};
  // The node may have heard of a CA rotation before this replica did, and must not go back.
  if (!assembly_->is_leader() && !verify_issuer(current.certificate, out.roots)) {
    return unavailable("this manager's copy of the cluster state lacks the current root CA");
  }
  if (cluster->ca_rotation && current.roots == cluster->ca_rotation->root_certificate) {
    out.roots = current.roots;
  }
  out.certificate =
      SHOAL_TRY(issue_certificate(*cluster, csr, config_.self, Role::kManager, clock_.wall()));
  return out;
}

void ManagerImpl::reload_identity() {
  tls_.reload();
  assembly_->calls().forget_channels();
}

std::vector<HostPort> ManagerImpl::silent_peers() const {
  std::vector<HostPort> out;
  // A follower hears only from its leader.
  if (driver() == nullptr || stopped_ ||
      (!assembly_->is_leader() && assembly_->leader_raft_id() != 0))
    return out;
  for (const auto& member : driver()->status().members) {
    const auto address = HostPort::parse(member.member.address);
    if (address && !answers(member, assembly_->is_leader())) out.push_back(*address);
  }
  return out;
}

}  // namespace shoal::manager
