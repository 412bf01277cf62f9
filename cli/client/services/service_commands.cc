#include "cli/client/services/service_commands.h"

#include <algorithm>
#include <cstdio>
#include <functional>

#include "api/view/service_documents.h"
#include "api/view/service_view.h"
#include "base/codec/unicode.h"
#include "base/runtime/until.h"
#include "cli/client/containers/container_spec.h"
#include "cli/client/filters.h"
#include "cli/client/maintenance/maintenance.h"
#include "cli/client/registries/registry_commands.h"
#include "cli/client/services/service_follow.h"
#include "cli/client/services/service_log.h"
#include "cli/client/services/service_spec.h"
#include "cli/client/services/task_exits.h"
#include "cli/client/terminal/terminal.h"
#include "cli/render/render.h"
#include "model/settings/service_labels.h"
#include "model/settings/service_table.h"

namespace shoal::cli {
namespace {

constexpr int kMostTries = 5;  // to change what others change too

const std::vector<Column> kServiceColumns = {{"ID", "{{.ID}}"},       {"NAME", "{{.Name}}"},
                                             {"MODE", "{{.Mode}}"},   {"REPLICAS", "{{.Replicas}}"},
                                             {"IMAGE", "{{.Image}}"}, {"PORTS", "{{.Ports}}"}};
const std::vector<Column> kTaskColumns = {{"ID", "{{.ID}}"},
                                          {"NAME", "{{.Name}}"},
                                          {"IMAGE", "{{.Image}}"},
                                          {"NODE", "{{.Node}}"},
                                          {"DESIRED STATE", "{{.DesiredState}}"},
                                          {"CURRENT STATE", "{{.CurrentState}}"},
                                          {"ERROR", "{{.Error}}"},
                                          {"PORTS", "{{.Ports}}"}};

bool sets_data_nodes(const ServiceFlags& flags) {
  const auto labels = flags.typed.values.find("--label");
  return labels != flags.typed.values.end() &&
         std::ranges::any_of(labels->second.add, [](const std::string& label) {
           return label.substr(0, label.find('=')) == manager::kDataNodesLabel;
         });
}

class Executor {
 public:
  Executor(Client& client, const Output& output, std::string& out)
      : client_(client), output_(output), out_(out) {}

  Status operator()(const ServiceCreateCommand& command) {
    control::CreateServiceRequest request;
    *request.mutable_spec() = settings::default_service_spec();
    print_warnings(SHOAL_TRY(apply_flags(command.flags, *request.mutable_spec())));
    SHOAL_TRY(apply_registry_flags(command.flags, request));
    const auto made = SHOAL_TRY(client_.call(kCreateService, request));
    print_warnings(made.warnings());
    return follow(made.service(), made.service().id(), command.detach, false);
  }

  Status operator()(const ServiceUpdateCommand& command) {
    if (command.rollback) {
      const services::Service service = SHOAL_TRY(inspect(command.service)).service().service();
      control::UpdateServiceRequest request;
      request.set_service(service.id());
      request.set_spec_version(service.spec_version());
      request.set_rollback(true);
      request.set_to_earlier(command.earlier);
      request.set_old_secrets(command.old_secrets);
      if (command.earlier && !service.has_earlier()) {
        return conflict("service \"" + service.spec().name() +
                        "\" does not have an earlier spec to roll back to" +
                        (service.has_previous() ? ": omit --earlier to undo its last change" : ""));
      }
      const auto changed = SHOAL_TRY(client_.call(kUpdateService, request));
      print_warnings(changed.warnings());
      return follow(changed.service(), command.service, command.detach, true);
    }
    ServiceFlags flags = command.flags;
    if (const auto typed = flags.typed.values.find("--network");
        typed != flags.typed.values.end()) {
      SHOAL_TRY(resolve_networks(typed->second.remove));
    }
    const auto changed =
        SHOAL_TRY(change(command.service, [&](control::UpdateServiceRequest& request) -> Status {
          services::ServiceSpec& spec = *request.mutable_spec();
          print_warnings(SHOAL_TRY(apply_flags(flags, spec)));
          if (command.force) spec.mutable_task()->set_force(spec.task().force() + 1);
          request.set_start(flags.typed.values.contains("--replicas"));
          request.set_sets_data_nodes(sets_data_nodes(flags));
          return apply_registry_flags(flags, request);
        }));
    return follow(changed, command.service, command.detach, false, command.force);
  }

