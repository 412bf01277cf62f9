// CertificateRecovery decides whether a node may replace a certificate that TLS refuses because of
// its dates. The node must sign a single-use challenge with the certificate's key, still be a
// member, and show its latest certificate, which a trusted root issued and which expired within
// the cluster's grace period.
//
// Thread rule: strand, on the leader, after a read.
#pragma once

#include <map>
#include <string>

#include "manager/api/replica.h"
#include "proto/ca.pb.h"

namespace shoal::manager {

class CertificateRecovery {
 public:
  explicit CertificateRecovery(Replica& replica) : replica_(replica) {}

  struct Verdict {
    NodeId node;
    std::string challenge;  // if not empty, the node must sign it and ask again
  };
  Result<Verdict> judge(const ca::RecoverCertificateRequest& request);

 private:
  Status check_age(const Cluster& cluster, const Node& node, WallTime expiry) const;

  Replica& replica_;
  // A challenge changes only when it is used, so a stranger cannot invalidate it.
  std::map<NodeId, std::string> challenges_;
};

}  // namespace shoal::manager
