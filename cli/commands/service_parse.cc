#include "cli/commands/service_parse.h"

#include <charconv>
#include <memory>
#include <set>
#include <utility>

#include "cli/commands/option_kinds.h"
#include "cli/commands/setting_flags.h"
#include "model/settings/container_table.h"

namespace shoal::cli {
namespace {

// A program and its arguments in one text, as a shell would read it: blanks between, quotes around.
std::vector<std::string> words_of(const std::string& option, const std::string& text) {
  std::vector<std::string> out;
  char quote = 0;
  bool inside = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (quote == 0 && (c == ' ' || c == '\t' || c == '\n')) {
      inside = false;
      continue;
    }
    if (!inside) out.emplace_back();
    inside = true;
    if (quote == 0 && (c == '"' || c == '\'')) {
      quote = c;
    } else if (c == quote) {
      quote = 0;
    } else if (c == '\\' && quote != '\'' && i + 1 < text.size()) {
      out.back() += text[++i];
    } else {
      out.back() += c;
    }
  }
  if (quote != 0) throw CLI::ValidationError(option, "missing closing quote in " + text);
  return out;
}

// Adds the flags that say what a service is, as `create` or as `update` has them.
class FlagAdder {
 public:
  FlagAdder(CLI::App* app, ServiceFlags& flags, bool changes)
      : app_(app), flags_(flags), changes_(changes) {}

  void add_all() {
    add_placement();
    add_resources();
    add_updates("update", flags_.update, {"pause", "continue", "rollback"});
    add_updates("rollback", flags_.rollback, {"pause", "continue"});
    flags_.container.scope = changes_ ? FlagScope::kServiceUpdate : FlagScope::kServiceCreate;
    add_setting_flags(app_, settings::container_rows(), flags_.container);
    add_files();
  }

 private:
  // `name` is that of `create`: "-e,--env".
  void list(const std::string& name, ListFlag& values, const std::string& description,
            const std::string& remove_help) {
    if (!changes_) return add_repeatable(app_, name, values.add, description + "; repeatable");
    const std::string full = name.substr(name.find("--"));
    add_repeatable(app_, full + "-add", values.add, description + "; repeatable");
    add_repeatable(app_, full + "-rm", values.remove, remove_help + "; repeatable");
  }
  void flag(const std::string& name, std::optional<bool>& to, const std::string& description) {
    app_->add_flag_function(
            name, [&to](int64_t value) { to = value > 0; }, description)
        ->check(boolean_value());
  }

  void add_placement() {
    app_->add_option("--replicas", flags_.replicas, "Number of tasks (default 1)");
    app_->add_option(
        "--max-concurrent", flags_.most_concurrent,
        "For replicated jobs, the number of tasks to run concurrently (default: --replicas)");
    app_->add_option("--replicas-max-per-node", flags_.most_per_node,
                     "Maximum number of tasks per node (default 0: unlimited)");
    list("--network", flags_.networks,
         "Attach to a network: NETWORK, name=NETWORK[,alias=NAME][,driver-opt=KEY=VALUE], or host",
         "Remove a network");
    list("-p,--publish", flags_.ports,
         "Publish a port, by default through the routing mesh: "
         "[[ADDRESS:]PORT:]TARGET[/tcp|udp|sctp], or "
         "published=PORT,target=PORT,protocol=tcp|udp|sctp,mode=ingress|host,traffic=cluster|local,"
         "ip=ADDRESS",
         "Remove a published port by its target port: TARGET[/tcp|udp|sctp]");
    app_->add_option(
            "--endpoint-mode", flags_.endpoint_mode,
            "Load balancing mode: vip (one virtual IP) or dnsrr (DNS round robin) (default vip)")
        ->check(CLI::IsMember({"vip", "dnsrr"}));
    flag("--client-affinity", flags_.client_affinity,
         "Send all connections from a client to the same task while that task runs");
    list("--constraint", flags_.constraints, "Placement constraint, such as node.labels.zone==b",
         "Remove a placement constraint");
    list("--placement-pref", flags_.preferences,
         "Placement preference, such as spread=node.labels.zone", "Remove a placement preference");
    list("-l,--label", flags_.labels, "Service label: KEY=VALUE",
         "Remove a service label by its key");
  }

