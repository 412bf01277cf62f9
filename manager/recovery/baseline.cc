#include "manager/recovery/baseline.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string_view>

#include "base/codec/bytes.h"
#include "base/crypto/crypto.h"

namespace shoal::manager {
namespace {

class Fingerprint {
 public:
  explicit Fingerprint(std::string_view kind) { out_.text(kind); }

  Fingerprint& text(std::string_view value) {
    out_.text(value);
    return *this;
  }
  Fingerprint& number(uint64_t value) {
    out_.u64(value);
    return *this;
  }
  Fingerprint& duration(Duration value) { return number(static_cast<uint64_t>(value.count())); }
  Fingerprint& labels(const Labels& values) {
    number(values.size());
    for (const auto& [key, value] : values) text(key).text(value);
    return *this;
  }
  uint64_t value() const {
    const crypto::Sha256 digest = crypto::sha256(out_.view());
    return ByteReader(digest).u64();
  }

 private:
  ByteWriter out_;
};

struct UserObject {
  std::string description;
  uint64_t content = 0;
  std::optional<uint64_t> identity;  // absent if Shoal also removes such objects by itself
  // Shoal may finish a user's change later, by itself. A baseline holds the `forecast` of a change
  // in progress, which equals the `outcome` of the finished object.
  std::optional<uint64_t> forecast;
  std::optional<uint64_t> outcome;
};

std::string described(std::string_view noun, const std::string& name) {
  return std::string(noun) + " \"" + name + "\"";
}

uint64_t identity_of(const std::string& id) { return Fingerprint("id").text(id).value(); }

void add_cluster(const Cluster& cluster, std::vector<UserObject>& out) {
  const ClusterSettings& settings = cluster.settings;
  const std::string& root =
      cluster.ca_rotation ? cluster.ca_rotation->root_certificate : cluster.root_certificate;
  out.push_back({"the root CA", Fingerprint("root").text(root).value()});
  out.push_back({"the unlock key", Fingerprint("unlock").text(cluster.unlock_key).value()});
  out.push_back({"the cluster's settings",
                 Fingerprint("settings")
                     .duration(cluster.heartbeat_period)
                     .duration(cluster.node_certificate_validity)
                     .duration(cluster.certificate_grace.value_or(kDefaultCertificateGrace))
                     .duration(settings.eviction_hold.value_or(kDefaultEvictionHold))
                     .labels(settings.labels)
                     .number(settings.task_history.value_or(kDefaultTaskHistory))
                     .number(settings.snapshot_interval.value_or(0))
                     .number(settings.kept_log_entries.value_or(0))
                     .value()});
  // Only an operator opts out. The leader of an upgraded cluster turns encryption on by itself.
  if (!settings.encrypt_by_default.value_or(true)) {
    out.back().content = Fingerprint("cleartext").number(out.back().content).value();
  }
  UserObject tokens{
      "the join tokens",
      Fingerprint("tokens").text(cluster.worker_secret).text(cluster.manager_secret).value()};
  // The end of a CA rotation replaces both tokens.
  (cluster.ca_rotation ? tokens.forecast : tokens.outcome) =
      Fingerprint("rotation").text(root).value();
  out.push_back(std::move(tokens));
}

UserObject service_object(const Service& service) {
  const std::string id = service.id.str();
  UserObject out{described("service", service.spec.name),
                 Fingerprint("service")
                     .text(id)
                     .number(service.spec_version)
                     .number(service.revision)
                     .number(service.spec.replicas)
                     .value(),
                 identity_of(id)};
  const uint64_t rollback = Fingerprint("rollback").text(id).value();
  const UpdateState state = service.update.state;
  if (state == UpdateState::kUpdating &&
      service.spec.update.on_failure == FailureAction::kRollback) {
    out.forecast = rollback;
  } else if (state == UpdateState::kRollingBack || state == UpdateState::kRollbackPaused ||
             state == UpdateState::kRolledBack) {
    out.outcome = rollback;
  }
  return out;
}

// A restart policy detaches and attaches a container under a new endpoint ID. An endpoint is
// therefore known by its name and place, and its removal does not count.
void add_network(const Store& store, const Network& network, std::vector<UserObject>& out) {
  const std::string id = network.id.str();
  out.push_back({described("network", network.spec.name), Fingerprint("network").text(id).value(),
                 identity_of(id)});
  if (network.spec.ingress) return;
  for (const Endpoint* endpoint : store.endpoints_of(network.id)) {
    if (endpoint->is_vip() || !endpoint->task_id.empty()) continue;
    const std::string& name = endpoint->spec.name;
    out.push_back(
        {described("endpoint", name),
         Fingerprint("endpoint").text(id).text(endpoint->node_id.str()).text(name).value()});
  }
}

std::vector<UserObject> user_objects(const Store& store) {
  std::vector<UserObject> out;
  for (const FileKind kind : {FileKind::kSecret, FileKind::kConfig}) {
    for (const TaskFile* file : store.files(kind)) {
      Fingerprint content("file");
      content.text(file->id.str()).labels(file->labels);
      if (file->data_version > 1) content.number(file->data_version);
      out.push_back(
          {described(noun_of(kind), file->name), content.value(), identity_of(file->id.str())});
    }
  }
  for (const Service* service : store.services()) out.push_back(service_object(*service));
  for (const Network* network : store.networks()) {
    if (!network->is_removed()) add_network(store, *network, out);
  }
  for (const Node* node : store.nodes()) {
    out.push_back({described("node", store.node_name(node->id)),
                   Fingerprint("node")
                       .text(node->id.str())
                       .number(static_cast<uint64_t>(node->spec.role))
                       .number(static_cast<uint64_t>(node->spec.availability))
                       .labels(node->spec.labels)
                       .text(node->spec.name)
                       .value(),
                   identity_of(node->id.str())});
    // The leader removes a node that has a certificate but never registers.
    if (node->status.state == NodeState::kUnknown && node->raft_id == 0)
      out.back().identity.reset();
  }
  if (const Cluster* cluster = store.cluster()) add_cluster(*cluster, out);
  return out;
}

}  // namespace

Baseline baseline_of(const Store& store) {
  Baseline out;
  for (const UserObject& object : user_objects(store)) {
    out.contents.insert(object.content);
    if (object.forecast) out.contents.insert(*object.forecast);
    if (object.identity) out.objects.insert(*object.identity);
  }
  return out;
}

Baseline either_of(const Baseline& before, const Baseline& after) {
  Baseline out{before.contents, {}};
  out.contents.insert(after.contents.begin(), after.contents.end());
  std::ranges::set_intersection(before.objects, after.objects,
                                std::inserter(out.objects, out.objects.end()));
  return out;
}

std::vector<std::string> changes_beyond(const Baseline& baseline, const Store& store) {
  std::vector<std::string> out;
  std::set<uint64_t> removed = baseline.objects;
  for (UserObject& object : user_objects(store)) {
    if (object.identity) removed.erase(*object.identity);
    const bool foreseen = object.outcome && baseline.contents.contains(*object.outcome);
    if (foreseen || baseline.contents.contains(object.content)) continue;
    out.push_back(std::move(object.description));
  }
  if (!removed.empty()) {
    out.push_back("the removal of " + std::to_string(removed.size()) +
                  (removed.size() == 1 ? " object" : " objects"));
  }
  return out;
}

// Endpoints do not count, because a restart policy also creates them.
WallTime last_user_change(const Store& store) {
  WallTime last = store.cluster() != nullptr ? store.cluster()->settings.updated_at : WallTime();
  for (const FileKind kind : {FileKind::kSecret, FileKind::kConfig}) {
    for (const TaskFile* file : store.files(kind)) {
      last = std::max({last, file->created_at, file->updated_at});
    }
  }
  for (const Service* service : store.services()) last = std::max(last, service->updated_at);
  for (const Network* network : store.networks()) last = std::max(last, network->updated_at);
  for (const Node* node : store.nodes()) last = std::max(last, node->created_at);
  return last;
}

}  // namespace shoal::manager
