#include "cli/commands/service_parse.h"

#include <memory>
#include <utility>

#include "base/types/number.h"
#include "cli/commands/maintenance_parse.h"
#include "cli/commands/option_kinds.h"
#include "cli/commands/setting_flags.h"
#include "model/settings/container_table.h"
#include "model/settings/service_table.h"

namespace shoal::cli {
namespace {

void add_service_settings(CLI::App* app, settings::FlagScope scope, ServiceFlags& flags) {
  flags.typed.scope = scope;
  add_setting_flags(app, settings::service_rows(), flags.typed);
  add_setting_flags(app, settings::container_rows(), flags.typed);
}

class Builder {
 public:
  Builder(CLI::App* service, Output& output, std::function<void(ServiceCommand)> take)
      : service_(service), output_(output), take_(std::move(take)) {}

  void add_changes() {
    auto [create, made] = leaf<ServiceCreateCommand>(service_, "create", "Create a new service");
    begin_with_program(create, "IMAGE [COMMAND] [ARG...]");
    add_service_settings(create, settings::FlagScope::kServiceCreate, made->flags);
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
    add_service_settings(update, settings::FlagScope::kServiceUpdate, changed->flags);
    update->add_option("--image", changed->flags.image, "Service image");
    update->add_option_function<std::string>(
        "--args",
        [changed = changed](const std::string& text) {
          auto words = split_shell_words(text);
          if (!words) throw CLI::ValidationError("--args", words.error().message);
          changed->flags.args = std::move(*words);
        },
        "Command and arguments of the tasks, as one shell-quoted string");
    update->add_flag("--force", changed->force, "Replace the tasks even if nothing has changed");
    update->add_flag("--rollback", changed->rollback, "Roll back to the previous configuration");
    update->add_flag("--old-secrets", changed->old_secrets, "Also roll back the secrets")
        ->needs("--rollback");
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
    back->add_flag("--earlier", rollback->earlier,
                   "Return to the release before the one that the last update replaced");
    back->add_flag("--old-secrets", rollback->old_secrets, "Also roll back the secrets");
    add_following(back, rollback->detach);

    add_use_copy();

    auto [scale, scaled] =
        leaf<ServiceScaleCommand>(service_, "scale", "Scale one or more replicated services");
    scale
        ->add_option_function<std::vector<std::string>>(
            "SERVICE",
            [scaled = scaled](const std::vector<std::string>& texts) {
              for (const std::string& text : texts) scaled->services.push_back(scale_of(text));
            },
            "Service and its number of replicas, such as web=5")
        ->option_text("SERVICE=REPLICAS")  // CLI11 2.4 allows no "=" in a name.
        ->required();
    add_following(scale, scaled->detach);

    auto [remove, removed] =
        leaf<ServiceRemoveCommand>(service_, "rm", "Remove one or more services");
    remove->add_option("SERVICE", removed->services, "Service name or ID")->required();
    remove
        ->add_flag("-d,--detach", removed->detach,
                   "Exit immediately instead of waiting for the tasks to stop")
        ->check(boolean_value());
  }

  void add_use_copy() {
    auto [use, chosen] = leaf<ServiceUseCopyCommand>(
        service_, "use-copy", "Start a service from the copy of its data on a node");
    use->footer("The copy may be outdated. The tasks are replaced, and no files are deleted.");
    add_service(use, chosen->service);
    use->add_option("NODE", chosen->node, "Node ID or hostname")->required();
    use->add_option("COPY", chosen->copies,
                    "Volume or path that was set aside, to use in place of the present files");
    use->add_option("--slot", chosen->slot, "Number of the replica (default: the lowest)");
    add_following(use, chosen->detach);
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
                   "Show the tag, labels and variables that --log-opt selects");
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
    const auto replicas = parse_number<uint32_t>(text.substr(equals + 1));
    if (equals == 0 || equals == text.npos || !replicas) {
      throw CLI::ValidationError("scale",
                                 "\"" + text + "\" is not SERVICE=REPLICAS, such as web=5");
    }
    return {text.substr(0, equals), *replicas};
  }

  static void check_alone(const CLI::App& update) {
    for (const CLI::Option* option : update.get_options({})) {
      const std::string name = option->get_name();
      const bool fits = name == "SERVICE" || name == "--rollback" || name == "--old-secrets" ||
                        name == "--detach" || name == "--quiet";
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
                  "Do not pin the image to its digest or ID")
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
                   "Filter by KEY=VALUE (keys: desired-state, id, label, name, node, service); "
                   "repeatable");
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
  CLI::App* const service = app.add_subcommand("service", "Manage services and jobs");
  service->require_subcommand(1);
  Builder builder(service, output, take);
  builder.add_changes();
  builder.add_views(&node);
  builder.add_logs();
  add_maintenance_commands(*service, node, output, take);
}

}  // namespace shoal::cli
