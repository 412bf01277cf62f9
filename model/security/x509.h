// X.509 for a cluster: root CA, node certificates, what a certificate says. With tls_contexts.h the
// one user of OpenSSL.
//
// ECDSA P-256. Root: CN "shoal-ca", valid from 1970 until 20 years after issue. Node: O = cluster
// id, OU = "shoal-worker" | "shoal-manager", CN = node id, subject alternative names DNS:<node id>
// and DNS:<OU>; valid from one hour before issue. Thread-safe: no shared state.
#pragma once

#include <string>

#include "base/types/id.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "model/objects.h"

namespace shoal::manager {

struct KeyPair {
  std::string certificate;  // PEM
  std::string private_key;  // PEM, PKCS #8
};

struct SigningRequest {
  std::string csr;          // PEM
  std::string private_key;  // PEM
};

struct NodeCertificateClaims {
  NodeId node;
  ClusterId cluster;
  Role role = Role::kWorker;
  // Only a manager's worker's certificate has it, as the subject's dnQualifier. See
  // manager/security/unlock_proof.h.
  std::string lock_digest{};
};

struct CertificateInfo {
  NodeCertificateClaims claims;
  WallTime not_before;
  WallTime issued_at;  // not_before without the allowance for clocks that differ
  WallTime not_after;
};

// The DNS name every manager's certificate carries: what clients verify when they do not care which
// manager.
inline constexpr char kManagerServerName[] = "shoal-manager";

// Certificates are valid from this long before their issue, so clocks may differ by this much.
inline constexpr Duration kMaxClockSkew = std::chrono::hours(1);

Result<KeyPair> make_root_ca(WallTime now);
// Creates the root that replaces `current`, and has `current` cross-sign it.
Result<CaRotation> make_next_root(const KeyPair& current, WallTime now);
Result<SigningRequest> make_signing_request();
// Takes only the public key of `csr`; kInvalidArgument when it is not one or its signature is
// wrong.
Result<std::string> sign_node_certificate(const KeyPair& root, std::string_view csr,
                                          const NodeCertificateClaims& claims, Duration validity,
                                          WallTime now);
// Signs with the cluster's newest root. During a rotation, the cross certificate follows the node's
// certificate, so that nodes that know only the old root accept it.
Result<std::string> issue_certificate(const Cluster& cluster, std::string_view csr,
                                      const NodeId& node, Role role, WallTime now,
                                      const std::string& lock_digest = {});
// kInvalidArgument when the PEM is not a node certificate of a Shoal cluster.
Result<CertificateInfo> read_certificate(std::string_view certificate);
// kUnauthenticated when `certificate` was not signed by one of `roots` or is not valid at `now`.
Status verify_certificate(std::string_view certificate, std::string_view roots, WallTime now);
// Like verify_certificate(), but ignores all dates.
Status verify_issuer(std::string_view certificate, std::string_view roots);
// kUnauthenticated if one of `certificates` is not valid at `now`. The message starts with `name`,
// and gives the certificate's date and `now`, which it attributes to `clock`.
Status check_dates(std::string_view certificates, std::string_view name, WallTime now,
                   std::string_view clock = "this host's clock");
// kInvalidArgument when the key does not belong to the certificate.
Status check_key_matches(std::string_view certificate, std::string_view private_key);

// A node proves that it holds the key of its certificate by signing a manager's challenge together
// with its signing request. verify_recovery() fails with kUnauthenticated.
Result<std::string> sign_recovery(std::string_view private_key, std::string_view challenge,
                                  std::string_view csr);
Status verify_recovery(std::string_view certificate, std::string_view challenge,
                       std::string_view csr, std::string_view signature);

// The subject and the SubjectPublicKeyInfo of a root certificate, both in DER.
struct Issuer {
  std::string subject;
  std::string public_key;
};
Result<Issuer> issuer_of_root(std::string_view root);

// Returns NodeDescription::roots_digest for a node that trusts `roots`.
std::string roots_digest(std::string_view roots);
// Formats a time for messages, in whole seconds: "2026-01-02T03:04:05Z".
std::string date_text(WallTime time);

}  // namespace shoal::manager
