#include "cli/compose/one_off.h"

#include <algorithm>
#include <tuple>

#include "api/view/service_view.h"
#include "base/types/format.h"
#include "model/data_ties.h"
#include "model/registry.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_labels.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::compose {
namespace {

// Returns the keys of volumes, and paths.
Names sources_of(const deploy::Project& project, const Arguments& run) {
  Names sources;
  for (const Value& mount : items_at(project.entry("services", run.operands[0]), "volumes")) {
    sources.insert(text_at(mount, "source"));
  }
  for (const std::string& flag : run.all("volume")) {
    if (flag.find(':') != flag.npos) sources.insert(flag.substr(0, flag.find(':')));
  }
  sources.erase("");
  return sources;
}

bool is_on_shared_storage(const Value& volume) {
  const std::string device = text_at(volume, "driver_opts.device");
  return names_volume_plugin(text_at(volume, "driver")) || device.starts_with("//") ||
         device.find(':') != device.npos;
}

Status check_location(const std::string& storage, const Locations& locations) {
  for (const auto& [known, nodes] : locations) {
    if (!manager::is_below(storage, known) || nodes.contains("")) continue;
    return conflict(
        format("{}{} is on node {}: run this command there, or use `shoal compose exec`",
               storage.starts_with('/') ? "the data in " : "volume ", storage, *nodes.begin()));
  }
  return ok_status();
}

// In another checkout, the same relative path is another directory.
Status check_binds(const Value& service, const Observation& seen) {
  const containers::ContainerSpec container =
      readable_container(seen.state.service().spec().task());
  for (const containers::Mount& mount : container.mounts()) {
    const Value* const own =
        deploy::find_item(items_at(service, "volumes"), "target", mount.target());
    if (own == nullptr || mount.type() != "bind" || mount.read_only()) continue;
    if (!manager::is_data_path(mount.source()) ||
        clean_path(text_at(*own, "source")) == clean_path(mount.source()))
      continue;
    return conflict(
        format("its deployed data is in {}, but the file names {}: run this command where you "
               "deployed, or use `shoal compose exec`",
               mount.source(), text_at(*own, "source")));
  }
  return ok_status();
}

Status check_companions(const Deployment& deployment, const Arguments& run) {
  const Value& service = deployment.project.entry("services", run.operands[0]);
  if (!items_at(service, "volumes_from").empty()) {
    return conflict(
        "volumes_from cannot name a deployed service: mount a named volume, or use `shoal compose "
        "exec`");
  }
  if (run.is_on("no-deps") || deployment.services.empty()) return ok_status();
  for (const auto& [other, how] : members_at(service, "depends_on")) {
    if (deployment.services.contains(other) || at(how, "required").text() == "false") continue;
    return conflict(
        format("its dependency {} is not deployed: run `shoal deploy`, or pass --no-deps", other));
  }
  return ok_status();
}

// Returns the entry of Locations for a replica. A move takes the data away from its last task.
std::string location_of(const Deployment& deployment, const services::ServiceSpec& spec,
                        const control::ListedTask& last) {
  const auto& constraints = spec.task().placement().constraints();
  std::string node = manager::pin_in({constraints.begin(), constraints.end()});
  const auto home = std::ranges::find_if(deployment.homes, [&](const services::SlotHome& each) {
    return each.service() == spec.name() && each.slot() == last.task().slot();
  });
  if (home != deployment.homes.end()) node = home->node_id();
  const auto name = deployment.hostnames.find(node);
  if (has_process(last) || name == deployment.hostnames.end()) {
    return last.task().node_id() == deployment.self ? "" : last.node();
  }
  return node == deployment.self ? "" : name->second;
}

}  // namespace

Locations locations_of_tasks(const Deployment& deployment) {
  Locations locations;
  for (const auto& [key, seen] : deployment.services) {
    const services::ServiceSpec& spec = seen.state.service().spec();
    const auto stable = spec.labels().find(manager::kStableLabel);
    const bool shared_binds = stable != spec.labels().end() && stable->second == "false";
    const containers::ContainerSpec container = readable_container(spec.task());
    for (const auto& tasks : replicas_of(seen)) {
      const control::ListedTask* const task = last_started(tasks);
      for (const containers::Mount& mount : container.mounts()) {
        const bool has_data = mount.type() == "volume" || (!mount.read_only() && !shared_binds &&
                                                           manager::is_data_path(mount.source()));
        if (task == nullptr || !has_data || mount.source().empty()) continue;
        locations[mount.source()].insert(location_of(deployment, spec, *task));
      }
    }
  }
  return locations;
}

