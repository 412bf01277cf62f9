#include "cli/commands/flag_conflicts.h"

#include <CLI/CLI.hpp>

namespace shoal::cli {
namespace {

bool was_given(const CLI::App& command, const std::string& flag) {
  const CLI::Option* const option = command.get_option_no_throw(flag);
  return option != nullptr && option->count() > 0;
}

// `attach` is two commands in one, and the container's form has only --no-stdin and --node.
Status check_attach_flags(const CLI::App& attach, bool to_container) {
  for (const CLI::Option* option : attach.get_options({})) {
    if (option->count() == 0 || option->get_positional()) continue;
    const std::string flag = option->get_name();
    if (to_container == (flag == "--no-stdin" || flag == "--node")) continue;
    return invalid_argument(
        to_container ? flag +
                           " has no effect when attaching to a container: remove it, or attach "
                           "a network namespace with --name and --netns or --pid"
                     : flag + " has no effect when attaching a network namespace: remove it");
  }
  return ok_status();
}

}  // namespace

std::optional<std::string> cross_check(const Invocation& invocation) {
  if (const auto* attach = std::get_if<AttachCommand>(&invocation.command)) {
    if (attach->netns.empty() == (attach->pid == 0)) {
      return "attach requires exactly one of --netns PATH and --pid PID";
    }
    if (attach->publish_all != !attach->exposed.empty()) {
      return attach->publish_all
                 ? "-P requires --expose PORT, because a network namespace has no exposed ports"
                 : "--expose has no effect without -P: add -P, or publish the port with -p";
    }
    for (const std::string& port : attach->exposed) {
      if (port.find(':') != port.npos) {
        return "invalid value \"" + port +
               "\" for --expose: expected PORT[-PORT][/tcp|udp|sctp]; use -p to choose a host "
               "port";
      }
    }
    if (attach->name.empty()) {
      return "--name must not be empty: the endpoint of a network namespace needs a name";
    }
  }
  if (const auto* update = std::get_if<UpdateCommand>(&invocation.command)) {
    if (!update->autolock && update->heartbeat_ms == 0 && !update->cert_grace_seconds &&
        !update->eviction_hold_seconds && !update->encrypt_by_default) {
      return "nothing to change: specify --autolock=true, --autolock=false, --cert-grace, "
             "--dispatcher-heartbeat, --encrypt-by-default or --eviction-hold";
    }
  }
  if (invocation.output.json && !invocation.output.format.empty()) {
    return "conflicting options: --json and --format cannot be used together";
  }
  return std::nullopt;
}

Status check_flag_conflicts(const CLI::App& root, Invocation& invocation) {
  const CLI::App* command = &root;
  while (!command->get_subcommands().empty()) command = command->get_subcommands().front();
  if (command->get_name() == "attach") {
    const bool to_container = std::holds_alternative<ContainerCommand>(invocation.command);
    SHOAL_TRY(check_attach_flags(*command, to_container));
  }
  const Output& output = invocation.output;
  if (!output.json && output.format.empty()) return ok_status();
  // Released scripts may combine these flags, so the conflict is a warning.
  const std::string format = output.json ? "--json" : "--format";
  if (was_given(*command, "--pretty") && (*command)["--pretty"]->as<bool>()) {
    invocation.warnings.push_back("Ignoring " + format + ", because --pretty is set.");
  } else if (output.quiet) {
    invocation.warnings.push_back("Ignoring custom format, because both " + format +
                                  " and --quiet are set.");
  }
  return ok_status();
}

}  // namespace shoal::cli