  Status operator()(const ServiceUseCopyCommand& command) {
    const auto changed =
        SHOAL_TRY(change(command.service, [&](control::UpdateServiceRequest& request) -> Status {
          copies::CopyChoice& choice = *request.mutable_use_copy();
          choice.set_node(command.node);
          choice.set_slot(command.slot);
          choice.mutable_copies()->Assign(command.copies.begin(), command.copies.end());
          *choice.mutable_spec() = request.spec();
          choice.mutable_spec()->mutable_task()->set_force(request.spec().task().force() + 1);
          request.clear_spec();
          return ok_status();
        }));
    return follow(changed, command.service, command.detach, false, true);
  }

  Status operator()(const ServiceScaleCommand& command) {
    std::vector<services::Service> changed;
    for (const auto& [name, replicas] : command.services) {
      changed.push_back(SHOAL_TRY(
          change(name, [&, wanted = replicas](control::UpdateServiceRequest& request) -> Status {
            services::ServiceSpec& spec = *request.mutable_spec();
            if (spec.mode() != services::REPLICATED && spec.mode() != services::REPLICATED_JOB) {
              return invalid_argument(
                  "scale can only be used with replicated or replicated-job mode: service \"" +
                  spec.name() + "\" is global and runs one task per node");
            }
            spec.set_replicas(wanted);
            request.set_start(true);
            return ok_status();
          })));
      out_ += name + " scaled to " + std::to_string(replicas) + "\n";
    }
    for (const services::Service& service : changed) {
      SHOAL_TRY(follow(service, "", command.detach, false));
    }
    return ok_status();
  }

  Status operator()(const ServiceRemoveCommand& command) {
    ErrorList errors;
    std::set<std::string> awaited;
    for (const std::string& name : command.services) {
      control::RemoveServiceRequest request;
      request.set_service(name);
      const auto removed = client_.call(kRemoveService, request);
      if (removed) {
        out_ += name + "\n";
        if (!command.detach) awaited.insert(removed->id());
      } else {
        errors.add(removed.error());
      }
    }
    if (const Status exited = await_task_exits(client_, awaited); !exited) {
      errors.add(exited.error());
    }
    return errors.empty() ? ok_status() : Status(errors.join());
  }

  Status operator()(const ServiceListCommand& command) {
    const auto response =
        SHOAL_TRY(list_filtered(client_, kListServices, kFindServices, {}, command.filters));
    Value::Array rows;
    for (const control::ServiceState& state : response.services()) {
      rows.push_back(service_row(state, full_ids()));
    }
    return print_list(kServiceColumns, output_.json ? rows : sorted_by("Name", rows));
  }

  Status operator()(const ServiceInspectCommand& command) {
    Value::Array items;
    for (const std::string& name : command.services) {
      const auto response = SHOAL_TRY(inspect(name));
      if (command.pretty) {
        out_ += (out_.empty() ? "" : "\n") + service_text(response);
      } else {
        items.push_back(service_document(response));
      }
    }
    if (!command.pretty) out_ += SHOAL_TRY(render_inspect(output_.format, items));
    return ok_status();
  }

  Status operator()(const TaskListCommand& command) {
    std::vector<control::ListedTask> tasks;
    const auto add = [&](const std::string& service, const std::string& node) -> Status {
      control::ListTasksRequest request;
      request.set_service(service);
      request.set_node(node);
      const auto response =
          SHOAL_TRY(list_filtered(client_, kListTasks, kFindTasks, request, command.filters));
      tasks.insert(tasks.end(), response.tasks().begin(), response.tasks().end());
      return ok_status();
    };
    for (const std::string& service : command.services) SHOAL_TRY(add(service, ""));
    for (const std::string& node : command.nodes) SHOAL_TRY(add("", node));
    Value::Array rows = task_rows(std::move(tasks), wall_now(), full_ids());
    if (full_ids() || !output_.format.empty()) return print_list(kTaskColumns, rows);
    out_ += SHOAL_TRY(render_with_notes(kTaskColumns, std::move(rows), "Error"));
    return ok_status();
  }

  Status operator()(const MaintenanceCommand& command) {
    return execute_maintenance_command(client_, output_, command, out_);
  }

