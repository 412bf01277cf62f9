#include "node/identity/certificates.h"

#include <algorithm>
#include <condition_variable>
#include <map>
#include <mutex>

#include "base/codec/unicode.h"
#include "base/runtime/system_ports.h"
#include "base/types/backoff.h"
#include "manager/security/token.h"
#include "model/wire/common_wire.h"
#include "node/identity/live_files.h"
#include "node/identity/sealed_key.h"
#include "proto/ca.grpc.pb.h"
#include "worker/session/stream.h"

namespace shoal::node {
namespace {

constexpr Backoff kCaRetry(std::chrono::milliseconds(200), std::chrono::seconds(2));
constexpr Backoff kBusyRetry(std::chrono::milliseconds(500), std::chrono::seconds(2));
// For the first connection of a join. The rest of the join must fit into the client's timeout.
constexpr Duration kFirstContactTimeout = std::chrono::seconds(12);
constexpr int kMaxManagers = 64;

void set_deadline(grpc::ClientContext& context) {
  context.set_deadline(
      std::chrono::system_clock::now() +
      std::chrono::duration_cast<std::chrono::system_clock::duration>(kCaTryDeadline));
}

Error stopping() { return unavailable("shoald is stopping: try again when it runs"); }

// Not when it is time to stop.
void pause(Duration delay, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any never;
  never.wait_for(lock, stop, delay, [] { return false; });
}

bool worth_repeating(const Error& error) {
  return error.code == ErrorClass::kUnavailable || error.code == ErrorClass::kDeadlineExceeded;
}

// Hosts that were started together must not retry together.
Duration with_jitter(Duration delay) {
  return delay / 2 + Duration(static_cast<int64_t>(
                         SystemRng().below(static_cast<uint64_t>(delay.count()) / 2 + 1)));
}

// Makes one call with a deadline. `call(context)` returns gRPC's status.
template <typename Call>
Status call_once(const std::stop_token& stop, Call call) {
  grpc::ClientContext context;
  set_deadline(context);
  const std::stop_callback cancel(stop, [&context] { context.TryCancel(); });
  const grpc::Status status = call(context);
  return status.ok() ? ok_status() : Status(worker::error_of(status));
}

// Calls managers in turn until one answers something else than "try again". Followers forward to
// the leader. `ask(address)` makes one try.
template <typename Ask>
Status ask_managers(const std::vector<HostPort>& managers, Duration timeout, Clock& clock,
                    const std::stop_token& stop, Ask ask) {
  if (managers.empty()) return unavailable("no manager address is known");
  const Instant deadline = clock.now() + timeout;
  Backoff backoff = kCaRetry;
  for (size_t tries = 1;; ++tries) {
    const HostPort& next = managers[(tries - 1) % managers.size()];
    Status status = ask(next);
    if (status) return status;
    if (stop.stop_requested()) return stopping();
    if (!worth_repeating(status.error())) return status;
    if (tries >= managers.size() && clock.now() >= deadline) {
      return unavailable("cannot reach a manager at " + next.str() + ": " + status.error().message);
    }
    if (tries % managers.size() == 0) pause(with_jitter(backoff.next()), stop);
  }
}

// What gRPC says of a failed connection, in few words. A path that is slow, lossy or just coming up
// gives kDeadlineExceeded.
Error connection_error(const grpc::Status& status) {
  const std::string& text = status.error_message();
  const auto says = [&text](const char* words) { return text.find(words) != std::string::npos; };
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED || says("timed out") ||
      says("Timeout")) {
    return deadline_exceeded("timed out");
  }
  if (says("Connection refused")) return unavailable("connection refused");
  if (says("unreachable") || says("No route to host")) return deadline_exceeded("host unreachable");
  if (says("handshake") || says("SSL") || says("Socket closed")) {
    return unavailable("the server is not a Shoal manager");
  }
  return status.error_details().starts_with(kOurStatus) ? deadline_exceeded(text)
                                                        : unavailable(text);
}

Result<diagnose::ManagerProbe> first_contact(const std::vector<HostPort>& remotes, Clock& clock,
                                             const std::stop_token& stop) {
  if (remotes.empty()) return invalid_argument("missing manager address: expected HOST:PORT");
  const Instant deadline = clock.now() + kFirstContactTimeout;
  std::map<HostPort, Error> failures;
  std::vector<HostPort> left = remotes;
  for (Backoff backoff = kCaRetry;; pause(backoff.next(), stop)) {
    for (const HostPort& remote : std::exchange(left, {})) {
      Result<diagnose::ManagerProbe> probe = probe_manager(remote, stop);
      if (probe) return probe;
      if (stop.stop_requested()) return stopping();
      if (probe.error().code == ErrorClass::kDeadlineExceeded) left.push_back(remote);
      failures.insert_or_assign(remote, probe.error());
    }
    if (left.empty() || clock.now() >= deadline) break;
  }
  ErrorList errors;
  for (const auto& [remote, error] : failures) {
    errors.add(unavailable(
        "cannot reach a manager at " + remote.str() + " (" + error.message +
        "): check that the host is a running manager and that no firewall blocks the port"));
  }
  return errors.join();
}

// Refuses a join that TLS would fail, before the managers create a node for it.
Status check_clock(const diagnose::ManagerProbe& probe, WallTime now) {
  const Status root = manager::check_dates(probe.root_certificate, "the root CA certificate", now);
  const bool behind = probe.now && *probe.now > now + manager::kMaxClockSkew;
  if (root && !behind && manager::check_dates(probe.certificate, "", now)) return ok_status();
  if (const auto warning = diagnose::diagnose_manager(probe, "", now)) {
    return unauthenticated(warning->text());
  }
  return root;
}

// The two keys that a node offers. The managers certify the second only for a manager with
// autolock.
struct NewKeys {
  manager::SigningRequest main;
  manager::SigningRequest worker;
};

template <typename Request>
Result<NewKeys> offer_new_keys(Request& request, const std::string& lock_digest) {
  NewKeys keys;
  keys.main = SHOAL_TRY(manager::make_signing_request());
  keys.worker = SHOAL_TRY(manager::make_signing_request());
  request.set_csr(keys.main.csr);
  request.mutable_worker_key()->set_csr(keys.worker.csr);
  request.mutable_worker_key()->set_lock_digest(lock_digest);
  return keys;
}

Result<Renewed> renewal_in(const ca::RenewCertificateResponse& response, const NewKeys& keys,
                           WallTime now) {
  Renewed out = SHOAL_TRY(checked_renewal(response.certificate(), keys.main.private_key,
                                          response.root_certificate(), now));
  if (out.role == manager::Role::kWorker && response.role() == common::ROLE_MANAGER) {
    out.role = manager::Role::kManager;
    out.worker_certificate = out.certificate;
    out.worker_key = out.private_key;
  } else if (!response.worker_certificate().empty()) {
    out.worker_certificate = response.worker_certificate();
    out.worker_key = keys.worker.private_key;
  }
  return out;
}

}  // namespace