  void add_resources() {
    app_->add_option("--reserve-cpu", flags_.reserve_cpu,
                     "CPUs to reserve for each task, such as 0.5");
    app_->add_option("--reserve-memory", flags_.reserve_memory,
                     "Memory to reserve for each task, such as 512m or 2g");
    app_->add_option(
            "--restart-condition", flags_.restart_condition,
            "When to restart a task that has exited: any, on-failure or none (default any)")
        ->check(CLI::IsMember({"any", "on-failure", "none"}));
    app_->add_option("--restart-delay", flags_.restart_delay,
                     "Delay between restart attempts (default 5s)");
    app_->add_option("--restart-max-attempts", flags_.restart_most_attempts,
                     "Maximum number of restarts before giving up (default 0: unlimited)");
    app_->add_option(
        "--restart-window", flags_.restart_window,
        "Count only the restarts within this time toward --restart-max-attempts (default 0s: all)");
  }

  void add_updates(const std::string& name, UpdateFlags& flags,
                   const std::set<std::string>& actions) {
    const std::string begin = "--" + name + "-";
    const std::string phase = name == "update" ? "an update" : "a rollback";
    app_->add_option(begin + "parallelism", flags.parallelism,
                     "Tasks to replace simultaneously during " + phase + "; 0 for all (default 1)");
    app_->add_option(begin + "delay", flags.delay,
                     "Delay between task replacements during " + phase + " (default 0s)");
    app_->add_option(begin + "monitor", flags.monitor,
                     "Time to monitor each new task for failure during " + phase + " (default 5s)");
    app_->add_option(begin + "failure-action", flags.on_failure,
                     "Action on " + name + " failure: " +
                         (actions.contains("rollback") ? "pause, continue or rollback"
                                                       : "pause or continue") +
                         " (default pause)")
        ->check(CLI::IsMember(actions));
    app_->add_option(begin + "max-failure-ratio", flags.most_failures,
                     "Fraction of tasks that may fail during " + phase + " (default 0)")
        ->check(CLI::Range(0.0, 1.0));
    app_->add_option(begin + "order", flags.order,
                     "Order of " + phase +
                         ": stop-first, or start-first to start the new task before stopping the "
                         "old one (default stop-first)")
        ->check(CLI::IsMember({"start-first", "stop-first"}));
  }

  void add_files() {
    list("--secret", flags_.secrets,
         "Mount a secret, by default in /run/secrets: SECRET, or "
         "source=SECRET,target=PATH,uid=0,gid=0,mode=0444",
         "Remove a secret");
    list("--config", flags_.configs,
         "Mount a config, by default in /: CONFIG, or "
         "source=CONFIG,target=PATH,uid=0,gid=0,mode=0444",
         "Remove a config");
  }

  CLI::App* const app_;
  ServiceFlags& flags_;
  const bool changes_;
};

class Builder {
 public:
  Builder(CLI::App* service, Output& output, std::function<void(ServiceCommand)> take)
      : service_(service), output_(output), take_(std::move(take)) {}

