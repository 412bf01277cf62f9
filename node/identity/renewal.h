// Connects the CertificateKeeper to the node's parts and to the membership core.
#pragma once

#include "node/context.h"

namespace shoal::node {

std::unique_ptr<CertificateKeeper> make_certificate_keeper(Context& c);

// It runs on the strand.
void renew_if_roots_changed(const Context& c, const std::string& roots);

}  // namespace shoal::node
