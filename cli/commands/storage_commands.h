// The commands that tag and export images, and that show and free disk space, as plain structs.
#pragma once

#include <string>
#include <variant>
#include <vector>

namespace shoal::cli {

struct TagCommand {
  std::string image;
  std::string name;
};
struct SaveCommand {
  std::vector<std::string> images;
  std::string output;  // empty for standard output
};
struct PushCommand {
  std::string name;
  bool all_tags = false;
  bool insecure = false;
};
struct CommitCommand {
  std::string container;
  std::string name;
  std::string author;
  std::string message;
  std::vector<std::string> changes;
  bool pause = true;
};

struct PruneFlags {
  bool force = false;
  bool all_images = false;
  std::vector<std::string> filters;
};
struct ContainerPruneCommand : PruneFlags {};
struct ImagePruneCommand : PruneFlags {
  bool cluster = false;
};
struct SystemPruneCommand : PruneFlags {
  bool volumes = false;
};
struct DiskUsageCommand {
  bool verbose = false;
};

using StorageCommand =
    std::variant<TagCommand, SaveCommand, PushCommand, CommitCommand, ContainerPruneCommand,
                 ImagePruneCommand, SystemPruneCommand, DiskUsageCommand>;

}  // namespace shoal::cli
