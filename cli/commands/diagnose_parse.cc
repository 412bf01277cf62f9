#include "cli/commands/diagnose_parse.h"

#include <memory>

#include "cli/commands/option_kinds.h"

namespace shoal::cli {
namespace {

template <typename T>
std::pair<CLI::App*, std::shared_ptr<T>> add_diagnose_leaf(CLI::App& root, Invocation& invocation,
                                                           const char* name, const char* help) {
  auto command = std::make_shared<T>();
  CLI::App* const app = root.add_subcommand(name, help);
  app->callback([&invocation, command] { invocation.command = DiagnoseCommand(*command); });
  return {app, command};
}

}  // namespace

void add_diagnose_commands(CLI::App& root, Invocation& invocation) {
  constexpr char kJsonHelp[] = "Print one JSON document";

  auto [doctor, checks] = add_diagnose_leaf<DoctorCommand>(
      root, invocation, "doctor", "Check this host, and on a manager the whole cluster");
  doctor->add_option("MANAGER", checks->managers, "HOST[:PORT] of a manager to test before a join");
  doctor->add_flag("--json", invocation.output.json, kJsonHelp);

  auto [why, path] = add_diagnose_leaf<WhyCommand>(root, invocation, "why",
                                                   "Explain why a connection works or fails");
  why->add_option("SOURCE", path->source, "Container, endpoint, service, task, or 'outside'")
      ->required();
  why->add_option("DESTINATION", path->destination, "NAME or ADDRESS, with optional :PORT[/udp]")
      ->required();
  why->add_flag("--json", invocation.output.json, kJsonHelp);

  auto [flows, query] = add_diagnose_leaf<FlowsCommand>(
      root, invocation, "flows", "Show the connections that network policies recorded");
  flows->add_option("SERVICE", query->name, "Service, stack or container at either end");
  CLI::Option* const denied =
      flows->add_flag("--denied", query->denied, "Only what was denied, or would be without audit");
  CLI::Option* const follow =
      flows->add_flag("-f,--follow", query->follow, "Keep printing new connections");
  flows->add_flag("--suggest", query->suggest, "Print the labels that allow the recorded flows")
      ->excludes(denied, follow);
  flows->add_flag("--json", invocation.output.json, "Print JSON; with --follow, one flow a line");

  auto [ui, page] =
      add_diagnose_leaf<UiCommand>(root, invocation, "ui", "Serve a live map of the cluster");
  ui->add_option("--listen", page->listen, "Address and port (default: a free port on 127.0.0.1)");
  add_repeatable(ui, "--allow-host", page->allowed_hosts,
                 "Further name by which browsers reach the page; repeatable");

  auto [bugreport, report] = add_diagnose_leaf<BugreportCommand>(
      root, invocation, "bugreport", "Write an archive of status, logs and kernel state");
  bugreport->add_option("-o,--output", report->output, "File to write, or - for standard output");
}

}  // namespace shoal::cli