Result<diagnose::ManagerProbe> probe_manager(const HostPort& address, const std::stop_token& stop) {
  const auto stub = ca::Ca::NewStub(manager::unverified_channel(address.str()));
  grpc::ClientContext context;
  set_deadline(context);
  const std::stop_callback cancel(stop, [&context] { context.TryCancel(); });
  ca::GetRootCertificateResponse response;
  const grpc::Status status = stub->GetRootCertificate(&context, {}, &response);
  if (!status.ok()) return connection_error(status);
  diagnose::ManagerProbe out{address, manager::peer_certificate(context.auth_context()),
                             response.root_certificate(), std::nullopt};
  if (response.now() != 0) out.now = WallTime{response.now()};
  return out;
}

Result<Renewed> checked_renewal(const std::string& certificate, const std::string& private_key,
                                const std::string& roots, WallTime now) {
  if (const Status valid = manager::verify_certificate(certificate, roots, now); !valid) {
    return valid.error().wrap("cannot use the new certificate");
  }
  const manager::CertificateInfo info = SHOAL_TRY(manager::read_certificate(certificate));
  return Renewed{certificate, private_key, roots, info.claims.role};
}

Result<diagnose::ManagerProbe> probe_with_token(const std::string& token,
                                                const std::vector<HostPort>& remotes, Clock& clock,
                                                const std::stop_token& stop) {
  const manager::JoinToken parsed = SHOAL_TRY(manager::parse_token(token));
  diagnose::ManagerProbe probe = SHOAL_TRY(first_contact(remotes, clock, stop));
  if (!manager::token_names_root(parsed, probe.root_certificate)) {
    return unauthenticated("the manager at " + probe.address.str() +
                           " does not match the join token: the token is for another cluster, the "
                           "root CA was rotated, or another host is impersonating the manager. "
                           "Check the address, and get the token with `shoal join-token` on that "
                           "manager");
  }
  SHOAL_TRY(check_clock(probe, clock.wall()));
  return probe;
}

