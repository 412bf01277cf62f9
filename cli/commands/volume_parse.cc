#include "cli/commands/volume_parse.h"

#include <memory>
#include <string>
#include <utility>

#include "cli/commands/option_kinds.h"

namespace shoal::cli {

void add_volume_commands(CLI::App& app, Output& output,
                         const std::function<void(VolumeCommand)>& take) {
  CLI::App* const volume =
      app.add_subcommand("volume", "Manage volumes: directories that outlive containers");
  volume->require_subcommand(1);
  const auto leaf = [&]<typename T>(T, const char* name, const char* description) {
    auto command = std::make_shared<T>();
    CLI::App* const made = volume->add_subcommand(name, description);
    made->callback([take, command] { take(*command); });
    return std::pair(made, command);
  };
  auto [create, created] = leaf(VolumeCreateCommand(), "create", "Make a volume on this host");
  create->add_option("NAME", created->name, "Its name (default: one is made up)");
  create->add_option("-d,--driver", "Volume driver; the only one is local")
      ->check(CLI::IsMember({"local"}));
  add_pairs(create, "--label", created->labels, "Label: KEY=VALUE; repeatable");
  add_pairs(create, "-o,--opt", created->options,
            "File system to mount: type=TYPE, device=DEVICE or o=OPTIONS; repeatable");

  auto [list, listed] = leaf(VolumeListCommand(), "ls", "List volumes");
  add_repeatable(list, "-f,--filter", listed->filters,
                 "Only volumes with KEY=VALUE: dangling, driver, label, label!, name");
  list->add_option("--format", output.format,
                   "'json', 'table TEMPLATE' or a template such as '{{.Name}}'");
  list->add_flag("-q,--quiet", output.quiet, "Print names only");

  auto [inspect, inspected] = leaf(VolumeInspectCommand(), "inspect", "Show volumes in detail");
  inspect->add_option("VOLUME", inspected->volumes, "Name")->required();
  inspect->add_option("-f,--format", output.format,
                      "'json' or a template such as '{{.Mountpoint}}'");

  auto [remove, removed] =
      leaf(VolumeRemoveCommand(), "rm", "Remove volumes, and what is in them, for good");
  remove->add_option("VOLUME", removed->volumes, "Name")->required();
  remove->add_flag("-f,--force", removed->force, "One that is not there is no error");

  auto [prune, pruned] =
      leaf(VolumePruneCommand(), "prune", "Remove all volumes that no container uses");
  prune->add_flag("-f,--force", pruned->force, "Do not ask");
  prune->add_flag("-a,--all")->description("Remove named volumes too (the default)");
  add_repeatable(prune, "--filter", pruned->filters, "Only volumes with label=KEY=VALUE");
}

}  // namespace shoal::cli
