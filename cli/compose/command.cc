#include "cli/compose/command.h"

#include <unistd.h>

#include <algorithm>

#include "base/types/format.h"
#include "cli/client/services/service_exec.h"
#include "cli/client/system/docker_client.h"
#include "cli/compose/goal_wait.h"
#include "cli/compose/project_files.h"
#include "cli/compose/verbs.h"
#include "cli/deploy/plan/release_report.h"
#include "cli/deploy/release_log.h"
#include "cli/render/render.h"
#include "model/container/project.h"
#include "model/settings/container_values.h"

namespace shoal::cli::compose {
namespace {

// Managers without a leader delay a project that is not deployed by this long.
constexpr uint32_t kLookupSeconds = 2;
constexpr size_t kShownIdLength = 12;

Result<Words> wanted_states(const Arguments& arguments) {
  Words states = arguments.all("status");
  for (const std::string& filter : arguments.all("filter")) {
    if (!filter.starts_with("status="))
      return invalid_argument(format("invalid filter \"{}\": expected status=STATE", filter));
    states.push_back(filter.substr(filter.find('=') + 1));
  }
  return states;
}

Status list_replicas(const Context& context, const Names& keys, std::string& out) {
  const Arguments& arguments = context.arguments;
  const Words states = SHOAL_TRY(wanted_states(arguments));
  const bool quiet = arguments.is_on("quiet");
  const bool all = arguments.is_on("all") || !states.empty();
  Value::Array rows;
  for (const std::string& key : keys) {
    const bool orphan = context.deployment.project.entry("services", key).is_null();
    if (orphan && !arguments.is_on("orphans", true)) continue;
    for (Value& row : replica_rows(context.deployment, key, all, wall_now())) {
      const std::string id = text_at(row, "ID");
      if (!states.empty() && std::ranges::count(states, text_at(row, "State")) == 0) continue;
      if (!quiet && !arguments.is_on("no-trunc")) put(row, "ID", id.substr(0, kShownIdLength));
      if (!quiet || !id.empty()) rows.push_back(std::move(row));
      if (arguments.is_on("services")) break;
    }
  }
  std::string format = arguments.is_on("services") ? "{{.Service}}" : arguments.last("format");
  if (quiet) format = "{{.ID}}";
  const std::vector<Column> columns = {{"NAME", "{{.Name}}"},          {"IMAGE", "{{.Image}}"},
                                       {"SERVICE", "{{.Service}}"},    {"NODE", "{{.Node}}"},
                                       {"CREATED", "{{.RunningFor}}"}, {"STATUS", "{{.Status}}"},
                                       {"PORTS", "{{.Ports}}"}};
  const bool is_default = format.empty() && !arguments.is_on("no-trunc");
  out += SHOAL_TRY(is_default ? render_with_notes(columns, rows, "Status")
                              : render_list(format, columns, rows));
  manager::ProjectCode running;
  for (const auto& [key, seen] : context.deployment.services) {
    const services::ServiceSpec& spec = seen.state.service().spec();
    running[spec.name()] = deploy::code_of(spec);
  }
  const std::string mix = deploy::describe_mix(context.deployment.history, running);
  if (format.empty() && !mix.empty()) out += "\n" + mix;
  return ok_status();
}

Status exec_in_replica(const Context& context, int& code) {
  const Arguments& arguments = context.arguments;
  const Words& words = arguments.operands;
  if (words.size() < 2) return invalid_argument("`compose exec` needs a service and a command");
  SHOAL_TRY(context.deployment.select({words[0]}));
  const services::Service& service = context.deployment.services.at(words[0]).state.service();
  if (service.stopped()) {
    return conflict(
        format("service {} is stopped: run `shoal compose start {}`", words[0], words[0]));
  }
  const uint32_t index = SHOAL_TRY(arguments.number("index"));
  containers::ExecRequest request;
  request.set_container(service.id() + (index == 0 ? "" : "." + std::to_string(index)));
  request.mutable_command()->Assign(words.begin() + 1, words.end());
  SHOAL_TRY(add_env(arguments.all("env"), *request.mutable_env()));
  request.set_working_dir(arguments.last("workdir"));
  request.set_user(arguments.last("user"));
  request.set_privileged(arguments.is_on("privileged"));
  request.set_detach(arguments.is_on("detach"));
  const bool terminal =
      isatty(STDIN_FILENO) != 0 && isatty(STDOUT_FILENO) != 0 && arguments.is_on("tty", true);
  request.set_tty(!request.detach() && !arguments.is_on("no-tty", !terminal));
  request.set_open_stdin(!request.detach() && arguments.is_on("interactive", true));
  if (!arguments.is_on("dry-run"))
    code = SHOAL_TRY(exec_through_leader(context.client, request, ""));
  return ok_status();
}

class DeployedCommand {
 public:
  DeployedCommand(Client& client, const Arguments& own)
      : client_(client),
        own_(own),
        verb_(own.operands[0]),
        words_(own.operands.begin() + 1, own.operands.end()) {}

