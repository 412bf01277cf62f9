#include "cli/client/containers/container_control.h"

#include <unistd.h>

#include <cstdio>
#include <map>
#include <thread>

#include "api/view/stats_view.h"
#include "base/runtime/standard_streams.h"
#include "cli/render/render.h"
#include "model/settings/container_table.h"

namespace shoal::cli {
namespace {

const std::vector<Column> kStatsColumns = {
    {"CONTAINER ID", "{{.ID}}"},   {"NAME", "{{.Name}}"},
    {"CPU %", "{{.CPUPerc}}"},     {"MEM USAGE / LIMIT", "{{.MemUsage}}"},
    {"MEM %", "{{.MemPerc}}"},     {"NET I/O", "{{.NetIO}}"},
    {"BLOCK I/O", "{{.BlockIO}}"}, {"PIDS", "{{.PIDs}}"}};

// Samples the containers of a `stats` command, and remembers their last samples.
class StatsSampler {
 public:
  StatsSampler(Client& client, const StatsCommand& command, bool full)
      : client_(client), command_(command), full_(full), ids_(command.containers.size()) {}

  Result<Value::Array> next_rows() {
    previous_ = std::exchange(current_, {});
    Value::Array rows;
    containers::StatsRequest request;
    if (command_.containers.empty()) {
      request.set_all(command_.all);
      const auto response = SHOAL_TRY(client_.call(kContainerStats, request));
      for (const auto& sample : response.containers()) rows.push_back(row(sample, ""));
      return rows;
    }
    // A named container is followed by its ID, and leaves the table when it is removed.
    for (size_t i = 0; i < ids_.size(); ++i) {
      request.clear_containers();
      request.add_containers(ids_[i].empty() ? command_.containers[i] : ids_[i]);
      const auto response = client_.call(kContainerStats, request);
      if (!response && response.error().code == ErrorClass::kNotFound && !ids_[i].empty()) continue;
      if (!response) return response.error();
      for (const auto& sample : response->containers()) {
        ids_[i] = sample.id();
        rows.push_back(row(sample, command_.containers[i]));
      }
    }
    return rows;
  }

 private:
  Value row(const containers::ContainerStats& sample, const std::string& reference) {
    current_[sample.id()] = sample;
    return stats_row(sample, previous_[sample.id()], reference, full_);
  }

  Client& client_;
  const StatsCommand& command_;
  const bool full_;
  std::vector<std::string> ids_;
  std::map<std::string, containers::ContainerStats> previous_;
  std::map<std::string, containers::ContainerStats> current_;
};

struct ControlExecutor {
  Client& client;
  const Output& output;
  std::string& out;

  Status operator()(const RenameCommand& command) const {
    containers::RenameRequest request;
    request.set_container(command.container);
    request.set_name(command.name);
    SHOAL_TRY(client.call(kRenameContainer, request));
    return ok_status();
  }

  Status operator()(const PauseCommand& command) const {
    return command.unpause ? call_for_each(kUnpauseContainer, command.containers)
                           : call_for_each(kPauseContainer, command.containers);
  }

  Status operator()(const ContainerUpdateCommand& command) const {
    if (command.flags.values.empty()) {
      return invalid_argument("nothing to change: specify a flag, such as --memory or --restart");
    }
    containers::ContainerSpec changes;
    settings::Warnings none;
    SHOAL_TRY(settings::container_table().apply_flags(command.flags, changes, none));
    containers::UpdateRequest request;
    *request.mutable_resources() = changes.resources();
    if (changes.has_restart()) *request.mutable_restart() = changes.restart();
    return call_for_each(kUpdateContainer, command.containers, request);
  }

  Status operator()(const TopCommand& command) const {
    containers::TopRequest request;
    request.set_container(command.container);
    for (const std::string& option : command.ps_options) {
      request.mutable_ps_args()->append(option).append(" ");
    }
    const auto table = SHOAL_TRY(client.call(kTopContainer, request));
    std::vector<Column> columns;
    for (const std::string& title : table.titles()) {
      columns.push_back({title, "{{.C" + std::to_string(columns.size()) + "}}"});
    }
    Value::Array rows;
    for (const auto& process : table.processes()) {
      Value& row = rows.emplace_back();
      for (int i = 0; i < process.fields_size(); ++i) {
        row.set("C" + std::to_string(i), process.fields(i));
      }
    }
    out += SHOAL_TRY(render_table(columns, rows));
    return ok_status();
  }

  Status operator()(const StatsCommand& command) const {
    StatsSampler sampler(client, command, output.no_trunc);
    // The first samples are only the base of the CPU percentages.
    Value::Array rows = SHOAL_TRY(sampler.next_rows());
    SHOAL_TRY(render_list(output.format, kStatsColumns, rows));
    const bool terminal = isatty(STDOUT_FILENO) != 0;
    while (true) {
      std::this_thread::sleep_for(std::chrono::seconds(1));
      rows = SHOAL_TRY(sampler.next_rows());
      const std::string text = SHOAL_TRY(render_list(output.format, kStatsColumns, rows));
      if (command.no_stream) {
        out += text;
        return ok_status();
      }
      if (rows.empty() && !command.containers.empty()) return ok_status();
      if (terminal) std::fputs("\x1b[H\x1b[2J", stdout);
      std::fwrite(text.data(), 1, text.size(), stdout);
      SHOAL_TRY(flush_standard_output());
    }
  }

  template <typename Request, typename Response>
  Status call_for_each(const Method<Request, Response>& method,
                       const std::vector<std::string>& names, Request request = {}) const {
    ErrorList errors;
    for (const std::string& name : names) {
      request.set_container(name);
      if (const auto done = client.call(method, request)) {
        out.append(name).append("\n");
      } else {
        errors.add(done.error());
      }
    }
    return errors.empty() ? ok_status() : Status(errors.join());
  }
};

}  // namespace

Status execute_container_control(Client& client, const Output& output,
                                 const ContainerControlCommand& command, std::string& out) {
  return std::visit(ControlExecutor{client, output, out}, command);
}

}  // namespace shoal::cli
