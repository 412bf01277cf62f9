#include "cli/commands/service_parse.h"

#include <charconv>
#include <memory>
#include <set>
#include <utility>

#include "cli/commands/container_parse.h"
#include "cli/commands/option_kinds.h"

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
  if (quote != 0) throw CLI::ValidationError(option, "a quote is not closed in " + text);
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
    add_container_flags(app_, changes_ ? FlagScope::kServiceUpdate : FlagScope::kServiceCreate,
                        flags_.container);
    add_files();
  }

 private:
  // `name` is that of `create`: "-e,--env".
  void list(const std::string& name, ListFlag& values, const std::string& description) {
    if (!changes_) return add_repeatable(app_, name, values.add, description + "; repeatable");
    const std::string full = name.substr(name.find("--"));
    add_repeatable(app_, full + "-add", values.add, description + "; repeatable");
    add_repeatable(app_, full + "-rm", values.remove, "Take away what " + full + "-add gave");
  }
  void flag(const std::string& name, std::optional<bool>& to, const std::string& description) {
    app_->add_flag_function(
            name, [&to](int64_t value) { to = value > 0; }, description)
        ->check(boolean_value());
  }

  void add_placement() {
    app_->add_option("--replicas", flags_.replicas, "Tasks that are to run (1)");
    app_->add_option("--max-concurrent", flags_.most_concurrent,
                     "Of a job: tasks at once (all that are to complete)");
    app_->add_option("--replicas-max-per-node", flags_.most_per_node,
                     "Tasks that a node may have of it (0: any number)");
    list("--network", flags_.networks,
         "Network, or name=NETWORK,alias=NAME, or host for the nodes' own");
    list("-p,--publish", flags_.ports,
         "Port on all nodes: [ADDRESS:]PORT:TARGET[/tcp|udp|sctp], or published=PORT,target=PORT,"
         "protocol=tcp,mode=ingress|host,traffic=cluster|local,ip=ADDRESS");
    app_->add_option("--endpoint-mode", flags_.endpoint_mode,
                     "What its name is: vip, one address for all, or dnsrr, those of its tasks")
        ->check(CLI::IsMember({"vip", "dnsrr"}));
    flag("--client-affinity", flags_.client_affinity,
         "All connections of a client go to one task, as long as that runs");
    list("--constraint", flags_.constraints, "Nodes it may be on: node.labels.zone==b");
    list("--placement-pref", flags_.preferences, "What to spread over: spread=node.labels.zone");
    list("-l,--label", flags_.labels, "Label of the service: KEY=VALUE");
  }

  void add_resources() {
    app_->add_option("--reserve-cpu", flags_.reserve_cpu, "Processors that a node must have left");
    app_->add_option("--reserve-memory", flags_.reserve_memory,
                     "Memory that a node must have left: 512m, 2g");
    app_->add_option("--restart-condition", flags_.restart_condition,
                     "When a task that ended is replaced: any, on-failure or none (any)")
        ->check(CLI::IsMember({"any", "on-failure", "none"}));
    app_->add_option("--restart-delay", flags_.restart_delay, "Time until then (5s)");
    app_->add_option("--restart-max-attempts", flags_.restart_most_attempts,
                     "How often (0: without end)");
    app_->add_option("--restart-window", flags_.restart_window,
                     "A task that ran so long begins the count anew");
  }

  void add_updates(const std::string& name, UpdateFlags& flags,
                   const std::set<std::string>& actions) {
    const std::string begin = "--" + name + "-";
    app_->add_option(begin + "parallelism", flags.parallelism, "Tasks at once (1; 0: all)");
    app_->add_option(begin + "delay", flags.delay, "Time between them (0s)");
    app_->add_option(begin + "monitor", flags.monitor,
                     "A new task that ends within this time has failed (5s)");
    app_->add_option(begin + "failure-action", flags.on_failure,
                     "What then: pause, continue" +
                         std::string(actions.contains("rollback") ? " or rollback" : "") +
                         " (pause)")
        ->check(CLI::IsMember(actions));
    app_->add_option(begin + "max-failure-ratio", flags.most_failures,
                     "Share of tasks that may fail before (0)")
        ->check(CLI::Range(0.0, 1.0));
    app_->add_option(begin + "order", flags.order,
                     "stop-first, or start-first: the new one runs before the old one stops")
        ->check(CLI::IsMember({"start-first", "stop-first"}));
  }

  void add_files() {
    list("--secret", flags_.secrets,
         "Secret, in /run/secrets, or source=SECRET,target=PATH,uid=0,gid=0,mode=0444");
    list("--config", flags_.configs,
         "Config, in /, or source=CONFIG,target=PATH,uid=0,gid=0,mode=0444");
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
    auto [create, made] = leaf<ServiceCreateCommand>(service_, "create", "Make a service");
    begin_with_program(create, "IMAGE [COMMAND] [ARG...]");
    create->add_option("--name", made->name, "Its name, by which others find it");
    create
        ->add_option("--mode", made->mode,
                     "replicated, global (a task on each node), replicated-job, global-job")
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

    auto [update, changed] = leaf<ServiceUpdateCommand>(service_, "update", "Change a service");
    add_service(update, changed->service);
    FlagAdder(update, changed->flags, true).add_all();
    update->add_option("--image", changed->flags.image, "Image of its tasks");
    update->add_option_function<std::string>(
        "--args",
        [changed = changed](const std::string& text) {
          changed->flags.args = words_of("--args", text);
        },
        "Command of its tasks");
    update->add_flag("--force", changed->force, "New tasks, although nothing changes");
    update->add_flag("--rollback", changed->rollback, "Back to what it was before");
    add_registry_flags(update, changed->flags);
    add_following(update, changed->detach);
    update->callback([take = take_, update = update, changed = changed] {
      if (changed->rollback) check_alone(*update);
      take(*changed);
    });

    auto [back, rollback] =
        leaf<ServiceUpdateCommand>(service_, "rollback", "Bring back what a service was before");
    rollback->rollback = true;
    add_service(back, rollback->service);
    add_following(back, rollback->detach);

    auto [scale, scaled] =
        leaf<ServiceScaleCommand>(service_, "scale", "Change how many tasks services have");
    scale
        ->add_option_function<std::vector<std::string>>(
            "SERVICE=REPLICAS",
            [scaled = scaled](const std::vector<std::string>& texts) {
              for (const std::string& text : texts) scaled->services.push_back(scale_of(text));
            },
            "web=5")
        ->required();
    add_following(scale, scaled->detach);

    auto [remove, removed] = leaf<ServiceRemoveCommand>(service_, "rm", "Remove services");
    remove->add_option("SERVICE", removed->services, "Name or id")->required();
  }

  void add_views(CLI::App* node) {
    auto [list, listed] = leaf<ServiceListCommand>(service_, "ls", "List services");
    add_repeatable(list, "-f,--filter", listed->filters,
                   "Only services with KEY=VALUE: id, label, mode, name");
    add_list_output(list);

    auto [tasks, command] = leaf<TaskListCommand>(service_, "ps", "List the tasks of services");
    tasks->add_option("SERVICE", command->services, "Name or id")->required();
    add_task_filters(tasks, command->filters);
    add_list_output(tasks);

    auto [there, of_node] = leaf<TaskListCommand>(node, "ps", "List the tasks on nodes");
    of_node->nodes = {"self"};
    there->add_option("NODE", of_node->nodes, "Id or hostname (default: this node)");
    add_task_filters(there, of_node->filters);
    add_list_output(there);

    auto [inspect, inspected] =
        leaf<ServiceInspectCommand>(service_, "inspect", "Show services in detail");
    inspect->add_option("SERVICE", inspected->services, "Name or id")->required();
    inspect->add_option("-f,--format", output_.format,
                        "'json' or a template such as '{{.Spec.Name}}'");
    inspect->add_flag("--pretty", inspected->pretty, "For people");
  }

  void add_logs() {
    auto [logs, command] =
        leaf<ServiceLogsCommand>(service_, "logs", "Show what the tasks of a service wrote");
    logs->add_option("SERVICE|TASK", command->target, "Service by name or id, or id of a task")
        ->required();
    logs->add_flag("-f,--follow", command->follow, "Go on, with tasks that start later, too");
    logs->add_flag("-t,--timestamps", command->timestamps, "Show when");
    logs->add_flag("--details", command->details, "Show the tag of --log-opt tag");
    logs->add_option("-n,--tail", command->tail, "Only this many lines from the end of each task")
        ->capture_default_str();
    logs->add_option("--since", command->since, "Only later than this: a time, or 10m ago");
    logs->add_flag("--raw", command->raw, "Do not say which task wrote a line");
    logs->add_flag("--no-resolve", command->no_resolve, "Print ids in place of names");
    logs->add_flag("--no-task-ids", command->no_task_ids, "Leave the ids of tasks out");
    logs->add_flag("--no-trunc", output_.no_trunc, "Print whole ids");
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
      throw CLI::ValidationError("scale", "\"" + text + "\" is not SERVICE=REPLICAS, as web=5");
    }
    return {text.substr(0, equals), replicas};
  }

  static void check_alone(const CLI::App& update) {
    for (const CLI::Option* option : update.get_options({})) {
      const std::string name = option->get_name();
      const bool fits =
          name == "SERVICE" || name == "--rollback" || name == "--detach" || name == "--quiet";
      if (option->count() == 0 || fits) continue;
      throw CLI::ValidationError("--rollback", "brings back the spec before: leave " + name +
                                                   " out, or give it in a second update");
    }
  }

  static void add_service(CLI::App* app, std::string& service) {
    app->add_option("SERVICE", service, "Name or id")->required();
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
    app->add_flag("-d,--detach", detach, "Do not wait until it has become so")
        ->check(boolean_value());
    app->add_flag("-q,--quiet", output_.quiet, "Do not show how far it is");
  }

  static void add_task_filters(CLI::App* app, std::vector<std::string>& filters) {
    add_repeatable(app, "-f,--filter", filters,
                   "Only tasks with KEY=VALUE: desired-state, id, name, node");
  }

  void add_list_output(CLI::App* app) {
    app->add_option("--format", output_.format,
                    "'json', 'table TEMPLATE' or a template such as '{{.Name}}'");
    app->add_flag("--json", output_.json, "Print one JSON document");
    app->add_flag("-q,--quiet", output_.quiet, "Print ids only");
    app->add_flag("--no-trunc", output_.no_trunc, "Print whole ids");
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
