// shoal-state: checks or dumps a state directory without a daemon. See node/state_tool/inspect.h
// and node/identity/gossip_keys.h, and node/state_tool/manager_repair.h for the commands that
// write.
#include "node/state_tool/state_main.h"

#include <CLI/CLI.hpp>
#include <cstdio>

#include "base/codec/unicode.h"
#include "base/runtime/prompt.h"
#include "base/runtime/standard_streams.h"
#include "base/version/version.h"
#include "node/identity/gossip_keys.h"
#include "node/paths.h"
#include "node/state_tool/inspect.h"
#include "node/state_tool/manager_repair.h"

namespace {

// As the command line's (docs/reference/errors.md).
int exit_code(shoal::ErrorClass error_class) {
  switch (error_class) {
    case shoal::ErrorClass::kInvalidArgument:
      return 2;
    case shoal::ErrorClass::kNotFound:
      return 3;
    case shoal::ErrorClass::kConflict:
      return 5;
    case shoal::ErrorClass::kPermissionDenied:
      return 7;
    case shoal::ErrorClass::kDataLoss:
      return 11;
    default:
      return 1;
  }
}

int flush_result() {
  const shoal::Status flushed = shoal::flush_standard_output();
  if (flushed) return 0;
  std::fprintf(stderr, "shoal-state: %s\n", flushed.error().message.c_str());
  return 1;
}

int print_result(const shoal::Result<std::string>& result) {
  if (!result) {
    std::fprintf(stderr, "shoal-state: %s\n", shoal::escape_line(result.error().message).c_str());
    return exit_code(result.error().code);
  }
  std::fputs(result->c_str(), stdout);
  return flush_result();
}

}  // namespace

int shoal::node::state_main(int argc, char** argv) {
  CLI::App app("shoal-state: inspect or repair the state directory of a stopped shoald",
               "shoal-state");
  app.require_subcommand(1);
  app.set_version_flag("--version", "shoal-state " + shoal::version_and_commit());
  std::string directory = shoal::node::Paths{}.state_dir;
  std::string key_file;
  CLI::App* check = app.add_subcommand("check", "Verify checksums, order and consistency");
  CLI::App* dump =
      app.add_subcommand("dump", "Verify the state, and list each raft log entry and object");
  for (CLI::App* command : {check, dump}) {
    command->add_option("DIR", directory, "State directory")->capture_default_str();
    command->add_option("--unlock-key-file", key_file,
                        "File with the unlock key of a locked manager (default: prompt for the "
                        "key, or read it from standard input)");
  }
  CLI::App* keys = app.add_subcommand(
      "gossip-keys", "Print the gossip keys of the cluster, for tools/wireshark; keep them secret");
  keys->add_option("DIR", directory, "State directory")->capture_default_str();
  CLI::App* reset = app.add_subcommand(
      "reset-manager", "Set a manager's damaged state aside, so that shoald starts without it");
  reset->add_option("DIR", directory, "State directory")->capture_default_str();
  std::string backup_file;
  CLI::App* backup = app.add_subcommand(
      "backup", "Write a backup file for `shoal restore` from superseded manager state");
  backup->add_option("DIR", directory, "A directory in /var/lib/shoal/superseded")->required();
  backup->add_option("FILE", backup_file, "New backup file, or - for standard output")->required();
  backup->add_option("--unlock-key-file", key_file,
                     "File with the unlock key of locked state (default: prompt for the key, or "
                     "read it from standard input)");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) return app.exit(error);  // --help, --version
    std::fprintf(stderr, "shoal-state: %s\nRun 'shoal-state --help' for usage.\n", error.what());
    return 2;
  }
  const auto ask_key = [&key_file] {
    return shoal::read_secret("Please enter unlock key: ", key_file);
  };
  if (keys->parsed()) return print_result(shoal::node::list_gossip_keys(directory));
  if (reset->parsed()) return print_result(shoal::node::reset_manager(directory));
  if (backup->parsed()) {
    return print_result(shoal::node::back_up_superseded(directory, backup_file, ask_key));
  }
  const auto inspected = shoal::node::inspect_state(directory, dump->parsed(), ask_key);
  if (!inspected) {
    std::fprintf(stderr, "shoal-state: %s\n",
                 shoal::escape_line(inspected.error().message).c_str());
    return exit_code(inspected.error().code);
  }
  std::fputs(shoal::escape_text(inspected->text).c_str(), stdout);
  for (const std::string& problem : inspected->problems) {
    std::printf("PROBLEM: %s\n", shoal::escape_line(problem).c_str());
  }
  std::printf("%s\n", inspected->problems.empty() ? "sound" : "damaged");
  return inspected->problems.empty() ? flush_result() : exit_code(shoal::ErrorClass::kDataLoss);
}
