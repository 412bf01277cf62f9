#include <algorithm>

#include "cli/migrate/file_contents.h"
#include "cli/migrate/plan/review.h"
#include "cli/migrate/prepare.h"
#include "cli/migrate/report.h"

namespace shoal::cli::migrate {
namespace {

Status copy_node_specs(Migration& migration) {
  const Situation& situation = migration.situation();
  for (const Host& host : situation.hosts) {
    const std::string path = "/nodes/" + host.shoal_node;
    const Value own = SHOAL_TRY(migration.shoal().get(path));
    Remarks remarks;
    const Value spec =
        translate_node(*situation.swarm.node(host.swarm_node), own, situation, remarks);
    if (spec.json() == at(own, "Spec").json()) continue;
    say("Copying the settings of node " + host.name);
    SHOAL_TRY(
        migration.shoal().post(path + "/update?version=" + at(own, "Version.Index").text(), spec));
  }
  return ok_status();
}

Status copy_networks(Migration& migration) {
  const Situation& situation = migration.situation();
  std::vector<const Value*> networks = migration.scope().networks;
  // Shoal would create an ingress network by itself, but with the cluster's defaults.
  const Value* const ingress = situation.swarm.ingress();
  if (ingress != nullptr && migration.target().ingress() == nullptr) networks.push_back(ingress);
  Value::Array requests;
  for (const Value* network : networks) {
    if (migration.target().network_named(text_at(*network, "Name")) != nullptr) continue;
    Remarks remarks;
    Value request = translate_network(*network, situation, remarks);
    if (remarks.refusals.empty()) requests.push_back(std::move(request));
  }
  // Shoal must not allocate a subnet that a later network is to keep.
  std::ranges::stable_partition(
      requests, [](const Value& request) { return !items_at(request, "IPAM.Config").empty(); });
  for (const Value& request : requests) {
    const std::string name = text_at(request, "Name");
    say("Copying network " + name);
    if (const std::string config = text_at(request, "ConfigFrom.Network"); !config.empty()) {
      SHOAL_TRY(migration.run_steps(
          migration.on_every_host(step_named("copy-network", {{"Name", config}}))));
    }
    const Result<Value> created = migration.shoal().post("/networks/create", request);
    if (!created) return created.error().wrap("cannot copy network " + name);
    if (!text_at(*created, "Warning").empty()) say("  " + text_at(*created, "Warning"));
  }
  return ok_status();
}

std::vector<const Value*> missing_files(Migration& migration, const FileKind& kind) {
  std::vector<const Value*> files = migration.scope().files(migration.situation().swarm, kind);
  std::erase_if(files, [&](const Value* file) {
    return migration.target().namesake(kind, *file) != nullptr;
  });
  return files;
}

Status create_file(Migration& migration, const FileKind& kind, const Value& spec) {
  const std::string what = kind.noun + (" " + text_at(spec, "Name"));
  say("Copying " + what);
  const Result<Value> created = migration.shoal().post(kind.route + std::string("/create"), spec);
  return created ? ok_status() : created.error().wrap("cannot copy " + what);
}

Status copy_secrets(Migration& migration) {
  std::vector<const Value*> secrets = missing_files(migration, kSecretKind);
  std::erase_if(secrets, [](const Value* secret) { return !can_read_secret(*secret); });
  return read_secrets(migration, secrets, [&](const Value& secret, const std::string& data) {
    Value spec = translate_file(secret);
    put(spec, "Data", data);
    return create_file(migration, kSecretKind, spec);
  });
}

}  // namespace

Status copy_cluster_objects(Migration& migration) {
  SHOAL_TRY(copy_node_specs(migration));
  SHOAL_TRY(copy_networks(migration));
  for (const Value* config : missing_files(migration, kConfigKind)) {
    SHOAL_TRY(create_file(migration, kConfigKind, translate_file(*config)));
  }
  SHOAL_TRY(copy_secrets(migration));
  return migration.reread_shoal();
}

}  // namespace shoal::cli::migrate
