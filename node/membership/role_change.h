// Promotion and demotion, and the installation of a new certificate, which carries the role.
//
// A promotion installs the certificate before it joins raft, and a demotion removes the manager's
// state before it installs the certificate. A crash therefore never leaves a worker's certificate
// with a manager's state.
//
// Thread rule: lifecycle thread.
#pragma once

#include "node/membership/member.h"

namespace shoal::node::membership {

// Makes one attempt at the change that the RoleTracker has begun.
void change_role(Member& member, Role role);

// Installs a certificate that replaces the one in `from`, unless that one is no longer current.
Status accept_renewal(Member& member, const Identity& from, const Renewed& renewed);

// Stores a certificate and starts to use it. A worker's role first ends the local manager.
Status install_certificate(Member& member, const Renewed& renewed);

}  // namespace shoal::node::membership