  // Printed as it comes.
  Status operator()(const ServiceLogsCommand& command) {
    control::ServiceLogsRequest request;
    request.set_target(command.target);
    request.set_follow(command.follow);
    if (const auto tail = SHOAL_TRY(parse_tail(command.tail))) request.set_tail(*tail);
    if (!command.since.empty()) {
      request.set_since(SHOAL_TRY(parse_until(command.since, wall_now())).nanoseconds);
    }
    ServiceLog log({command.timestamps, command.raw, command.no_resolve, command.no_task_ids,
                    output_.no_trunc, command.details});
    return client_.each(kServiceLogs, request, kForEver,
                        [&](const control::ServiceLogsResponse& response) {
                          for (const ServiceLog::Text& text : log.render(response)) {
                            std::FILE* const to = text.is_error ? stderr : stdout;
                            std::fwrite(text.text.data(), 1, text.text.size(), to);
                            flush_output_or_exit();
                          }
                        });
  }

 private:
  bool full_ids() const { return output_.no_trunc || output_.json || output_.quiet; }

  Result<control::InspectServiceResponse> inspect(const std::string& name) {
    control::InspectServiceRequest request;
    request.set_service(name);
    return client_.call(kInspectService, request);
  }

  template <typename Request>
  Status apply_registry_flags(const ServiceFlags& flags, Request& request) {
    if (flags.no_resolve_image) {
      request.set_resolve_image(control::RESOLVE_IMAGE_NEVER);
    } else if (!flags.image.empty()) {
      request.set_resolve_image(control::RESOLVE_IMAGE_ALWAYS);
    }
    if (!flags.with_registry_auth) return ok_status();
    const auto login = SHOAL_TRY(login_for_service(request.spec().task().image()));
    if (login) *request.mutable_registry_credentials() = *login;
    return ok_status();
  }

  template <typename List>
  static void print_warnings(const List& warnings) {
    for (const std::string& warning : warnings) {
      std::fprintf(stderr, "WARNING: %s\n", escape_line(warning).c_str());
    }
  }

  // What it becomes is made of what it is; when somebody else has changed it meanwhile, of that.
  Result<services::Service> change(
      const std::string& name, const std::function<Status(control::UpdateServiceRequest&)>& edit) {
    uint64_t tried = 0;
    Error refusal;
    for (int tries = 0; tries < kMostTries; ++tries) {
      const services::Service service = SHOAL_TRY(inspect(name)).service().service();
      if (service.spec_version() == tried) break;
      tried = service.spec_version();
      control::UpdateServiceRequest request;
      request.set_service(service.id());
      request.set_spec_version(tried);
      *request.mutable_spec() = service.spec();
      SHOAL_TRY(edit(request));
      const auto changed = client_.call(kUpdateService, request);
      if (changed) {
        print_warnings(changed->warnings());
        return changed->service();
      }
      refusal = changed.error();
      if (refusal.code != ErrorClass::kConflict) break;
    }
    return refusal;
  }

  // Specs have the ids of networks, people give names.
  Status resolve_networks(std::vector<std::string>& names) {
    if (names.empty()) return ok_status();
    const auto response = SHOAL_TRY(client_.call(kListNetworks, control::ListNetworksRequest()));
    for (std::string& name : names) {
      for (const common::Network& network : response.networks()) {
        const bool in_cluster =
            network.spec().driver() == "overlay" || network.spec().swarm_scope();
        if (in_cluster && network.spec().name() == name) {
          name = network.id();
        }
      }
    }
    return ok_status();
  }

  Status follow(const services::Service& service, const std::string& first, bool detach,
                bool rollback, bool forced = false) {
    if (!first.empty()) out_ += first + "\n";
    if (detach || service.stopped()) return ok_status();
    // A request that leaves the spec as it is keeps the state of an earlier rollback.
    const auto state = service.update().state();
    const bool went_back = state == services::UpdateStatus::ROLLING_BACK ||
                           state == services::UpdateStatus::ROLLED_BACK;
    return follow_service(client_, output_, service.id(), rollback || went_back, out_, forced);
  }

  Status print_list(const std::vector<Column>& columns, const Value::Array& rows) {
    if (output_.json) {
      out_ += Value(rows).json(4) + "\n";
      return ok_status();
    }
    out_ += SHOAL_TRY(render_list(output_.quiet ? "{{.ID}}" : output_.format, columns, rows));
    return ok_status();
  }

  Client& client_;
  const Output& output_;
  std::string& out_;
};

}  // namespace

Status execute_service_command(Client& client, const Output& output, const ServiceCommand& command,
                               std::string& out) {
  return std::visit(Executor(client, output, out), command);
}

}  // namespace shoal::cli
