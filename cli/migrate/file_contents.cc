#include "cli/migrate/file_contents.h"

#include <algorithm>

#include "base/types/format.h"
#include "cli/migrate/clusters.h"
#include "cli/migrate/node/secret_reader.h"
#include "cli/migrate/plan/review.h"
#include "cli/migrate/plan/safeguards.h"

namespace shoal::cli::migrate {
namespace {

// A manager has the secrets anyway, so it is the best place for the task that mounts them.
const Host* host_for_secrets(const Situation& situation) {
  const Host* chosen = nullptr;
  for (const Host& host : situation.hosts) {
    const Value& node = *situation.swarm.node(host.swarm_node);
    if (!takes_tasks(node)) continue;
    if (text_at(node, "Spec.Role") == "manager") return &host;
    if (chosen == nullptr) chosen = &host;
  }
  return chosen;
}

// Shoal returns no secret either. But it checks an update's data before its version, and no object
// has the version 0, so this update changes nothing and its error gives the answer.
Result<bool> secret_has_data(Engine& shoal, const Value& secret, const std::string& data) {
  const Result<Value> updated = shoal.post(
      "/secrets/" + text_at(secret, "ID") + "/update?version=0", Value::object({{"Data", data}}));
  const std::string answer = updated ? "the update was accepted" : updated.error().message;
  if (answer.find("only updates to Labels") != std::string::npos) return false;
  if (answer.find("update out of sequence") != std::string::npos) return !data.empty();
  return internal_error("cannot compare secret " + text_at(secret, "Spec.Name") + ": " + answer);
}

Result<std::string> config_data(Engine& engine, const Value& config) {
  return text_at(SHOAL_TRY(engine.get("/configs/" + text_at(config, "ID"))), "Spec.Data");
}

}  // namespace

Status read_secrets(Migration& migration, const Files& secrets,
                    const std::function<Status(const Value&, const std::string&)>& take) {
  const Host* const host = host_for_secrets(migration.situation());
  const auto clean_up = [&]() -> Status {
    SHOAL_TRY(remove_temporary_service(migration.swarm(), kReaderService));
    if (host != nullptr) SHOAL_TRY(migration.run_step_on(*host, step_named("remove-reader")));
    return ok_status();
  };
  const auto read_all = [&]() -> Status {
    const Value imported = SHOAL_TRY(migration.run_step_on(*host, step_named("import-reader")));
    SHOAL_TRY(migration.swarm().post(
        "/services/create", reader_spec(text_at(imported, "Image"), host->swarm_node, secrets)));
    for (const Value* secret : secrets) {
      const Value step = step_named("read-secret", {{"ID", text_at(*secret, "ID")}});
      const Value found = SHOAL_TRY(migration.run_step_on(*host, step));
      SHOAL_TRY(take(*secret, text_at(found, "Data")));
    }
    return ok_status();
  };
  SHOAL_TRY(clean_up());
  if (secrets.empty()) return ok_status();
  if (host == nullptr) {
    return conflict("cannot read the secrets: no node of both clusters is active in the Swarm");
  }
  const Status done = read_all();
  const Status cleaned = clean_up();
  return done ? cleaned : done;
}

Result<Files> differing_files(Migration& migration, const FileKind& kind, Files files) {
  const bool are_secrets = kind.list == &Cluster::secrets;
  std::erase_if(files, [&](const Value* file) {
    const Value* const own = migration.target().namesake(kind, *file);
    if (own == nullptr || (are_secrets && !can_read_secret(*file))) return true;
    return entry_at(*own, "Spec.Labels", kOriginLabel) == text_at(*file, "ID") &&
           text_at(*own, "UpdatedAt") == text_at(*own, "CreatedAt");
  });
  Files differing;
  const auto compare = [&](const Value& file, const std::string& data) -> Status {
    const Value& own = *migration.target().namesake(kind, file);
    const bool same = are_secrets ? SHOAL_TRY(secret_has_data(migration.shoal(), own, data))
                                  : SHOAL_TRY(config_data(migration.shoal(), own)) == data;
    if (!same) differing.push_back(&file);
    return ok_status();
  };
  if (are_secrets) {
    if (!files.empty()) SHOAL_TRY(read_secrets(migration, files, compare));
    return differing;
  }
  for (const Value* file : files) {
    const std::string data = SHOAL_TRY(config_data(migration.swarm(), *file));
    SHOAL_TRY(compare(*file, data));
  }
  return differing;
}

Result<std::vector<std::string>> check_file_contents(Migration& migration, const Group& services,
                                                     bool back) {
  const Situation& situation = migration.situation();
  const auto& chosen = back ? situation.choices.use_docker : situation.choices.use_shoal;
  std::vector<std::string> refusals;
  for (const FileKind& kind : {kConfigKind, kSecretKind}) {
    Files files = Scope{.services = services}.files(situation.swarm, kind);
    std::erase_if(files, [&](auto* file) { return chosen.contains(choice_name(kind, *file)); });
    const Result<Files> differing = differing_files(migration, kind, files);
    if (!differing) {
      return differing.error().wrap(format("cannot compare the {}s ({}{}:NAME skips one)",
                                           kind.noun, back ? "--use-docker " : "--use-shoal ",
                                           kind.noun));
    }
    for (const Value* file : *differing) refusals.push_back(content_differs(kind, *file, back));
  }
  return refusals;
}

}  // namespace shoal::cli::migrate