Names storage_of_run(const deploy::Project& project, const Arguments& run) {
  Names storage;
  for (const std::string& source : sources_of(project, run)) {
    const Value& volume = project.entry("volumes", source);
    if (is_on_shared_storage(volume) || (source.starts_with('/') && !manager::is_data_path(source)))
      continue;
    storage.insert(volume.is_null() ? source : project.name_of("volumes", source));
  }
  for (const char* section : {"secrets", "configs"}) {
    for (const Value& use : items_at(project.entry("services", run.operands[0]), section)) {
      storage.insert(text_at(project.entry(section, text_at(use, "source")), "file"));
    }
  }
  storage.erase("");
  return storage;
}

std::string live_image(const Deployment& deployment, const std::string& key) {
  const auto image_of = [](const Observation& seen) {
    const services::TaskSpec& task = seen.state.service().spec().task();
    if (!task.image_id().empty()) return task.image_id();
    return manager::pinned_image(task.image(), task.image_digest());
  };
  const auto own = deployment.services.find(key);
  if (own != deployment.services.end()) return image_of(own->second);
  // A tool of a disabled profile often has the image of the application.
  for (const auto& [other, seen] : deployment.services) {
    const bool is_server = !settings::is_job(seen.state.service().spec());
    if (is_server && deployment.project.image_of(other) == deployment.project.image_of(key)) {
      return image_of(seen);
    }
  }
  return "";
}

Result<std::string> live_image_of_tasks(const deploy::Project& project, const Value::Array& tasks,
                                        const std::string& key) {
  const auto has_data = [](const Value& mount) {
    return text_at(mount, "Type") == "volume" ||
           (flag_at(mount, "RW") && manager::is_data_path(text_at(mount, "Source")));
  };
  std::string image;
  std::tuple<bool, bool, std::string> best;
  bool is_deployed = false;
  for (const auto& [other, service] : members_at(project.model, "services")) {
    if (project.image_of(other) != project.image_of(key)) continue;
    is_deployed = is_deployed || items_at(service, "profiles").empty();
    const std::string name = project.name_of("services", other);
    for (const Value& task : tasks) {
      if (entry_at(task, "Labels", "com.docker.swarm.service.name") != name) continue;
      is_deployed = true;
      const bool runs = text_at(task, "State") == "running";
      // Without data, a task that has ended may have a successor on another node.
      if (!runs && std::ranges::none_of(items_at(task, "Mounts"), has_data)) continue;
      const std::tuple rank(other == key, runs, text_at(task, "FinishedAt"));
      if (!image.empty() && rank <= best) continue;
      best = rank;
      image = text_at(task, "ImageID");
    }
  }
  if (!image.empty() || !is_deployed) return image;
  return conflict("no task on this node shows its live image: run this command on a manager");
}

Result<Value> one_off_model(const Deployment& deployment, const Arguments& run,
                            const Locations& locations, const Names& networks) {
  const deploy::Project& project = deployment.project;
  const std::string& key = run.operands[0];
  Value service = project.entry("services", key);
  SHOAL_TRY(check_companions(deployment, run));
  if (deployment.services.contains(key))
    SHOAL_TRY(check_binds(service, deployment.services.at(key)));
  for (const std::string& storage : storage_of_run(project, run))
    SHOAL_TRY(check_location(storage, locations));

  Value model;
  const auto declare = [&](const char* section, const std::string& entry, const auto& existing) {
    if (project.entry(section, entry).is_null()) return;
    const std::string name = project.name_of(section, entry);
    const bool external =
        existing.contains(name) && !is_on_shared_storage(project.entry(section, entry));
    put_entry(model, section, entry,
              external ? Value::object({{"name", name}, {"external", true}})
                       : project.entry(section, entry));
  };
  for (const std::string& source : sources_of(project, run)) declare("volumes", source, locations);
  for (const auto& use : members_at(service, "networks")) declare("networks", use.first, networks);
  for (const char* section : {"secrets", "configs"}) {
    if (!at(project.model, section).is_null()) put(model, section, at(project.model, section));
  }
  for (const char* member : {"depends_on", "links", "profiles"})
    migrate::drop_entry(service, "", member);
  put_entry(model, "services", key, std::move(service));
  return model;
}

}  // namespace shoal::cli::compose