  void add_changes() {
    auto [create, made] = leaf<ServiceCreateCommand>(service_, "create", "Create a new service");
    begin_with_program(create, "IMAGE [COMMAND] [ARG...]");
    create->add_option("--name", made->name, "Service name, also its DNS name");
    create
        ->add_option(
            "--mode", made->mode,
            "Service mode: replicated, global (one task per node), replicated-job or global-job")
        ->check(CLI::IsMember({"replicated", "global", "replicated-job", "global-job"}))
        ->capture_default_str();
    FlagAdder(create, made->flags, false).add_all();
    add_registry_flags(create, made->flags);
    add_following(create, made->detach);
    create->callback([take = take_, create = create, made = made] {
      std::vector<std::string> args;
      take_program(*create, made->flags.image, args, "an image");
      if (!args.empty()) made->flags.args = std::move(args);
      take(*made);
    });

    auto [update, changed] = leaf<ServiceUpdateCommand>(service_, "update", "Update a service");
    update->footer("Omitted flags keep their current values; the defaults apply to new services.");
    add_service(update, changed->service);
    FlagAdder(update, changed->flags, true).add_all();
    update->add_option("--image", changed->flags.image, "Service image");
    update->add_option_function<std::string>(
        "--args",
        [changed = changed](const std::string& text) {
          changed->flags.args = words_of("--args", text);
        },
        "Command and arguments of the tasks, as one shell-quoted string");
    update->add_flag("--force", changed->force, "Replace the tasks even if nothing has changed");
    update->add_flag("--rollback", changed->rollback, "Roll back to the previous configuration");
    add_registry_flags(update, changed->flags);
    add_following(update, changed->detach);
    update->callback([take = take_, update = update, changed = changed] {
      if (changed->rollback) check_alone(*update);
      take(*changed);
    });

    auto [back, rollback] = leaf<ServiceUpdateCommand>(
        service_, "rollback", "Roll back a service to its previous configuration");
    rollback->rollback = true;
    add_service(back, rollback->service);
    add_following(back, rollback->detach);

    auto [scale, scaled] =
        leaf<ServiceScaleCommand>(service_, "scale", "Scale one or more replicated services");
    scale
        ->add_option_function<std::vector<std::string>>(
            "SERVICE=REPLICAS",
            [scaled = scaled](const std::vector<std::string>& texts) {
              for (const std::string& text : texts) scaled->services.push_back(scale_of(text));
            },
            "Service and its number of replicas, such as web=5")
        ->required();
    add_following(scale, scaled->detach);

    auto [remove, removed] =
        leaf<ServiceRemoveCommand>(service_, "rm", "Remove one or more services");
    remove->add_option("SERVICE", removed->services, "Service name or ID")->required();
  }

  void add_views(CLI::App* node) {
    auto [list, listed] = leaf<ServiceListCommand>(service_, "ls", "List services");
    add_repeatable(list, "-f,--filter", listed->filters,
                   "Filter by KEY=VALUE (keys: id, label, mode, name); repeatable");
    add_list_output(list);

    auto [tasks, command] =
        leaf<TaskListCommand>(service_, "ps", "List the tasks of one or more services");
    tasks->add_option("SERVICE", command->services, "Service name or ID")->required();
    add_task_filters(tasks, command->filters);
    add_list_output(tasks);

    auto [there, of_node] =
        leaf<TaskListCommand>(node, "ps", "List the tasks on one or more nodes");
    of_node->nodes = {"self"};
    there->add_option("NODE", of_node->nodes, "Node ID or hostname (default: this node)");
    add_task_filters(there, of_node->filters);
    add_list_output(there);

    auto [inspect, inspected] = leaf<ServiceInspectCommand>(
        service_, "inspect", "Display detailed information on one or more services");
    inspect->add_option("SERVICE", inspected->services, "Service name or ID")->required();
    inspect->add_option("-f,--format", output_.format,
                        "Output format: 'json' or a Go template such as '{{.Spec.Name}}'");
    inspect->add_flag("--pretty", inspected->pretty, "Print a summary instead of JSON");
  }

  void add_logs() {
    auto [logs, command] =
        leaf<ServiceLogsCommand>(service_, "logs", "Fetch the logs of a service or task");
    logs->add_option("SERVICE|TASK", command->target, "Service name or ID, or task ID")->required();
    logs->add_flag("-f,--follow", command->follow,
                   "Follow log output, including that of new tasks");
    logs->add_flag("-t,--timestamps", command->timestamps, "Show timestamps");
    logs->add_flag("--details", command->details,
                   "Show the tag that was set with --log-opt tag=TEMPLATE");
    logs->add_option("-n,--tail", command->tail,
                     "Number of lines to show from the end of each task's logs, or all")
        ->capture_default_str();
    logs->add_option("--since", command->since,
                     "Show logs since a timestamp (2026-01-02T15:04:05Z) or a relative time (10m)");
    logs->add_flag("--raw", command->raw, "Do not prefix lines with the task name");
    logs->add_flag("--no-resolve", command->no_resolve, "Do not map IDs to names");
    logs->add_flag("--no-task-ids", command->no_task_ids, "Do not include task IDs");
    logs->add_flag("--no-trunc", output_.no_trunc, "Do not truncate IDs");
  }

