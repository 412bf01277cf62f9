#include "cli/client/containers/remove_command.h"

#include <iostream>

#include "base/codec/unicode.h"
#include "base/types/error_reason.h"
#include "cli/client/containers/node_hint.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

Status execute_remove_command(Client& client, const RemoveCommand& command, std::string& out) {
  ErrorList errors;
  for (const std::string& name : command.containers) {
    containers::RemoveRequest request;
    request.set_container(name);
    request.set_force(command.force);
    request.set_volumes(command.volumes);
    const auto removed = client.call(kRemoveContainer, request);
    if (removed) {
      out += name + "\n";
      continue;
    }
    // With --node, it may be the node that was not found.
    const Error& error = removed.error();
    const bool is_missing = client.node().empty() ? error.code == ErrorClass::kNotFound
                                                  : error.reason == ErrorReason::kNoSuchContainer;
    // As in Docker, --force accepts a container that does not exist.
    if (command.force && is_missing && !is_on_other_node(client, name)) {
      std::cerr << "shoal: " << escape_line(error.message) << "\n";
    } else {
      errors.add(error);
    }
  }
  return errors.empty() ? ok_status() : Status(errors.join());
}

}  // namespace shoal::cli