  // Returns false if the command is Compose's to run.
  Result<bool> find_deployment() {
    const Result<Arguments> arguments = parse_arguments(verb_, words_);
    if (!arguments || arguments->is_on("help") || !SHOAL_TRY(find_services())) return false;
    arguments_ = *arguments;
    if (own_.is_on("dry-run")) arguments_.flags.emplace_back("dry-run", "true");
    SHOAL_TRY(read_containers());
    // A worker cannot tell a deployed project from a stack file with the same name.
    if (!managers_) return deployment_.containers.empty() || !deployment_.task_containers.empty();
    return true;
  }

  Status run(std::string& out, int& code) {
    const std::string& name = deployment_.project.name;
    if (guessed_name_) {
      return invalid_argument(
          format("cannot read the project's files ({}): to use the deployed project without them, "
                 "pass -p {}",
                 files_.error().message, name));
    }
    const std::string subject = "project " + name + " is deployed on the cluster";
    if (const std::string other = replacement_of(verb_, name); !other.empty()) {
      return conflict(format("{}, so `compose {}` has done nothing: {}", subject, verb_, other));
    }
    migrate::append(arguments_.unknown, own_.unknown);
    if (!arguments_.unknown.empty()) {
      return invalid_argument(
          format("unknown flag {}: see `shoal compose {} --help`", arguments_.unknown[0], verb_));
    }
    if (!managers_ && verb_ != "run") return managers_.error().wrap(subject);
    if (managers_ && (verb_ == "ps" || verb_ == "run")) SHOAL_TRY(read_tasks());
    if (managers_ && verb_ != "exec" && verb_ != "logs" && verb_ != "stop") {
      deployment_.history = SHOAL_TRY(deploy::read_history(client_, name));
    }
    if (managers_ && verb_ == "run") SHOAL_TRY(read_homes());
    const Context context{client_, *fleet_, *cluster_, deployment_, arguments_};
    if (verb_ == "run") return files_ ? run_one_off(context, own_, words_) : files_;
    if (verb_ == "exec") return exec_in_replica(context, code);
    Names keys = SHOAL_TRY(deployment_.select(arguments_.operands));
    if (verb_ == "ps") return list_replicas(context, keys, out);
    if (verb_ == "logs") return print_logs(context, keys);
    if (verb_ == "stop") return stop_services(context, keys);
    if (verb_ == "restart") {
      return restart_services(context, arguments_.is_on("no-deps")
                                           ? keys
                                           : deployment_.with_restarted_dependents(keys));
    }
    keys = deployment_.with_dependencies(keys);
    return start_services(context, keys, keys);
  }

