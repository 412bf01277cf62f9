// Decides which certificates a node receives, and signs them.
//
// A certificate has the node's role, with one exception. With autolock, the files of a stopped or
// locked manager hold a worker's certificate, and renewing that one gives another worker's
// certificate. Only a promotion or a proof of the unlock gives a manager's.
#pragma once

#include <string>

#include "manager/store/store.h"
#include "model/security/x509.h"
#include "proto/ca.pb.h"

namespace shoal::manager {

// `shown` describes the certificate with which the node has authenticated itself.
Result<ca::RenewCertificateResponse> grant_certificates(const Cluster& cluster, const Node& node,
                                                        const NodeCertificateClaims& shown,
                                                        const std::string& csr,
                                                        const ca::WorkerKeyRequest& worker_key,
                                                        WallTime now);

// Fails with kInvalidArgument for a wrong proof, and with kUnavailable if a manager with a newer
// `store` may decide otherwise.
Result<ca::RenewCertificateResponse> grant_unlock(const Store& store,
                                                  const ca::UnlockCertificateRequest& request,
                                                  WallTime now);

}  // namespace shoal::manager
