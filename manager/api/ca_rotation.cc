#include "manager/api/ca_rotation.h"

#include <algorithm>

#include "base/codec/bytes.h"
#include "base/runtime/log.h"
#include "base/types/strings.h"
#include "manager/control/commands.h"
#include "manager/security/token.h"
#include "model/security/x509.h"
#include "model/wire/common_wire.h"

namespace shoal::manager {
namespace {

constexpr Duration kCaCheckInterval = std::chrono::seconds(5);
constexpr Duration kRotationCheckInterval = std::chrono::milliseconds(500);
// The same bounds as for `init --cert-expiry`.
constexpr uint64_t kMinCertExpirySeconds = 3600;
constexpr uint64_t kMaxCertExpirySeconds = 87'600ULL * 3600;
constexpr uint64_t kMaxCertGraceSeconds = 876'000ULL * 3600;

uint64_t whole_seconds(Duration duration) {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::seconds>(duration).count());
}

Duration from_seconds(uint64_t seconds) {
  return std::chrono::seconds(static_cast<int64_t>(seconds));
}

std::string node_names(const Store& store, const std::vector<const Node*>& nodes) {
  std::vector<std::string> names;
  names.reserve(nodes.size());
  for (const Node* node : nodes) names.push_back(store.node_name(node->id));
  return abbreviated_list(names, kNamedInRefusal);
}

Result<Command> start_rotation(Replica& replica, uint64_t cert_expiry_seconds) {
  const Store& store = replica.store();
  const Cluster* cluster = store.cluster();
  if (cluster == nullptr) return unavailable("the cluster is being initialized: try again");
  StartCaRotation start{cluster->root_certificate, {}, from_seconds(cert_expiry_seconds)};
  if (cluster->ca_rotation && cert_expiry_seconds != 0 &&
      start.node_certificate_validity != cluster->node_certificate_validity) {
    return conflict(
        "cannot change --cert-expiry while a CA rotation is in progress: wait for it with `shoal "
        "ca "
        "--rotate`, then try again");
  }
  start.rotation =
      SHOAL_TRY(make_next_root({cluster->root_certificate, cluster->root_key}, replica.wall()));
  return control::propose(store, std::move(start), {replica.wall(), replica.rng()});
}

std::string new_join_secret(Rng& rng) {
  Bytes secret(kTokenSecretSize);
  rng.fill(secret);
  return std::string(as_text(secret));
}

std::vector<HealthWarning> down_node_warnings(const Store& store, const Cluster& cluster,
                                              std::vector<const Node*> pending, WallTime now) {
  const auto is_up = [](const Node* node) { return node->status.state != NodeState::kDown; };
  std::vector<HealthWarning> out;
  std::erase_if(pending, is_up);
  if (!pending.empty()) {
    out.push_back({Code::kCaRotationWaiting,
                   "the CA rotation is waiting for nodes that are down (" +
                       node_names(store, pending) + "), so the old root CA is still trusted",
                   "start these nodes, or remove them with `shoal node rm --force NODE`"});
  }
  const Duration grace = cluster.certificate_grace.value_or(kDefaultCertificateGrace);
  for (const Node* node : store.nodes()) {
    const WallTime expiry = node->description.certificate_expires_at;
    if (is_up(node) || expiry == WallTime{} || expiry > now) continue;
    if (out.size() > kNamedInRefusal) break;
    const std::string name = store.node_name(node->id);
    out.push_back({Code::kNodeCertificateExpired,
                   "node " + name + " is down, and its certificate expired at " +
                       date_text(expiry) + "; the grace period for renewing it " +
                       (now - expiry < grace ? "ends at " : "ended at ") +
                       date_text(expiry + grace),
                   "start the node and check its clock, extend the period with `shoal update "
                   "--cert-grace`, or remove the node with `shoal node rm --force " +
                       name + "`"});
  }
  return out;
}

}  // namespace

std::vector<const Node*> nodes_with_other_roots(const Store& store) {
  const Cluster* cluster = store.cluster();
  if (cluster == nullptr) return {};
  const std::string digest = roots_digest(cluster->trusted_roots());
  std::vector<const Node*> nodes = store.nodes();
  std::erase_if(nodes, [&](const Node* node) {
    // A record of 0.1.0 has no digest, and is newer than the last rotation.
    const std::string& reported = node->description.roots_digest;
    return reported == digest || (!cluster->ca_rotation && reported.empty());
  });
  return nodes;
}

