#include "cli/commands/volume_parse.h"

#include <memory>
#include <string>
#include <utility>

#include "cli/commands/option_kinds.h"

namespace shoal::cli {

void add_volume_commands(CLI::App& app, Output& output,
                         const std::function<void(VolumeCommand)>& take) {
  CLI::App* const volume = app.add_subcommand("volume", "Manage volumes");
  volume->require_subcommand(1);
  const auto leaf = [&]<typename T>(T, const char* name, const char* description) {
    auto command = std::make_shared<T>();
    CLI::App* const made = volume->add_subcommand(name, description);
    made->callback([take, command] { take(*command); });
    return std::pair(made, command);
  };
  auto [create, created] = leaf(VolumeCreateCommand(), "create", "Create a volume on this host");
  create->add_option("NAME", created->name, "Volume name (default: generated)");
  create->add_option("-d,--driver", created->driver, "Volume driver: local or a plugin");
  add_pairs(create, "--label", created->labels, "Set a label: KEY=VALUE; repeatable");
  add_pairs(create, "-o,--opt", created->options,
            "Driver option; local takes type=TYPE, device=DEVICE, o=OPTIONS; repeatable");

  auto [list, listed] = leaf(VolumeListCommand(), "ls", "List volumes");
  add_repeatable(list, "-f,--filter", listed->filters,
                 "Filter by KEY=VALUE (keys: dangling, driver, label, label!, name); repeatable");
  list->add_flag("--all-nodes", listed->all_nodes,
                 "List the copies of data on all nodes, with their state (on a manager)");
  list->add_option("--format", output.format,
                   "Output format: 'json', 'table TEMPLATE' or a Go template such as '{{.Name}}'");
  list->add_flag("-q,--quiet", output.quiet, "Only display volume names");

  auto [inspect, inspected] = leaf(VolumeInspectCommand(), "inspect",
                                   "Display detailed information on one or more volumes");
  inspect->add_option("VOLUME", inspected->volumes, "Volume name")->required();
  inspect->add_option("-f,--format", output.format,
                      "Output format: 'json' or a Go template such as '{{.Mountpoint}}'");

  auto [remove, removed] =
      leaf(VolumeRemoveCommand(), "rm", "Remove one or more volumes and their data");
  remove->add_option("VOLUME", removed->volumes, "Volume name")->required();
  remove->add_flag(
      "-f,--force", removed->force,
      "Ignore volumes that do not exist, and forget a volume whose plugin was uninstalled");

  auto [prune, pruned] = leaf(VolumePruneCommand(), "prune", "Remove unused anonymous volumes");
  prune->add_flag("-f,--force", pruned->force, "Do not prompt for confirmation");
  prune->add_flag("-a,--all", pruned->all, "Remove unused named volumes too");
  add_repeatable(prune, "--filter", pruned->filters,
                 "Filter by KEY=VALUE (keys: dangling, driver, label, label!, name); repeatable");
}

}  // namespace shoal::cli
