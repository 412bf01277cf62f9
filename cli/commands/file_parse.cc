#include "cli/commands/file_parse.h"

#include <memory>

#include "cli/commands/option_kinds.h"

namespace shoal::cli {
namespace {

template <typename T>
std::pair<CLI::App*, std::shared_ptr<T>> leaf(CLI::App* parent, bool config,
                                              const std::function<void(FileCommand)>& take,
                                              const std::string& name,
                                              const std::string& description) {
  auto command = std::make_shared<T>();
  command->config = config;
  CLI::App* app = parent->add_subcommand(name, description);
  app->callback([take, command] { take(*command); });
  return {app, command};
}

void add_kind(CLI::App& app, bool config, Output& output,
              const std::function<void(FileCommand)>& take) {
  const std::string noun = config ? "config" : "secret";
  const std::string name = config ? "CONFIG" : "SECRET";
  CLI::App* const all = app.add_subcommand(
      noun, config ? "Manage configs (files mounted into service tasks)"
                   : "Manage secrets (confidential files mounted into service tasks)");
  all->require_subcommand(1);

  auto [create, made] = leaf<FileCreateCommand>(all, config, take, "create", "Create a " + noun);
  create->add_option(name, made->name, "Name of the " + noun)->required();
  create->add_option("FILE", made->path, "File to read the content from, or - for standard input")
      ->required();
  add_pairs(create, "-l,--label", made->labels, "Set a label: KEY=VALUE; repeatable");
  create->add_option("--template-driver", made->template_driver, "Template driver: golang");

  auto [update, updated] = leaf<FileUpdateCommand>(
      all, config, take, "update", "Change the content of a " + noun + " and update its services");
  update->add_option(name, updated->name, "Name or ID of the " + noun)->required();
  update
      ->add_option("FILE", updated->path, "File to read the content from, or - for standard input")
      ->required();
  update
      ->add_flag("-d,--detach", updated->detach,
                 "Exit immediately instead of waiting for the services to converge")
      ->check(boolean_value());
  update->add_flag("-q,--quiet", output.quiet, "Hide progress output");

  auto [list, listed] = leaf<FileListCommand>(all, config, take, "ls", "List " + noun + "s");
  add_repeatable(list, "-f,--filter", listed->filters,
                 "Filter by KEY=VALUE (keys: id, label, name, names); repeatable");
  list->add_option("--format", output.format,
                   "Output format: 'json', 'table TEMPLATE' or a Go template such as '{{.Name}}'");
  list->add_flag("--json", output.json, "Print the list as one JSON array");
  list->add_flag("-q,--quiet", output.quiet, "Only display IDs");

  auto [inspect, inspected] =
      leaf<FileInspectCommand>(all, config, take, "inspect",
                               config ? "Display one or more configs, including their content"
                                      : "Display one or more secrets, without their content");
  inspect->add_option(name, inspected->names, "Name or ID of the " + noun)->required();
  inspect->add_option("-f,--format", output.format,
                      "Output format: 'json' or a Go template such as '{{.Spec.Name}}'");
  inspect->add_flag("--pretty", inspected->pretty, "Print a summary instead of JSON");

  auto [remove, removed] =
      leaf<FileRemoveCommand>(all, config, take, "rm", "Remove one or more unused " + noun + "s");
  remove->add_option(name, removed->names, "Name or ID of the " + noun)->required();
}

}  // namespace

void add_file_commands(CLI::App& app, Output& output,
                       const std::function<void(FileCommand)>& take) {
  for (const bool config : {false, true}) add_kind(app, config, output, take);
}

}  // namespace shoal::cli