Result<Issued> request_certificate(const std::string& token, const std::vector<HostPort>& remotes,
                                   const manager::NodeDescription& description,
                                   manager::Availability availability, bool avoid_swarm_vnis,
                                   Clock& clock, const std::stop_token& stop) {
  Issued out;
  const diagnose::ManagerProbe probe = SHOAL_TRY(probe_with_token(token, remotes, clock, stop));
  ca::IssueCertificateRequest request;
  const NewKeys keys = SHOAL_TRY(offer_new_keys(request, ""));
  out.private_key = keys.main.private_key;
  request.set_token(token);
  *request.mutable_description() = manager::wire::to_wire(description);
  request.set_availability(manager::wire::to_wire(availability));
  request.set_avoid_swarm_vnis(avoid_swarm_vnis);
  ca::IssueCertificateResponse response;
  std::vector<HostPort> order = remotes;
  std::ranges::rotate(order, std::ranges::find(order, probe.address));
  const Instant deadline = clock.now() + kCertificateDeadline;
  SHOAL_TRY(ask_managers(order, kCertificateDeadline, clock, stop, [&](const HostPort& address) {
    const auto stub =
        ca::Ca::NewStub(manager::joining_channel(probe.root_certificate, address.str()));
    // A manager limits the rate of joins. Waiting on this connection spares it another handshake.
    for (Backoff backoff = kBusyRetry;; pause(with_jitter(backoff.next()), stop)) {
      Status status = call_once(stop, [&](grpc::ClientContext& context) {
        return stub->IssueCertificate(&context, request, &response);
      });
      const bool busy = !status && status.error().code == ErrorClass::kResourceExhausted;
      if (!busy || clock.now() >= deadline || stop.stop_requested()) return status;
    }
  }));
  out.certificate = response.certificate();
  out.worker_certificate = response.worker_certificate();
  if (!out.worker_certificate.empty()) out.worker_key = keys.worker.private_key;
  out.root_certificate = response.root_certificate();
  SHOAL_TRY(checked_renewal(out.certificate, out.private_key, out.root_certificate, clock.wall()));
  const manager::CertificateInfo info = SHOAL_TRY(manager::read_certificate(out.certificate));
  out.node = info.claims.node;
  out.cluster = info.claims.cluster;
  out.role = info.claims.role;
  for (const std::string& text : response.managers()) {
    const Result<HostPort> manager = HostPort::parse(text);
    if (manager && out.managers.size() < kMaxManagers) out.managers.push_back(*manager);
  }
  out.from_outside = std::ranges::find_first_of(remotes, out.managers) == remotes.end();
  out.alternates.assign(response.alternates().begin(), response.alternates().end());
  for (const HostPort& remote : remotes) {
    if (std::find(out.managers.begin(), out.managers.end(), remote) == out.managers.end()) {
      out.managers.push_back(remote);
    }
  }
  if (response.data_path_port() == 0 || response.data_path_port() > UINT16_MAX) {
    return data_loss("the manager's response has no valid data path port");
  }
  out.data_path_port = static_cast<uint16_t>(response.data_path_port());
  return out;
}

Result<Renewed> renew_certificate(const Identity& identity, const std::vector<HostPort>& managers,
                                  Duration timeout, Clock& clock, const std::stop_token& stop) {
  ca::RenewCertificateRequest request;
  const NewKeys keys = SHOAL_TRY(offer_new_keys(request, stored_lock_digest(identity)));
  ca::RenewCertificateResponse response;
  SHOAL_TRY(ask_managers(managers, timeout, clock, stop, [&](const HostPort& address) {
    const auto stub =
        ca::Ca::NewStub(manager::manager_channel(live_identity_files(), address.str()));
    return call_once(stop, [&](grpc::ClientContext& context) {
      return stub->RenewCertificate(&context, request, &response);
    });
  }));
  return renewal_in(response, keys, clock.wall());
}

Result<Renewed> recover_certificate(const Identity& identity, const std::vector<HostPort>& managers,
                                    Clock& clock, const std::stop_token& stop) {
  ca::RecoverCertificateRequest first;
  first.set_certificate(identity.certificate);
  const NewKeys keys = SHOAL_TRY(offer_new_keys(first, stored_lock_digest(identity)));
  ca::RecoverCertificateResponse response;
  const auto ask = [&](const HostPort& address) -> Status {
    const auto stub =
        ca::Ca::NewStub(manager::joining_channel(identity.root_certificate, address.str()));
    ca::RecoverCertificateRequest request = first;
    const auto call = [&](grpc::ClientContext& context) {
      return stub->RecoverCertificate(&context, request, &response);
    };
    SHOAL_TRY(call_once(stop, call));
    request.set_challenge(response.challenge());
    request.set_signature(SHOAL_TRY(
        manager::sign_recovery(identity.private_key, request.challenge(), request.csr())));
    SHOAL_TRY(call_once(stop, call));
    return response.has_renewed() ? ok_status() : Status(unavailable("the leader changed"));
  };
  SHOAL_TRY(ask_managers(managers, Duration::zero(), clock, stop, ask));
  return renewal_in(response.renewed(), keys, clock.wall());
}

Result<Renewed> unlock_certificate(const Identity& identity, const std::string& proof,
                                   const std::vector<HostPort>& managers, Clock& clock,
                                   const std::stop_token& stop) {
  ca::UnlockCertificateRequest request;
  const NewKeys keys = SHOAL_TRY(offer_new_keys(request, stored_lock_digest(identity)));
  request.set_certificate(identity.certificate);
  request.set_proof(proof);
  request.set_signature(
      SHOAL_TRY(manager::sign_recovery(identity.private_key, proof, request.csr())));
  ca::RenewCertificateResponse response;
  SHOAL_TRY(ask_managers(managers, Duration::zero(), clock, stop, [&](const HostPort& address) {
    const auto stub =
        ca::Ca::NewStub(manager::joining_channel(identity.root_certificate, address.str()));
    return call_once(stop, [&](grpc::ClientContext& context) {
      return stub->UnlockCertificate(&context, request, &response);
    });
  }));
  // The manager that answered may lag, and this node must not go back to its roots.
  if (manager::verify_issuer(response.certificate(), identity.root_certificate)) {
    response.set_root_certificate(identity.root_certificate);
  }
  return renewal_in(response, keys, clock.wall());
}

}  // namespace shoal::node
