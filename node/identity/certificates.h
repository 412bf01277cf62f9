// How this host gets and renews its certificate: the calls of proto/ca.proto. Blocking; not on the
// strand.
#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "base/ports/ports.h"
#include "diagnose/verdict/host/clock_diagnosis.h"
#include "model/objects.h"
#include "model/security/credentials.h"
#include "model/security/x509.h"
#include "node/membership/identity.h"

namespace shoal::node {

// For all tries together: an election, and a slow link.
inline constexpr Duration kCertificateDeadline = std::chrono::seconds(20);
// For one manager's answer, which takes four round trips over a new connection.
inline constexpr Duration kCaTryDeadline = std::chrono::seconds(10);

struct Issued {
  NodeId node;
  ClusterId cluster;
  manager::Role role = manager::Role::kWorker;
  std::string certificate;
  std::string private_key;
  std::string root_certificate;
  std::vector<HostPort> managers;
  uint16_t data_path_port = 0;
  // The host named no advertised address, so it may not reach them.
  bool from_outside = false;
  std::vector<std::string> alternates;
  std::string worker_certificate;  // These two are as in Identity.
  std::string worker_key;
};

// Returns the first of `remotes` that answers, if it has the root certificate that `token` names.
Result<diagnose::ManagerProbe> probe_with_token(const std::string& token,
                                                const std::vector<HostPort>& remotes, Clock& clock,
                                                const std::stop_token& stop);

// `token` as `shoal join-token` prints it. It names the cluster, so the root certificate is fetched
// from a stranger, compared, and only then is the secret shown. kUnavailable when nobody listens;
// kUnauthenticated when the root is another one or the secret is not (any more) the cluster's;
// kInvalidArgument for a bad token. `stop` ends it with kUnavailable.
Result<Issued> request_certificate(const std::string& token, const std::vector<HostPort>& remotes,
                                   const manager::NodeDescription& description,
                                   manager::Availability availability, bool avoid_swarm_vnis,
                                   Clock& clock, const std::stop_token& stop);

// Verifies a new certificate against `roots` and this host's clock.
Result<Renewed> checked_renewal(const std::string& certificate, const std::string& private_key,
                                const std::string& roots, WallTime now);

// A certificate with the role that the managers want this node to have. Each manager is asked at
// least once, and again until `timeout` has passed.
Result<Renewed> renew_certificate(const Identity& identity, const std::vector<HostPort>& managers,
                                  Duration timeout, Clock& clock, const std::stop_token& stop);

// The same for a certificate that TLS refuses because of its dates. Each manager is asked once.
Result<Renewed> recover_certificate(const Identity& identity, const std::vector<HostPort>& managers,
                                    Clock& clock, const std::stop_token& stop);

// A manager's certificate for a manager that has only its worker's certificate. `proof` is from
// manager/security/unlock_proof.h. Each manager is asked once.
Result<Renewed> unlock_certificate(const Identity& identity, const std::string& proof,
                                   const std::vector<HostPort>& managers, Clock& clock,
                                   const std::stop_token& stop);

// Fails with kDeadlineExceeded if another attempt may succeed, and otherwise with kUnavailable. The
// message is a short reason, such as "connection refused".
Result<diagnose::ManagerProbe> probe_manager(const HostPort& address, const std::stop_token& stop);

}  // namespace shoal::node
