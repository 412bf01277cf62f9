#include <algorithm>

#include "cli/migrate/node/secret_reader.h"
#include "cli/migrate/plan/data_nodes.h"
#include "cli/migrate/plan/translation.h"
#include "cli/migrate/prepare.h"
#include "cli/migrate/report.h"
#include "model/registry.h"

namespace shoal::cli::migrate {
namespace {

constexpr char kTrialService[] = "shoal-migrate-trial";

struct Image {
  std::set<const Host*> hosts;  // that run it
  std::string name;             // in Shoal
  std::string registry_auth;
};

Status pull_on(Migration& migration, const std::string& name, const Image& image,
               const std::set<const Host*>& hosts) {
  Steps steps;
  for (const Host* host : hosts) {
    steps[host] =
        step_named("pull-image", {{"Image", name}, {"RegistryAuth", image.registry_auth}});
  }
  SHOAL_TRY(migration.run_steps(steps));
  return ok_status();
}

// A pinned image is pulled if possible, because only then does it keep its digest. Any other is
// copied, because the registry may have another image under that name.
Status bring_image(Migration& migration, const std::string& name, Image& image, bool quiet) {
  if (!quiet) say("Copying image " + name);
  image.name = name;
  Status pulled;
  if (name.find('@') != std::string::npos) {
    pulled = pull_on(migration, name, image, image.hosts);
    if (pulled) return pulled;
  }
  const Outputs copies = SHOAL_TRY(
      migration.run_steps(migration.on_every_host(step_named("copy-image", {{"Image", name}}))));
  std::set<const Host*> lacking = image.hosts;
  std::erase_if(lacking, [&](const Host* host) { return flag_at(copies.at(host), "Found"); });
  if (!is_pinned(name)) {
    pulled = pull_on(migration, name, image, lacking);
    return pulled ? pulled : pulled.error().wrap("cannot get image " + name);
  }
  if (!lacking.empty()) {
    return not_found("cannot get image " + name + ": dockerd on " + (*lacking.begin())->name +
                     " lacks it" + (pulled ? "" : ", and so does " + pulled.error().message));
  }
  image.name = unpinned_image(name).name;
  if (quiet) return ok_status();
  if (!pulled) say("  The pull failed on " + pulled.error().message);
  say("  Docker's image was copied as " + image.name + ". Only the nodes that had it can run it.");
  if (!pulled && !migration.command().with_registry_auth) {
    say("  If the registry needs a login, run this command with --with-registry-auth.");
  }
  return ok_status();
}

// A refusal after the stop would be an outage, and only the managers can check some settings.
Status try_spec(Engine& shoal, const Value& spec) {
  Value trial = parked_spec(spec);
  put(trial, "Name", kTrialService);
  put_entry(trial, "Labels", kTemporaryLabel, "true");
  // Swarm still holds the ports. The review has compared them with those of Shoal's services.
  drop_entry(trial, "EndpointSpec", "Ports");
  const Result<Value> created = shoal.post("/services/create", trial);
  if (!created) return created.error().wrap("cannot move service " + text_at(spec, "Name"));
  return shoal.remove("/services/" + text_at(*created, "ID"));
}

}  // namespace

Result<std::map<std::string, Start>> prepare_services(Migration& migration, const Group& services,
                                                      bool quiet) {
  const Situation& situation = migration.situation();
  std::map<std::string, Image> images;
  for (const Service* service : services) {
    Image& image = images[text_at(service->spec, kImagePath)];
    for (const std::string& node : starting_nodes(*service, situation, service->nodes.size())) {
      image.hosts.insert(situation.host_in_swarm(node));
    }
  }
  std::map<std::string, std::string> logins;  // by registry
  for (auto& [name, image] : images) {
    const auto [login, is_new] = logins.try_emplace(manager::image_registry(name));
    if (is_new && migration.command().with_registry_auth) {
      login->second = SHOAL_TRY(migration.fleet().registry_auth(name));
    }
    image.registry_auth = login->second;
    SHOAL_TRY(bring_image(migration, name, image, quiet));
  }
  SHOAL_TRY(remove_temporary_service(migration.shoal(), kTrialService));
  std::map<std::string, Start> starts;
  for (const Service* service : services) {
    const Image& image = images.at(text_at(service->spec, kImagePath));
    Remarks remarks;
    Start& start = starts[service->name];
    start.spec = translate_service(*service, situation, remarks);
    put(start.spec, kImagePath, image.name);
    start.registry_auth = image.registry_auth;
    if (migration.target().service(service->name) == nullptr) {
      SHOAL_TRY(try_spec(migration.shoal(), start.spec));
    }
  }
  return starts;
}

}  // namespace shoal::cli::migrate
