// Builds the flags of a command from its words, for tests.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "cli/commands/invocation.h"

namespace shoal::cli {

template <typename Group, typename Command>
auto flags_of_command(std::vector<std::string> command, const std::vector<std::string>& words) {
  command.insert(command.end(), words.begin(), words.end());
  command.emplace_back("busybox");
  const auto result = parse(command);
  if (const auto* message = std::get_if<Message>(&result)) {
    ADD_FAILURE() << message->text;
    return Command().flags;
  }
  return std::get<Command>(std::get<Group>(std::get<Invocation>(result).command)).flags;
}

inline RunFlags run_flags(const std::vector<std::string>& words) {
  return flags_of_command<ContainerCommand, RunCommand>({"run"}, words);
}
inline ServiceFlags create_flags(const std::vector<std::string>& words) {
  return flags_of_command<ServiceCommand, ServiceCreateCommand>({"service", "create"}, words);
}
inline ServiceFlags update_flags(const std::vector<std::string>& words) {
  return flags_of_command<ServiceCommand, ServiceUpdateCommand>({"service", "update"}, words);
}

}  // namespace shoal::cli
