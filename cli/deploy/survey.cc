#include "cli/deploy/survey.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstring>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/types/format.h"
#include "cli/deploy/plan/missed_changes.h"
#include "cli/migrate/node/project_survey.h"
#include "model/project_services.h"
#include "model/rules/file_rules.h"
#include "model/spec/mount_rules.h"
#include "model/wire/common_wire.h"
#include "model/wire/service_wire.h"

namespace shoal::cli::deploy {
namespace {

Result<HostFile> read_host_file(const std::string& path) {
  constexpr mode_t kPermissions = 0777;
  struct stat status{};
  if (stat(path.c_str(), &status) != 0) {
    return not_found("cannot read " + path + ": " + std::strerror(errno));
  }
  if (!S_ISREG(status.st_mode)) return invalid_argument(path + " is not a regular file");
  std::string data = SHOAL_TRY(read_file(path, manager::kMaxConfig));
  return HostFile{std::move(data), status.st_uid, status.st_gid, status.st_mode & kPermissions};
}

// A database in a single file changes all the time, so a writable file counts only if it has text.
void read_bound_files(const Project& project, Facts& facts) {
  for (const auto& [key, service] : members_at(project.model, "services")) {
    for (const Value& item : items_at(service, "volumes")) {
      const std::string path = text_at(item, "source");
      std::error_code error;
      if (!manager::is_data_path(path) || manager::is_below(path, "/var/log") ||
          path.ends_with(".log") || (facts.remote && !manager::is_below(path, facts.directory)) ||
          !std::filesystem::is_regular_file(path, error)) {
        continue;
      }
      Value file = migrate::describe_storage(path);
      if (text_at(file, "Digest").empty() && !facts.host_files.contains(path)) continue;
      facts.bound_files[path] = std::move(file);
    }
  }
}

// Returns the volumes and paths that the project uses, or has used.
std::set<std::string> storage_of(const Project& project, const Facts& facts) {
  std::set<std::string> names;
  const auto add_path = [&names](const std::string& path) {
    if (manager::is_data_path(path)) names.insert(path);
  };
  for (const auto& [key, volume] : members_at(project.model, "volumes")) {
    names.insert(project.name_of("volumes", key));
    add_path(text_at(volume, "driver_opts.device"));
  }
  for (const auto& [key, service] : members_at(project.model, "services")) {
    for (const Value& item : items_at(service, "volumes")) add_path(text_at(item, "source"));
  }
  for (const services::SlotHome& home : facts.homes) {
    if (!facts.is_of_first_slot(home)) continue;
    for (const auto& storage : home.storage()) names.insert(storage.second);
  }
  // The names of the volumes that stand in for anonymous ones depend on the images.
  for (const auto& [node, survey] : facts.surveys) {
    for (const Value& volume : items_at(survey, "Shoal.Volumes")) {
      const std::string name = text_at(volume, "Name");
      if (name.starts_with(manager::project_name_prefix(project.name))) names.insert(name);
    }
  }
  return names;
}

Status read_reservations(Client& client, const Project& project, Facts& facts) {
  const auto reserves = [](const auto& service) {
    return !at(service.second, "mem_reservation").is_null() ||
           !at(service.second, "deploy.resources.reservations").is_null();
  };
  facts.reserved.clear();
  if (std::ranges::none_of(members_at(project.model, "services"), reserves)) return ok_status();
  const auto list = SHOAL_TRY(client.call(kListTasks, control::ListTasksRequest()));
  for (const control::ListedTask& each : list.tasks()) {
    const Deployed* const service = facts.service(each.service());
    const auto state = static_cast<manager::TaskState>(each.task().status().state());
    if (service == nullptr || state > manager::TaskState::kRunning) continue;
    add_reservations(service->spec(), 1, facts.reserved[each.task().node_id()]);
  }
  return ok_status();
}

}  // namespace

std::map<std::string, Value> ask_nodes(migrate::Fleet& fleet, const Facts& facts,
                                       const Value& step) {
  std::map<std::string, Value> outputs;
  std::vector<migrate::Host> hosts;
  for (const manager::Node& node : facts.nodes) {
    outputs[node.id.str()] = Value();
    if (node.status.state != manager::NodeState::kReady) continue;
    migrate::Host& host = hosts.emplace_back();
    host.name = node.description.hostname;
    host.shoal_node = node.id.str();
  }
  migrate::Steps steps;
  for (const migrate::Host& host : hosts) steps[&host] = step;
  for (const auto& [host, output] : fleet.try_steps(steps)) {
    if (output) outputs[host->shoal_node] = *output;
  }
  return outputs;
}

Result<std::string> require_manager(Client& client) {
  const control::StatusResponse status = SHOAL_TRY(client.call(kStatus, control::StatusRequest()));
  if (status.membership() == control::StatusResponse::INACTIVE) {
    return conflict("this host is not in a cluster: run `shoal init` to make it a cluster of one");
  }
  if (status.membership() == control::StatusResponse::LOCKED) {
    return conflict("this manager is locked: run `shoal unlock`");
  }
  if (status.has_raft()) return status.node().id();
  std::vector<std::string> managers;
  for (const auto& each : status.managers()) managers.push_back(each.address());
  return conflict("this node is not a manager: copy the project to one" +
                  (managers.empty() ? "" : " (" + shortened(managers) + ")") +
                  ", and run `shoal deploy` there, or use `shoal -H ssh://USER@MANAGER deploy`");
}

Status read_objects(Cluster& cluster, const Project& project, Facts& facts) {
  migrate::Engine& engine = cluster.engine();
  const Value services = SHOAL_TRY(engine.get("/services"));
  facts.services.clear();
  for (const Value& document : items_at(services, "")) {
    Deployed& deployed = facts.services[text_at(document, "Spec.Name")];
    deployed.document = document;
    if (deployed.stack() != project.name) continue;
    deployed.seen = SHOAL_TRY(cluster.observe(text_at(document, "ID")));
  }
  const Value networks = SHOAL_TRY(engine.get("/networks"));
  facts.networks = items_at(networks, "");
  facts.files.clear();
  for (const FileKind* kind : {&kSecret, &kConfig}) {
    const Value files = SHOAL_TRY(engine.get(format("/{}", kind->section)));
    for (const Value& file : items_at(files, ""))
      facts.files[{kind, text_at(file, "Spec.Name")}] = file;
  }
  const Value containers = SHOAL_TRY(
      engine.get("/containers/json?all=1&" +
                 migrate::filter_query("label", "com.docker.compose.project=" + project.name)));
  facts.containers = items_at(containers, "");
  // A container inherits the project's label from an image that Compose has built.
  std::erase_if(facts.containers, [](const Value& container) {
    return entry_at(container, "Labels", "com.docker.compose.oneoff").empty();
  });
  return ok_status();
}

Status read_nodes(Client& client, migrate::Fleet& fleet, const Project& project, Facts& facts) {
  const auto status = SHOAL_TRY(client.call(kStatus, control::StatusRequest()));
  // A node learns the setting in its first session.
  facts.encrypts_by_default = status.encrypt_by_default() || status.cluster_version().empty();
  const auto nodes = SHOAL_TRY(client.call(kListNodes, control::ListNodesRequest()));
  facts.nodes.clear();
  for (const common::Node& node : nodes.nodes()) {
    facts.nodes.push_back(SHOAL_TRY(manager::wire::from_wire(node)));
  }
  control::ListServicesRequest request;
  request.set_locate_project(project.name);
  const auto records = SHOAL_TRY(client.call(kListServices, request));
  facts.homes.assign(records.homes().begin(), records.homes().end());
  facts.surveys.clear();
  facts.project_surveys.clear();
  if (needs_survey(project, facts) || binds_files_elsewhere(facts)) {
    facts.surveys = ask_nodes(fleet, facts, migrate::step_named("survey", {{"Partial", true}}));
    const Value step = migrate::step_named(
        "survey-project",
        {{"Project", project.name}, {"Storage", array_of(storage_of(project, facts))}});
    facts.project_surveys = ask_nodes(fleet, facts, step);
    SHOAL_TRY(read_reservations(client, project, facts));
  }

  request.Clear();
  for (const std::string& name : storage_of(project, facts)) request.add_locate_volumes(name);
  if (request.locate_volumes().empty()) return ok_status();
  const auto located = SHOAL_TRY(client.call(kListServices, request));
  facts.recorded_nodes = {located.volume_nodes().begin(), located.volume_nodes().end()};
  // One path on two nodes may hold the data of different services.
  std::erase_if(facts.recorded_nodes, [](const auto& each) { return each.first.starts_with('/'); });
  facts.live_copies.clear();
  facts.outdated_copies.clear();
  for (const copies::NodeCopies& report : located.located_copies()) {
    for (const copies::DataCopy& copy : report.copies()) {
      const bool outdated = copy.state() == copies::DataCopy::OUTDATED;
      (outdated ? facts.outdated_copies : facts.live_copies)[copy.name()].insert(report.node_id());
    }
  }
  return ok_status();
}

Status read_inputs(const Compose& compose, const Project& project, Facts& facts) {
  const std::filesystem::path directory = compose.directory();
  facts.directory = clean_path(directory.string());
  for (const std::string& path : files_to_read(project)) {
    facts.host_files.emplace(path, read_host_file(directory / path));
  }
  read_bound_files(project, facts);
  facts.variables = SHOAL_TRY(compose.variables(variables_to_read(project)));
  return ok_status();
}

Status compare_files(Client& client, const Stack& stack, Facts& facts) {
  for (const auto& [name, file] : stack.files) {
    const auto stored = facts.files.find(name);
    if (file.data.empty() || stored == facts.files.end()) continue;
    control::InspectFileRequest request;
    request.set_kind(manager::wire::to_wire(name.first->kind));
    request.set_file(text_at(stored->second, "ID"));
    request.set_compare_with(file.data);
    const auto found = SHOAL_TRY(client.call(kInspectFile, request));
    facts.comparisons[name] = {
        found.same_data(), {found.outdated_services().begin(), found.outdated_services().end()}};
  }
  return ok_status();
}

}  // namespace shoal::cli::deploy