Status inspect_ca(const Replica& replica, shoal::control::InspectCaResponse& response) {
  const Store& store = replica.store();
  const Cluster* cluster = store.cluster();
  if (cluster == nullptr) return unavailable("the cluster is being initialized: try again");
  response.Clear();
  response.set_root_certificate(cluster->root_certificate);
  if (cluster->ca_rotation) {
    response.set_next_root_certificate(cluster->ca_rotation->root_certificate);
  }
  for (const Node* node : nodes_with_other_roots(store)) {
    auto& pending = *response.add_pending();
    pending.set_id(node->id.str());
    pending.set_hostname(store.node_name(node->id));
    pending.set_state(wire::to_wire(replica.state_of(*node)));
  }
  response.set_nodes(static_cast<uint32_t>(store.nodes().size()));
  response.set_cert_expiry_seconds(whole_seconds(cluster->node_certificate_validity));
  response.set_cert_grace_seconds(
      whole_seconds(cluster->certificate_grace.value_or(kDefaultCertificateGrace)));
  return ok_status();
}

Result<Duration> certificate_validity(uint64_t seconds) {
  if (seconds != 0 && (seconds < kMinCertExpirySeconds || seconds > kMaxCertExpirySeconds)) {
    return invalid_argument("invalid --cert-expiry: expected a duration from 1h to 87600h");
  }
  return from_seconds(seconds);
}

void rotate_ca(Replica& replica, uint64_t cert_expiry_seconds, StatusDone done) {
  if (const auto validity = certificate_validity(cert_expiry_seconds); !validity) {
    return done(validity.error());
  }
  change(
      replica,
      [&replica, cert_expiry_seconds] { return start_rotation(replica, cert_expiry_seconds); },
      [done = std::move(done)](const Result<Answer>& answer) {
        if (answer) log::info("manager", "rotating the root CA");
        done(answer ? ok_status() : Status(answer.error()));
      });
}

void set_certificate_grace(Replica& replica, uint64_t seconds, StatusDone done) {
  if (seconds > kMaxCertGraceSeconds) {
    return done(invalid_argument("invalid --cert-grace: expected a duration from 0 to 876000h"));
  }
  const auto build = [&replica, seconds] {
    return control::propose(replica.store(), SetCertificateGrace{from_seconds(seconds)},
                            {replica.wall(), replica.rng()});
  };
  change(replica, build, [done = std::move(done)](const Result<Answer>& answer) {
    done(answer ? ok_status() : Status(answer.error()));
  });
}

void CaSupervisor::schedule() {
  const Cluster* cluster = replica_.store().cluster();
  const bool rotating = cluster != nullptr && cluster->ca_rotation;
  const Duration interval = rotating ? kRotationCheckInterval : kCaCheckInterval;
  // Frequent changes of the cluster object must not postpone the check.
  next_check_ = std::min(next_check_, clock_.now() + interval);
  timer_->wake_at(next_check_, [this, alive = lifetime_.watch()] {
    if (alive.ended()) return;
    next_check_ = Instant::max();
    schedule();
    check();
  });
}

void CaSupervisor::stop() {
  lifetime_.end();
  timer_->cancel();
  health_.clear();
}

void CaSupervisor::check() {
  const Store& store = replica_.store();
  const Cluster* cluster = store.cluster();
  if (cluster == nullptr || !replica_.is_leader()) return health_.clear();
  std::vector<const Node*> pending;
  if (cluster->ca_rotation) pending = nodes_with_other_roots(store);
  health_.set(down_node_warnings(store, *cluster, pending, replica_.wall()));
  if (cluster->ca_rotation && pending.empty()) finish_rotation(*cluster->ca_rotation);
}

void CaSupervisor::finish_rotation(const CaRotation& rotation) {
  if (std::exchange(finishing_, true)) return;
  FinishCaRotation finish{rotation.root_certificate, new_join_secret(replica_.rng()),
                          new_join_secret(replica_.rng())};
  replica_.propose({replica_.wall(), replica_.rng().next(), std::move(finish)},
                   [this, alive = lifetime_.watch()](const Result<Answer>& answer) {
                     if (alive.ended()) return;
                     finishing_ = false;
                     if (answer) return log::info("manager", "replaced the root CA");
                     log::warn("manager", "cannot finish the CA rotation, retrying error={}",
                               answer.error().message);
                   });
}

}  // namespace shoal::manager