 private:
  template <typename T>
  std::pair<CLI::App*, std::shared_ptr<T>> leaf(CLI::App* parent, const std::string& name,
                                                const std::string& description) {
    auto command = std::make_shared<T>();
    CLI::App* app = parent->add_subcommand(name, description);
    app->callback([take = take_, command] { take(*command); });
    return {app, command};
  }

  static std::pair<std::string, uint32_t> scale_of(const std::string& text) {
    const size_t equals = text.rfind('=');
    uint32_t replicas = 0;
    const char* const last = text.data() + text.size();
    const char* const first = equals == text.npos ? last : text.data() + equals + 1;
    const auto [end, error] = std::from_chars(first, last, replicas);
    if (equals == 0 || first == last || end != last || error != std::errc()) {
      throw CLI::ValidationError("scale",
                                 "\"" + text + "\" is not SERVICE=REPLICAS, such as web=5");
    }
    return {text.substr(0, equals), replicas};
  }

  static void check_alone(const CLI::App& update) {
    for (const CLI::Option* option : update.get_options({})) {
      const std::string name = option->get_name();
      const bool fits =
          name == "SERVICE" || name == "--rollback" || name == "--detach" || name == "--quiet";
      if (option->count() == 0 || fits) continue;
      throw CLI::ValidationError("--rollback", "cannot be combined with " + name +
                                                   ": apply that flag in a separate update");
    }
  }

  static void add_service(CLI::App* app, std::string& service) {
    app->add_option("SERVICE", service, "Service name or ID")->required();
  }

  static void add_registry_flags(CLI::App* app, ServiceFlags& flags) {
    app->add_flag("--with-registry-auth", flags.with_registry_auth,
                  "Send your login for the image's registry to the nodes that run the tasks")
        ->check(boolean_value());
    app->add_flag("--no-resolve-image", flags.no_resolve_image,
                  "Do not ask the registry for the image's digest and platforms")
        ->check(boolean_value());
  }

  void add_following(CLI::App* app, bool& detach) {
    app->add_flag("-d,--detach", detach,
                  "Exit immediately instead of waiting for the service to converge")
        ->check(boolean_value());
    app->add_flag("-q,--quiet", output_.quiet, "Hide progress output");
  }

  static void add_task_filters(CLI::App* app, std::vector<std::string>& filters) {
    add_repeatable(app, "-f,--filter", filters,
                   "Filter by KEY=VALUE (keys: desired-state, id, name, node); repeatable");
  }

  void add_list_output(CLI::App* app) {
    app->add_option("--format", output_.format,
                    "Output format: 'json', 'table TEMPLATE' or a Go template such as '{{.Name}}'");
    app->add_flag("--json", output_.json, "Print the list as one JSON array");
    app->add_flag("-q,--quiet", output_.quiet, "Only display IDs");
    app->add_flag("--no-trunc", output_.no_trunc, "Do not truncate IDs");
  }

  CLI::App* const service_;
  Output& output_;
  const std::function<void(ServiceCommand)> take_;
};

}  // namespace

void add_service_commands(CLI::App& app, CLI::App& node, Output& output,
                          const std::function<void(ServiceCommand)>& take) {
  CLI::App* const service = app.add_subcommand("service", "Manage services: tasks that go on");
  service->require_subcommand(1);
  Builder builder(service, output, take);
  builder.add_changes();
  builder.add_views(&node);
  builder.add_logs();
}

}  // namespace shoal::cli
