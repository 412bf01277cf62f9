// What was typed of containers and images, as plain structs: one per command, with Docker's flags.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "cli/commands/endpoint_kinds.h"
#include "model/settings/flags.h"

namespace shoal::cli {

using settings::FlagScope;
using settings::ListFlag;

// `run` and `create`. Values are as typed: cli/client reads them.
struct RunFlags {
  std::string image;
  std::vector<std::string> command;
  settings::TypedFlags container;
  EndpointFlags endpoint;  // of the first network
  std::string pull = "missing";
};

struct RunCommand {
  RunFlags flags;
  bool detach = false;
};
struct CreateCommand {
  RunFlags flags;
};
struct StartCommand {
  std::vector<std::string> containers;
};
struct StopCommand {
  std::vector<std::string> containers;
  std::optional<uint32_t> timeout;
  std::string signal;
  bool restart = false;  // and start it again
};
struct KillCommand {
  std::vector<std::string> containers;
  std::string signal;
};
struct RemoveCommand {
  std::vector<std::string> containers;
  bool force = false;
  bool volumes = false;
};
struct WaitCommand {
  std::vector<std::string> containers;
};
struct ListCommand {
  bool all = false;
  bool latest = false;
  int last = 0;  // if positive, lists only that many of the newest containers, in any state
  std::vector<std::string> filters;
  std::string node{};  // empty: this host
  bool all_nodes = false;
};
struct ExecCommand {
  bool in_service = false;  // for `service exec`; `container` is then SERVICE[.SLOT]
  std::string container;
  std::vector<std::string> command;
  bool detach = false;
  bool interactive = false;
  bool tty = false;
  bool privileged = false;
  std::vector<std::string> env;
  std::string working_dir;
  std::string user;
  std::string node{};  // empty: this host
};
struct LogsCommand {
  std::string container;
  bool follow = false;
  bool timestamps = false;
  bool details = false;
  std::string tail = "all";
  std::string since;
  std::string until;
  std::string node{};  // empty: this host
};
struct ContainerAttachCommand {
  std::string container;
  bool no_stdin = false;
};
struct ContainerInspectCommand {
  std::vector<std::string> containers;
  std::string node{};  // empty: this host
};
struct ImageListCommand {
  std::string reference;  // a pattern for REPOSITORY[:TAG]; empty for all images
  std::vector<std::string> filters;
  bool digests = false;
};
struct LoadCommand {
  std::string input;  // empty: standard input
};
struct ImportCommand {
  std::string file;  // "-": standard input
  std::string image;
  std::vector<std::string> changes;
};
struct PullCommand {
  std::string image;
  bool insecure = false;
};
struct ImageRemoveCommand {
  std::vector<std::string> images;
  bool force = false;
};

using ContainerCommand =
    std::variant<RunCommand, CreateCommand, StartCommand, StopCommand, KillCommand, RemoveCommand,
                 WaitCommand, ListCommand, ExecCommand, LogsCommand, ContainerInspectCommand,
                 ImageListCommand, LoadCommand, ImportCommand, PullCommand, ImageRemoveCommand,
                 ContainerAttachCommand>;

struct VolumeCreateCommand {
  std::string name;  // empty: one is made up
  std::map<std::string, std::string> labels;
  std::map<std::string, std::string> options;
  std::string driver{};
};
struct VolumeListCommand {
  std::vector<std::string> filters;
  bool all_nodes = false;
};
struct VolumeInspectCommand {
  std::vector<std::string> volumes;
};
struct VolumeRemoveCommand {
  std::vector<std::string> volumes;
  bool force = false;
};
struct VolumePruneCommand {
  std::vector<std::string> filters;
  bool all = false;
  bool force = false;
};

using VolumeCommand = std::variant<VolumeCreateCommand, VolumeListCommand, VolumeInspectCommand,
                                   VolumeRemoveCommand, VolumePruneCommand>;

}  // namespace shoal::cli
