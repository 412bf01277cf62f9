// What was typed of secrets and configs, as plain structs: one per command, with Docker's flags.
// `config`: of configs; else of secrets.
#pragma once

#include <map>
#include <string>
#include <variant>
#include <vector>

namespace shoal::cli {

struct FileCreateCommand {
  bool config = false;
  std::string name;
  std::string path;  // "-": standard input
  std::map<std::string, std::string> labels;
  std::string template_driver;
};
struct FileUpdateCommand {
  bool config = false;
  std::string name;
  std::string path;  // "-": standard input
  bool detach = false;
};
struct FileListCommand {
  bool config = false;
  std::vector<std::string> filters;
};
struct FileInspectCommand {
  bool config = false;
  std::vector<std::string> names;
  bool pretty = false;
};
struct FileRemoveCommand {
  bool config = false;
  std::vector<std::string> names;
};

using FileCommand = std::variant<FileCreateCommand, FileUpdateCommand, FileListCommand,
                                 FileInspectCommand, FileRemoveCommand>;

}  // namespace shoal::cli
