// Connects the CertificateKeeper to the node's parts and to the membership core.
#pragma once

#include "node/context.h"

namespace shoal::node {

std::unique_ptr<CertificateKeeper> make_certificate_keeper(Context& c);

// It runs on the strand.
void renew_if_roots_changed(const Context& c, const std::string& roots);

// These carry out the steps for autolock in membership/steps.h.
Result<Renewed> own_certificate(const Context& c, const Identity& identity);
Result<Identity> protect_with_own_state(const Context& c, const Identity& identity);
Result<Renewed> prove_unlock(const Context& c, std::vector<HostPort> managers,
                             const std::string& unlock_key);

}  // namespace shoal::node
