// The parsed forms of `shoal rename`, `pause`, `unpause`, `top`, `stats` and `container update`.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "model/settings/flags.h"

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
struct ContainerUpdateCommand {
  std::vector<std::string> containers;
  settings::TypedFlags flags{settings::FlagScope::kUpdate};
};

using ContainerControlCommand =
    std::variant<RenameCommand, PauseCommand, TopCommand, StatsCommand, ContainerUpdateCommand>;

}  // namespace shoal::cli
