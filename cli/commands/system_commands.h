// The commands that describe this host, an image or a container's ports, and `events` and `cp`, as
// plain structs.
#pragma once

#include <string>
#include <variant>
#include <vector>

namespace shoal::cli {

struct InfoCommand {};
struct VersionCommand {
  std::string client_version;
  std::string client_commit;
};
struct PortCommand {
  std::string container;
  std::string port;  // PORT[/PROTOCOL]; empty for all ports
};
struct ImageInspectCommand {
  std::vector<std::string> images;
};
struct EventsCommand {
  std::string since;
  std::string until;
  std::vector<std::string> filters;
};
struct CopyCommand {
  std::string source;
  std::string destination;
  bool archive = false;
  bool follow_link = false;
};

using SystemCommand = std::variant<InfoCommand, VersionCommand, PortCommand, ImageInspectCommand,
                                   EventsCommand, CopyCommand>;

}  // namespace shoal::cli
