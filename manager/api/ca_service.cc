#include "manager/api/ca_service.h"

#include <sodium.h>

#include "base/crypto/crypto.h"
#include "manager/api/call_context.h"
#include "manager/api/certificate_grant.h"
#include "manager/control/commands.h"
#include "manager/security/token.h"
#include "manager/store/cluster_version.h"
#include "model/swarm_vnis.h"
#include "model/wire/common_wire.h"

namespace shoal::manager {
namespace {

// A forwarded renewal has this if the node showed a worker's certificate. Its value is "worker",
// followed by that certificate's lock digest.
constexpr char kShownMetadata[] = "shoal-shown";
constexpr std::string_view kShownWorker = "worker";

// Returns the claims of the certificate with which the renewing node has authenticated itself.
NodeCertificateClaims shown_in(const grpc::CallbackServerContext& context, const Caller& caller,
                               const NodeId& node, bool forwarded) {
  if (!forwarded) {
    const auto info = read_certificate(peer_certificate(context.auth_context()));
    return info ? info->claims : NodeCertificateClaims{};
  }
  const std::string shown = metadata_of(context, kShownMetadata);
  if (!shown.starts_with(kShownWorker)) return {node, caller.cluster, Role::kManager};
  return {node, caller.cluster, Role::kWorker, shown.substr(kShownWorker.size())};
}

void finish(grpc::ServerUnaryReactor* reactor, const Status& status) {
  reactor->Finish(status ? grpc::Status::OK : to_grpc(status.error()));
}

bool same_secret(const std::string& a, const std::string& b) {
  return a.size() == b.size() && sodium_memcmp(a.data(), b.data(), a.size()) == 0;
}

bool has_joined(const Node& node) {
  return node.status.state != NodeState::kUnknown || node.raft_id != 0;
}

// A joiner repeats its request after a timeout, perhaps at another manager. Deriving the node's ID
// from the request lets the repetition find the node that the first try created. Returns nothing,
// for a random ID, if that node has since registered or was removed.
std::string id_for_join(const Store& store, const ca::IssueCertificateRequest& request) {
  const crypto::Sha256 digest = crypto::sha256(as_bytes(request.token() + request.csr()));
  const NodeId id = NodeId::from_random(std::span(digest).first<16>());
  const Node* node = store.node(id);
  const bool used = node != nullptr && has_joined(*node);
  return used || store.was_removed(id) ? "" : id.str();
}

}  // namespace

void CaService::post(grpc::ServerUnaryReactor* reactor, std::function<void()> work) {
  strand_.post([alive = lifetime_.watch(), reactor, work = std::move(work)] {
    if (alive.ended()) return finish(reactor, unavailable("this manager is stopping"));
    work();
  });
}

std::map<std::string, uint64_t> CaService::counters() const {
  return {{"ca_requests_flooded_total", flooded_},
          {"ca_requests_ill_formed_total", ill_formed_},
          {"ca_bad_tokens_total", bad_tokens_}};
}

grpc::ServerUnaryReactor* CaService::GetRootCertificate(grpc::CallbackServerContext* context,
                                                        const ca::GetRootCertificateRequest*,
                                                        ca::GetRootCertificateResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  post(reactor, [this, reactor, response] {
    const Cluster* cluster = replica_.store().cluster();
    if (cluster == nullptr) {
      return finish(reactor, unavailable("this manager is still joining: try again"));
    }
    response->set_root_certificate(cluster->root_certificate);
    response->set_now(clock_.wall().nanoseconds);
    response->set_lacks_leader(replica_.leader_raft_id() == 0);
    finish(reactor, ok_status());
  });
  return reactor;
}

// Issuing.

grpc::ServerUnaryReactor* CaService::IssueCertificate(grpc::CallbackServerContext* context,
                                                      const ca::IssueCertificateRequest* request,
                                                      ca::IssueCertificateResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  const Caller caller = caller_of(*context);
  LeaderCalls::Call call;
  call.deadline = call_deadline(*context);
  call.remote = remote_try<ca::Ca>(
      [](auto* async, auto... arguments) { async->IssueCertificate(std::move(arguments)...); },
      request, response);
  call.local = [this, caller, request, response](const LeaderCalls::Call& now,
                                                 const StatusDone& done) {
    issue(*request, response, now.request_id, now.forwarded ? caller.node : NodeId(), done);
  };
  call.done = [reactor](const Status& status) { finish(reactor, status); };
  post(reactor, [this, context, reactor, caller, request, call = std::move(call)]() mutable {
    // The request id becomes the node's id, so only a current manager may choose it.
    call.forwarded = admit_forwarder(replica_.store(), caller).ok() &&
                     check_issuer(peer_certificate(context->auth_context()), true).ok();
    if (call.forwarded) call.request_id = request_id_of(*context);
    // A forwarded call was counted where it came in.
    if (!call.forwarded && !allow_issue(request->token())) {
      ++flooded_;
      return finish(reactor,
                    resource_exhausted("too many nodes are joining at the same time: try again"));
    }
    if (const Status well_formed = check_issue(*request); !well_formed) {
      ++ill_formed_;
      return finish(reactor, well_formed);
    }
    if (call.forwarded) return calls_.start(call);
    call.request_id = id_for_join(replica_.store(), *request);
    call.done = [this, alive = lifetime_.watch(), reactor](const Status& status) {
      finish(reactor, status);
      if (!alive.ended()) joins_.finished(clock_.now());
    };
    // Clients of every version try again after kUnavailable.
    const auto refuse = [this, reactor] {
      ++flooded_;
      finish(reactor, unavailable("too many nodes are joining at the same time: try again"));
    };
    const auto time_left =
        std::chrono::duration_cast<Duration>(call.deadline - std::chrono::system_clock::now());
    joins_.add({[this, call = std::move(call)] { calls_.start(call); }, refuse}, time_left,
               clock_.now());
  });
  return reactor;
}

// Who guesses does not hold up who knows. A follower may not know yet that the token was rotated:
// then the joiner counts among the guesses, and the leader decides.
bool CaService::allow_issue(const std::string& token) {
  const bool known = token.size() <= kMaxTokenBytes && role_of_token(token).ok();
  return (known ? issues_ : guesses_).allow(clock_.now());
}

Status CaService::check_issue(const ca::IssueCertificateRequest& request) {
  if (request.csr().size() + request.worker_key().ByteSizeLong() > kMaxCsrBytes) {
    return invalid_argument("the certificate request is longer than 16 KiB");
  }
  if (request.token().size() > kMaxTokenBytes) {
    return invalid_argument("invalid join token: it is too long");
  }
  SHOAL_TRY(parse_token(request.token()));
  SHOAL_TRY(wire::from_wire(request.description()));
  SHOAL_TRY(wire::from_wire(request.availability()));
  return ok_status();
}

Result<Role> CaService::role_of_token(const std::string& text) const {
  const JoinToken token = SHOAL_TRY(parse_token(text));
  const Cluster* cluster = replica_.store().cluster();
  if (cluster == nullptr) return unavailable("the cluster is being initialized: try again");
  if (!token_names_root(token, cluster->root_certificate)) {
    return unauthenticated(
        "invalid join token: it belongs to another cluster, or to a previous root CA; run `shoal "
        "join-token` on a manager of this cluster");
  }
  // Both comparisons always, so that the time tells nothing.
  const bool worker = same_secret(token.secret, cluster->worker_secret);
  const bool manager = same_secret(token.secret, cluster->manager_secret);
  if (manager) return Role::kManager;
  if (worker) return Role::kWorker;
  return unauthenticated(
      "invalid join token: it was rotated or mistyped; get the current token with `shoal "
      "join-token` on a manager");
}

void CaService::issue(const ca::IssueCertificateRequest& request,
                      ca::IssueCertificateResponse* response, const std::string& request_id,
                      const NodeId& forwarder, const StatusDone& done) {
  const NodeId id(request_id);
  const auto build = [this, id, &request]() -> Result<Command> {
    const Role role = SHOAL_TRY(role_of_token(request.token()));
    Node node;
    node.id = id;
    node.spec.role = role;
    node.spec.availability = SHOAL_TRY(wire::from_wire(request.availability()));
    node.description = SHOAL_TRY(wire::from_wire(request.description()));
    node.description.tunnel_key.clear();  // taken in the node's own session only
    node.certified_role = role;
    SHOAL_TRY(check_node_version(replica_.store(), node.description));
    if (request.avoid_swarm_vnis()) {
      SHOAL_TRY(check_no_swarm_vnis(*replica_.store().cluster(), replica_.store().networks()));
    }
    // A node object for a request that cannot be signed would stay behind.
    SHOAL_TRY(sign(request.csr(), id, role));
    return control::create_node(replica_.store(), std::move(node),
                                {replica_.wall(), replica_.rng()});
  };
  replica_.read([this, id, forwarder, build, &request, response, done](const Status& status) {
    if (!status) return done(status);
    if (const Status allowed = admit_forwarder(replica_.store(), forwarder); !allowed) {
      return done(allowed);
    }
    // An earlier try of this very call made the node.
    if (replica_.store().node(id) != nullptr) {
      const auto role = role_of_token(request.token());
      return done(role ? sign_joiner(request, id, *response) : Status(role.error()));
    }
    change(replica_, build, [this, id, &request, response, done](const Result<Answer>& answer) {
      if (!answer && answer.error().code == ErrorClass::kUnauthenticated) ++bad_tokens_;
      // The earlier try may also have been ahead of this one in the log.
      const bool exists = answer || answer.error().code == ErrorClass::kAlreadyExists;
      done(exists ? sign_joiner(request, id, *response) : Status(answer.error()));
    });
  });
}

Status CaService::sign_joiner(const ca::IssueCertificateRequest& request, const NodeId& id,
                              ca::IssueCertificateResponse& response) const {
  const Store& store = replica_.store();
  const Node* node = store.node(id);
  if (node == nullptr) return not_found("the node was removed while it was joining: join again");
  // The manager that chose the ID may lag. A token must never yield the identity of a member.
  if (has_joined(*node)) {
    return conflict("node " + id.str() + " has already joined with this request: join again");
  }
  const ca::RenewCertificateResponse granted = SHOAL_TRY(grant_certificates(
      *store.cluster(), *node, {}, request.csr(), request.worker_key(), replica_.wall()));
  response.set_certificate(granted.certificate());
  response.set_worker_certificate(granted.worker_certificate());
  response.set_node_id(id.str());
  response.set_cluster_id(store.cluster()->id.str());
  response.set_role(wire::to_wire(node->spec.role));
  response.set_root_certificate(store.cluster()->trusted_roots());
  response.set_data_path_port(store.cluster()->data_path_port);
  std::vector<std::string> alternates;
  for (const Node* other : store.nodes()) {
    if (other->spec.role == Role::kManager && other->addresses.control) {
      response.add_managers(other->addresses.control->str());
      const bool leads = other->raft_id == replica_.leader_raft_id();
      const std::vector<std::string>& own = other->addresses.alternates;
      alternates.insert(leads ? alternates.begin() : alternates.end(), own.begin(), own.end());
    }
  }
  response.mutable_alternates()->Assign(alternates.begin(), alternates.end());
  return ok_status();
}

Result<std::string> CaService::sign(const std::string& csr, const NodeId& node, Role role) const {
  const Cluster* cluster = replica_.store().cluster();
  if (cluster == nullptr) return unavailable("the cluster is being initialized: try again");
  return issue_certificate(*cluster, csr, node, role, replica_.wall());
}

// TLS accepts a retired root until this node has rewritten its files, and a connection may be older
// than that. A manager that forwards over such a connection tries again over a new one.
Status CaService::check_issuer(const std::string& certificate, bool forwarded) const {
  const Cluster* cluster = replica_.store().cluster();
  if (cluster != nullptr && verify_issuer(certificate, cluster->trusted_roots())) {
    return ok_status();
  }
  const std::string why = "the certificate was not issued by this cluster's current root CA";
  return forwarded || !replica_.is_leader() ? unavailable(why) : unauthenticated(why);
}

// Renewal.

grpc::ServerUnaryReactor* CaService::RenewCertificate(grpc::CallbackServerContext* context,
                                                      const ca::RenewCertificateRequest* request,
                                                      ca::RenewCertificateResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  const Caller caller = caller_of(*context);
  const std::string behalf = metadata_of(*context, kOnBehalfOfMetadata);
  LeaderCalls::Call call;
  call.deadline = call_deadline(*context);
  call.forwarded = caller.authenticated && caller.role == Role::kManager && is_id(behalf);
  const NodeId node = call.forwarded ? NodeId(behalf) : caller.node;
  call.metadata[kOnBehalfOfMetadata] = node.str();
  const NodeCertificateClaims shown = shown_in(*context, caller, node, call.forwarded);
  if (shown.role == Role::kWorker) {
    call.metadata[kShownMetadata] = std::string(kShownWorker) + shown.lock_digest;
  }
  call.remote = remote_try<ca::Ca>(
      [](auto* async, auto... arguments) { async->RenewCertificate(std::move(arguments)...); },
      request, response);
  call.local = [this, caller, shown, request, response](const LeaderCalls::Call& now,
                                                        const StatusDone& done) {
    const NodeId forwarder = now.forwarded ? caller.node : NodeId();
    replica_.read([this, forwarder, shown, request, response, done](const Status& status) {
      const Status allowed = status ? admit_forwarder(replica_.store(), forwarder) : status;
      if (!allowed) return done(allowed);
      renew(shown, request->csr(), request->worker_key(), response, done);
    });
  };
  call.done = [reactor](const Status& status) { finish(reactor, status); };
  post(reactor, [this, context, reactor, caller, request, call = std::move(call)] {
    Status allowed = admit(replica_.store(), caller, Method::kRenewCertificate);
    if (allowed) allowed = check_issuer(peer_certificate(context->auth_context()), call.forwarded);
    if (!allowed) return finish(reactor, allowed);
    if (request->ByteSizeLong() > kMaxCsrBytes) {
      return finish(reactor, invalid_argument("the certificate request is longer than 16 KiB"));
    }
    calls_.start(call);
  });
  return reactor;
}

grpc::ServerUnaryReactor* CaService::RecoverCertificate(
    grpc::CallbackServerContext* context, const ca::RecoverCertificateRequest* request,
    ca::RecoverCertificateResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  LeaderCalls::Call call;
  call.deadline = call_deadline(*context);
  // The request proves itself, so this only keeps it from being forwarded twice.
  call.forwarded = caller_of(*context).role == Role::kManager;
  call.remote = remote_try<ca::Ca>(
      [](auto* async, auto... arguments) { async->RecoverCertificate(std::move(arguments)...); },
      request, response);
  call.local = [this, request, response](const LeaderCalls::Call&, const StatusDone& done) {
    replica_.read([this, request, response, done](const Status& status) {
      if (!status) return done(status);
      const auto verdict = recovery_.judge(*request);
      if (!verdict) return done(verdict.error());
      response->set_challenge(verdict->challenge);
      if (!verdict->challenge.empty()) return done(ok_status());
      const auto shown = read_certificate(request->certificate());
      if (!shown) return done(shown.error());
      renew(shown->claims, request->csr(), request->worker_key(), response->mutable_renewed(),
            done);
    });
  };
  call.done = [reactor](const Status& status) { finish(reactor, status); };
  post(reactor, [this, reactor, request, call = std::move(call)] {
    const Status admitted = admit_without_certificate(*request);
    admitted ? calls_.start(call) : finish(reactor, admitted);
  });
  return reactor;
}

// The managers may have no quorum without the caller, so this replica decides.
grpc::ServerUnaryReactor* CaService::UnlockCertificate(grpc::CallbackServerContext* context,
                                                       const ca::UnlockCertificateRequest* request,
                                                       ca::RenewCertificateResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  post(reactor, [this, reactor, request, response] {
    const auto grant = [&]() -> Status {
      SHOAL_TRY(admit_without_certificate(*request));
      *response = SHOAL_TRY(grant_unlock(replica_.store(), *request, replica_.wall()));
      return ok_status();
    };
    finish(reactor, grant());
  });
  return reactor;
}

Status CaService::admit_without_certificate(const google::protobuf::Message& request) {
  if (!recoveries_.allow(clock_.now())) {
    ++flooded_;
    return resource_exhausted(
        "too many nodes are renewing expired certificates at the same time: try again");
  }
  if (request.ByteSizeLong() <= kMaxCsrBytes) return ok_status();
  ++ill_formed_;
  return invalid_argument("the certificate request is longer than 16 KiB");
}

void CaService::renew(const NodeCertificateClaims& shown, const std::string& csr,
                      const ca::WorkerKeyRequest& worker_key,
                      ca::RenewCertificateResponse* response, const StatusDone& done) {
  const NodeId& id = shown.node;
  const Node* node = replica_.store().node(id);
  if (node == nullptr) {
    return done(permission_denied(
        "node " + id.str() + " was removed from the cluster: its certificate cannot be renewed"));
  }
  auto granted = grant_certificates(*replica_.store().cluster(), *node, shown, csr, worker_key,
                                    replica_.wall());
  if (!granted) return done(granted.error());
  *response = std::move(*granted);
  const Role role = node->spec.role;
  if (node->certified_role == role) return done(ok_status());
  replica_.propose(
      {replica_.wall(), replica_.rng().next(), UpdateNode{.id = id, .certified_role = role}},
      [done](const Result<Answer>& answer) {
        done(answer ? ok_status() : Status(answer.error()));
      });
}

}  // namespace shoal::manager
