// The commands that examine a cluster, as plain structs.
#pragma once

#include <string>
#include <variant>
#include <vector>

namespace shoal::cli {

struct DoctorCommand {
  std::vector<std::string> managers;
};
struct WhyCommand {
  std::string source;
  std::string destination;
};
struct FlowsCommand {
  std::string name;
  bool denied = false;
  bool follow = false;
  bool suggest = false;
};
struct UiCommand {
  std::string listen = "127.0.0.1:0";
  std::vector<std::string> allowed_hosts;
};
struct BugreportCommand {
  std::string output;
};

using DiagnoseCommand =
    std::variant<DoctorCommand, WhyCommand, FlowsCommand, UiCommand, BugreportCommand>;

}  // namespace shoal::cli
