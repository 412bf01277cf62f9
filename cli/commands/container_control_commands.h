// The parsed forms of `shoal rename`, `pause`, `unpause`, `top` and `stats`.
#pragma once

#include <string>
#include <variant>
#include <vector>

namespace shoal::cli {

struct RenameCommand {
  std::string container;
  std::string name;
};
struct PauseCommand {
  std::vector<std::string> containers;
  bool unpause = false;
};
struct TopCommand {
  std::string container;
  std::vector<std::string> ps_options;
};
struct StatsCommand {
  std::vector<std::string> containers;  // empty: all running containers
  bool all = false;
  bool no_stream = false;
};

using ContainerControlCommand = std::variant<RenameCommand, PauseCommand, TopCommand, StatsCommand>;

}  // namespace shoal::cli