 private:
  // The node's cache of stacks answers on a worker, and while the managers have no leader.
  Result<bool> find_services() {
    control::StatusRequest request;
    request.set_with_stacks(true);
    const auto status = client_.call(kStatus, request);
    if (!status && status.error().code == ErrorClass::kDeadlineExceeded) return status.error();
    if (!status || status->membership() == control::StatusResponse::INACTIVE) return false;
    deployment_.self = status->node().id();
    Result<control::ListServicesResponse> list = conflict(
        "run this command on a manager that is not locked, or with `shoal -H ssh://USER@MANAGER`");
    if (status->has_raft()) list = Client(client_.socket(), kLookupSeconds).call(kListServices, {});
    const auto in_project = [](const auto& each) {
      return !deployed_project(each.service().spec()).empty();
    };
    if (list ? std::ranges::none_of(list->services(), in_project) : status->stacks().empty())
      return false;

    SHOAL_TRY(read_project());
    const std::string& name = deployment_.project.name;
    if (name.empty() || (!list && std::ranges::count(status->stacks(), name) == 0)) return false;
    if (!list && status->has_raft()) list = client_.call(kListServices, {});
    if (!list) {
      managers_ = list.error();
      return true;
    }
    for (const control::ServiceState& state : list->services()) {
      const services::ServiceSpec& spec = state.service().spec();
      if (deployed_project(spec) == name) deployment_.services[key_in_project(spec)].state = state;
    }
    return !deployment_.services.empty();
  }

  Status read_project() {
    SHOAL_TRY(direct_docker_client(client_.socket()));
    Result<deploy::Project> project = read_files(own_);
    if (project) {
      deployment_.project = std::move(*project);
      return ok_status();
    }
    files_ = project.error();
    deployment_.project.name = name_without_files(own_);
    // Files that cannot be read may give the project another name than that of its directory.
    const bool named =
        !own_.last("project-name").empty() || getenv("COMPOSE_PROJECT_NAME") != nullptr;
    guessed_name_ = !named;
    return project.error().code == ErrorClass::kResourceExhausted ? files_ : ok_status();
  }

  Status read_containers() {
    const auto list = [&](const char* all, const char* label) {
      const std::string filter =
          migrate::filter_query("label", format("{}={}", label, deployment_.project.name));
      return fleet_->shoal().get(format("/containers/json?all={}&{}", all, filter));
    };
    const Value running = SHOAL_TRY(list("0", kComposeProjectLabel));
    for (const Value& container : items_at(running, "")) {
      if (entry_at(container, "Labels", kOneOffLabel) == "False")
        deployment_.containers.push_back(container);
    }
    if (!managers_) deployment_.task_containers = items_at(SHOAL_TRY(list("1", kStackLabel)), "");
    return ok_status();
  }

  Status read_tasks() {
    for (auto& [key, seen] : deployment_.services)
      seen = SHOAL_TRY(cluster_->observe(seen.state.service().id()));
    deployment_.down_nodes = SHOAL_TRY(read_down_nodes(client_));
    return ok_status();
  }

  Status read_homes() {
    control::ListServicesRequest request;
    request.set_locate_project(deployment_.project.name);
    const auto records = SHOAL_TRY(client_.call(kListServices, request));
    deployment_.homes.assign(records.homes().begin(), records.homes().end());
    const auto nodes = SHOAL_TRY(client_.call(kListNodes, control::ListNodesRequest()));
    for (const common::Node& node : nodes.nodes()) {
      deployment_.hostnames[node.id()] = node.description().hostname();
    }
    return ok_status();
  }

  Client& client_;
  const Arguments& own_;
  const std::string verb_;
  const Words words_;
  const std::unique_ptr<migrate::Fleet> fleet_ = migrate::live_fleet(client_);
  const std::unique_ptr<deploy::Cluster> cluster_ = deploy::live_cluster(client_, fleet_->shoal());
  Arguments arguments_;
  Deployment deployment_;
  Status files_ = ok_status();     // why the project has no model
  Status managers_ = ok_status();  // why the deployment has no services
  bool guessed_name_ = false;
};

}  // namespace

Status execute(Client& client, const DockerCommand& command, std::string& out, int& code) {
  const Result<Arguments> own = parse_arguments("", command.arguments);
  if (own && !own->is_on("help") && !own->operands.empty() &&
      !belongs_to_compose(own->operands[0])) {
    DeployedCommand deployed(client, *own);
    if (SHOAL_TRY(deployed.find_deployment())) return deployed.run(out, code);
  }
  return run_docker_client(command, client.socket());
}

}  // namespace shoal::cli::compose
