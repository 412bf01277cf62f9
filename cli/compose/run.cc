// Finds the data of a one-off container, starts its dependencies, and hands it to Compose.
#include <algorithm>
#include <filesystem>
#include <iostream>

#include "api/view/api_version.h"
#include "base/types/format.h"
#include "cli/client/remote/ssh_tunnel.h"
#include "cli/client/system/docker_client.h"
#include "cli/compose/one_off.h"
#include "cli/compose/project_files.h"
#include "cli/compose/verbs.h"
#include "cli/deploy/survey.h"
#include "model/settings/service_codecs.h"
#include "model/spec/mount_rules.h"
#include "model/wire/common_wire.h"

namespace shoal::cli::compose {
namespace {

// Without the managers, only this node's tasks prove that data is here.
Result<Locations> locate_on_this_node(const Deployment& deployment, const Names& storage) {
  Locations locations;
  for (const Value& container : deployment.task_containers) {
    for (const Value& mount : items_at(container, "Mounts")) {
      const std::string source =
          text_at(mount, text_at(mount, "Type") == "volume" ? "Name" : "Source");
      if (storage.contains(source)) locations[source] = {""};
    }
  }
  for (const std::string& each : storage) {
    std::error_code error;
    const bool has_files =
        each.starts_with('/') && !is_remote() && !std::filesystem::is_empty(each, error) && !error;
    if (locations.contains(each) || has_files) continue;
    return conflict(format(
        "no task on this node has {}: run this command on a manager, which knows where it is",
        each));
  }
  return locations;
}

// The nodes themselves are asked about storage that neither a task nor a record accounts for.
Status survey_storage(const Context& context, const deploy::Facts& facts, const Names& storage,
                      Locations& locations) {
  const Value step = migrate::step_named(
      "survey-project",
      {{"Project", context.deployment.project.name}, {"Storage", deploy::array_of(storage)}});
  for (const auto& [node, survey] : deploy::ask_nodes(context.fleet, facts, step)) {
    const bool here = node == context.deployment.self;
    for (const auto& [name, found] : members_at(survey, "Storage")) {
      const std::string content = text_at(found, "Content");
      if (!name.starts_with('/')) {
        if (content == "files") locations[name].insert(here ? "" : facts.hostname(node));
      } else if (here && content == "missing") {
        return conflict(format("node {} has no {} to mount: use `shoal compose exec`",
                               facts.hostname(node), name));
      }
    }
  }
  return ok_status();
}

Result<Locations> locate_storage(const Context& context, Names storage) {
  const Deployment& deployment = context.deployment;
  if (deployment.services.empty()) return locate_on_this_node(deployment, storage);
  Locations locations = locations_of_tasks(deployment);
  std::erase_if(storage, [&](const std::string& each) {
    return locations.contains(each) || (each.starts_with('/') && !is_remote());
  });
  if (storage.empty()) return locations;
  deploy::Facts facts;
  const auto nodes = SHOAL_TRY(context.client.call(kListNodes, control::ListNodesRequest()));
  for (const common::Node& node : nodes.nodes())
    facts.nodes.push_back(SHOAL_TRY(manager::wire::from_wire(node)));
  control::ListServicesRequest request;
  request.mutable_locate_volumes()->Assign(storage.begin(), storage.end());
  const auto records = SHOAL_TRY(context.client.call(kListServices, request));
  for (const auto& record : records.volume_nodes()) {
    locations[record.first] = {record.second == deployment.self ? ""
                                                                : facts.hostname(record.second)};
    storage.erase(record.first);
  }
  if (!storage.empty()) SHOAL_TRY(survey_storage(context, facts, storage, locations));
  return locations;
}

Result<Value> checked_model(const Context& context) {
  const deploy::Project& project = context.deployment.project;
  Arguments run = context.arguments;
  const Value& service = project.entry("services", run.operands[0]);
  if (service.is_null()) return not_found("the project's files have no such service");
  for (auto& [name, value] : run.flags) {
    const size_t end = value.find(':');
    if (name != "volume" || !value.starts_with('.') || end == value.npos) continue;
    std::error_code error;
    value.replace(0, end,
                  clean_path(std::filesystem::absolute(value.substr(0, end), error).string()));
  }
  Names networks;
  for (const auto& use : members_at(service, "networks")) {
    const std::string name = project.name_of("networks", use.first);
    // A worker may not know an overlay on which it has no container.
    if (context.deployment.services.empty() ||
        SHOAL_TRY(context.fleet.shoal().find("/networks/" + migrate::url_text(name)))) {
      networks.insert(name);
    }
  }
  const Locations locations = SHOAL_TRY(locate_storage(context, storage_of_run(project, run)));
  return one_off_model(context.deployment, run, locations, networks);
}

// Returns the image's ID on this node, or "".
Result<std::string> local_image_id(const Context& context, const std::string& image) {
  const auto found =
      SHOAL_TRY(context.fleet.shoal().find("/images/" + migrate::url_text(image) + "/json"));
  return found ? text_at(*found, "Id") : "";
}

Result<std::string> live_image_on_worker(const Context& context, const std::string& key) {
  Value::Array tasks;
  for (const Value& container : context.deployment.task_containers) {
    const auto found =
        SHOAL_TRY(context.fleet.shoal().find("/containers/" + text_at(container, "Id") + "/json"));
    if (found) put(tasks.emplace_back(container), "FinishedAt", at(*found, "State.FinishedAt"));
  }
  return live_image_of_tasks(context.deployment.project, tasks, key);
}

// The files' image may be that of a release which was given up.
Status use_live_image(const Context& context, const std::string& key, Value& model) {
  const Deployment& deployment = context.deployment;
  if (context.arguments.is_on("build") || context.arguments.last("pull") == "always") {
    return ok_status();
  }
  const std::string named = deployment.project.image_of(key);
  const auto refuse = [&](const std::string& why) {
    return conflict(
        format("cannot run {} here: {}, or pass --build or --pull always to use {} from the files",
               key, why, named));
  };
  const Result<std::string> known = deployment.services.empty()
                                        ? live_image_on_worker(context, key)
                                        : Result<std::string>(live_image(deployment, key));
  if (!known && known.error().code != ErrorClass::kConflict) return known.error();
  if (!known) return refuse(known.error().message);
  const std::string& live = *known;
  if (live.empty()) return ok_status();
  const std::string id = SHOAL_TRY(local_image_id(context, live));
  if (id.empty() && live.starts_with("sha256:")) {
    return refuse("this node lacks its live image: run this command on a node that runs it");
  }
  if (id.empty() || id != SHOAL_TRY(local_image_id(context, named))) {
    std::cerr << " Service " << key << " Using its live image instead of " << named << "\n";
  }
  Value service = *at(model, "services").find(key);
  for (const char* member : {"build", "pull_policy", "pull_refresh_after"}) {
    migrate::drop_entry(service, "", member);
  }
  put(service, "image", id.empty() ? live : id);
  put_entry(model, "services", key, std::move(service));
  return ok_status();
}

Status start_dependencies(const Context& context, const std::string& key) {
  const Names dependents = context.deployment.with_dependencies({key});
  Names idle = dependents;
  std::erase_if(idle, [&](const std::string& each) {
    if (each == key) return true;
    const control::ServiceState& state = context.deployment.services.at(each).state;
    return !state.service().stopped() &&
           (state.running() != 0 || settings::is_job(state.service().spec()));
  });
  return start_services(context, idle, dependents);
}

// The daemon refuses any other Compose for a deployed project.
void mark_as_one_off() {
  const auto variable = [](const char* name) {
    const char* const value = getenv(name);
    return std::string(value == nullptr ? "" : value);
  };
  std::string headers = variable("DOCKER_CUSTOM_HEADERS");
  headers += format("{}{}=1", headers.empty() ? "" : ",", api::docker::kOneOffHeader);
  setenv("DOCKER_CUSTOM_HEADERS", headers.c_str(), 1);
  std::string version = variable("DOCKER_API_VERSION");
  if (!version.contains('.')) version = format("1.{}", api::docker::kNewestApiVersion);
  version.insert(version.find('.') + 1, "0");
  setenv("DOCKER_API_VERSION", version.c_str(), 1);
}

}  // namespace

Status run_one_off(const Context& context, const Arguments& own, const Words& words) {
  if (context.arguments.operands.empty()) return invalid_argument("`compose run` needs a service");
  const std::string& key = context.arguments.operands[0];
  Result<Value> model = checked_model(context);
  if (!model) return model.error().wrap("cannot run " + key + " here");
  SHOAL_TRY(use_live_image(context, key, *model));
  if (!context.arguments.is_on("no-deps")) SHOAL_TRY(start_dependencies(context, key));

  std::string text;  // Compose substitutes variables again.
  for (const char c : model->json()) text.append(c == '$' ? 2 : 1, c);
  const UniqueFd file = SHOAL_TRY(inherited_file(text));
  Words command = {"--file=/dev/fd/" + std::to_string(file.get()),
                   "--project-directory=" + directory_of(own),
                   "--project-name=" + context.deployment.project.name};
  for (const auto& [name, value] : own.flags) {
    if (name != "file" && !name.starts_with("project-"))
      command.push_back(format("--{}={}", name, value));
  }
  command.emplace_back("run");
  // The containers of the services that the model omits are no orphans.
  for (size_t i = 0; i + context.arguments.operands.size() < words.size(); ++i) {
    if (!words[i].starts_with("--remove-orphans")) command.push_back(words[i]);
  }
  if (context.arguments.is_on("remove-orphans")) {
    std::cerr << "WARNING: only `shoal deploy --prune` removes the orphans of a deployed project\n";
  }
  migrate::append(command, context.arguments.operands);
  setenv("COMPOSE_IGNORE_ORPHANS", "true", 1);
  setenv("COMPOSE_REMOVE_ORPHANS", "false", 1);
  mark_as_one_off();
  return run_docker_client({"compose", command}, context.client.socket());
}

}  // namespace shoal::cli::compose
