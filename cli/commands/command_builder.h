// CommandBuilder adds commands whose callbacks fill one Invocation.
#pragma once

#include <CLI/CLI.hpp>
#include <memory>

#include "cli/commands/invocation.h"

namespace shoal::cli {

class CommandBuilder {
 public:
  CommandBuilder(CLI::App& app, Invocation& invocation) : app_(app), invocation_(invocation) {}

 protected:
  // A leaf command whose options are written into a T, which becomes the invocation's command.
  template <typename T>
  std::pair<CLI::App*, std::shared_ptr<T>> leaf(CLI::App* parent, const std::string& name,
                                                const std::string& description) {
    auto command = std::make_shared<T>();
    CLI::App* app = parent->add_subcommand(name, description);
    app->callback([&invocation = invocation_, command] { invocation.command = *command; });
    return {app, command};
  }

  void add_list_output(CLI::App* app) {
    app->add_option("--format", invocation_.output.format,
                    "Output format: 'json', 'table TEMPLATE' or a Go template such as '{{.Name}}'");
    app->add_flag("--json", invocation_.output.json, "Print the list as one JSON array");
    app->add_flag("-q,--quiet", invocation_.output.quiet, "Only display IDs");
    app->add_flag("--no-trunc", invocation_.output.no_trunc, "Do not truncate IDs");
  }
  void add_inspect_output(CLI::App* app) {
    app->add_option("-f,--format", invocation_.output.format,
                    "Output format: 'json' or a Go template such as '{{.Name}}'");
    app->add_flag("--json", invocation_.output.json, "Print JSON (the default)");
  }

  CLI::App& app_;
  Invocation& invocation_;
};

}  // namespace shoal::cli
