// Services: made, changed, removed and looked at; see cluster_api.h.
#include <algorithm>
#include <set>

#include "base/types/format.h"
#include "manager/api/cluster_api.h"
#include "manager/api/listed_task.h"
#include "manager/control/copy_choice.h"
#include "manager/control/data_moves.h"
#include "manager/control/files.h"
#include "manager/control/kept_data.h"
#include "manager/control/kept_secrets.h"
#include "manager/control/service_slots.h"
#include "manager/control/services.h"
#include "manager/control/slot_volumes.h"
#include "model/data_ties.h"
#include "model/rules/rules.h"
#include "model/settings/service_table.h"
#include "model/spec/limits.h"
#include "model/spec/runtime.h"
#include "model/spec/task_spec.h"
#include "model/wire/common_wire.h"
#include "model/wire/copy_wire.h"
#include "model/wire/registry_wire.h"
#include "model/wire/service_wire.h"
#include "proto/control.pb.h"

namespace shoal::manager {
namespace {

// People name networks and files, the store knows ids.
Result<ServiceSpec> spec_of(const Store& store, services::ServiceSpec asked) {
  settings::apply_service_defaults(asked);
  for (services::NetworkUse& use : *asked.mutable_task()->mutable_networks()) {
    const NetworkId id = SHOAL_TRY(control::service_network(store, use.network_id()));
    use.set_network_id(id.str());
  }
  for (services::FileUse& use : *asked.mutable_task()->mutable_files()) {
    const FileKind kind = SHOAL_TRY(wire::from_wire(use.kind()));
    const TaskFile* file = SHOAL_TRY(store.find_file(kind, use.file_id()));
    use.set_file_id(file->id.str());
    use.set_name(file->name);
    use.set_target(control::target_of(*file, use.target()));
  }
  ServiceSpec spec = SHOAL_TRY(wire::from_wire(asked));
  SHOAL_TRY(choose_task_runtime(spec));
  return spec;
}

bool has_only_internal_networks(const Store& store, const ServiceSpec& spec) {
  const auto is_internal = [&store](const NetworkUse& use) {
    const Network* network = store.network(use.network);
    return network != nullptr && network->spec.internal;
  };
  return !spec.task.networks.empty() && std::ranges::all_of(spec.task.networks, is_internal);
}

// Refuses a spec whose tasks every node would reject.
Status check_runnable(const Store& store, const ServiceSpec& spec) {
  SHOAL_TRY(check_service_limits(spec));
  SHOAL_TRY(check_tasks_can_run(spec));
  const auto is_host_port = [](const ServicePort& port) { return port.mode == PublishMode::kHost; };
  // An ingress port attaches the tasks to the ingress network, which is never internal.
  const bool unreachable = !spec.ports.empty() && std::ranges::all_of(spec.ports, is_host_port) &&
                           has_only_internal_networks(store, spec);
  if (!unreachable) return ok_status();
  return invalid_argument(
      "cannot publish a port with mode=host, because all networks of the service are internal: "
      "remove --publish or add another network");
}

// An older version may have stored a service that cannot run. An update that leaves the tasks of
// such a service unchanged, such as scaling it to zero, is still accepted.
Status check_runnable_update(const Store& store, const Service& stored, const ServiceSpec& spec) {
  if (spec.task == stored.spec.task && !check_runnable(store, stored.spec)) return ok_status();
  return check_runnable(store, spec);
}

shoal::control::ServiceState to_wire(const control::ServiceView& view) {
  shoal::control::ServiceState out;
  *out.mutable_service() = wire::to_wire(view.service);
  out.set_wanted(view.wanted);
  out.set_running(view.running);
  out.set_current(view.current);
  out.set_completed(view.completed);
  out.set_stopping(view.stopping);
  out.set_given_up(view.given_up);
  return out;
}

// Released clients expect only the virtual IPs on the service's own networks in `vips`.
void add_vips(const Store& store, const ServiceId& id, shoal::control::ServiceState& state,
              google::protobuf::RepeatedPtrField<common::Endpoint>& vips) {
  const Network* ingress = store.ingress();
  for (const Endpoint* vip : store.vips_of(id)) {
    const bool on_ingress = ingress != nullptr && vip->network_id == ingress->id;
    *(on_ingress ? state.mutable_ingress_vip() : vips.Add()) = wire::to_wire(*vip);
  }
}

void add_task_details(const Store& store, const std::vector<control::TaskView>& views,
                      shoal::control::ListTasksResponse& response) {
  response.set_details(true);
  std::set<ServiceId> seen;
  auto listed = response.mutable_tasks()->begin();
  for (const control::TaskView& view : views) {
    for (const Endpoint* endpoint : store.endpoints_of_task(view.task.id)) {
      *listed->add_endpoints() = wire::to_wire(*endpoint);
    }
    ++listed;
    const Service* service = control::service_of(store, view.task);
    if (service == nullptr || !seen.insert(service->id).second) continue;
    services::Service& added = *response.add_services();
    added = wire::to_wire(*service);
    added.clear_previous();
    added.clear_earlier();
  }
}

void add_project_homes(const Store& store, const std::string& project,
                       shoal::control::ListServicesResponse& response) {
  for (const SlotRecord* record : control::project_records(store, project)) {
    for (const RecordedHome& home : record->homes) {
      services::SlotHome& out = *response.add_homes();
      out.set_service(record->service);
      out.set_slot(record->slot);
      out.set_node_id(home.node.str());
      out.set_node_hostname(home.hostname);
      out.set_since(home.since.nanoseconds);
      out.mutable_storage()->insert(home.volumes.begin(), home.volumes.end());
      out.set_released(home.released);
      out.set_task_hostname(record->task_hostname);
      out.set_image(record->image);
      out.set_image_name(record->image_name);
      out.set_sole(record->sole);
    }
  }
}

const Service& service_in(const Answer& answer) {
  const auto* service = std::get_if<Service>(&answer);
  SHOAL_CHECK(service != nullptr, "changing a service answers with it");
  return *service;
}

// Makes a manual rollback keep the service's data and secrets. Returns the warnings for the user.
Result<std::vector<std::string>> adapt_rollback(const Store& store, const Service& service,
                                                bool old_secrets, control::ServiceChange& change) {
  const std::optional<ServiceSpec>& asked = service.rollback_target(change.to_earlier);
  if (!asked) return std::vector<std::string>();
  control::RollbackChoice choice{*asked, change.to_earlier};
  if (!old_secrets) {
    choice = SHOAL_TRY(control::rollback_with_secrets(store, service, change.to_earlier));
  }
  change.to_earlier = choice.to_earlier;
  change.adapted_target =
      control::rollback_with_data(store, service, choice.spec, summarize_container, with_data_of);
  if (change.adapted_target) {
    choice.warnings.push_back("service \"" + service.spec.name +
                              "\" keeps the node and the storage that have its data now");
  } else if (service.rollback_target(change.to_earlier) != choice.spec) {
    change.adapted_target = std::move(choice.spec);
  }
  return std::move(choice.warnings);
}

}  // namespace

shoal::control::ListedTask listed_task(const control::TaskView& view) {
  shoal::control::ListedTask out;
  *out.mutable_task() = wire::to_wire(view.task);
  out.set_service(view.service);
  out.set_image(view.image);
  out.set_image_digest(view.image_digest);
  out.set_node(view.node);
  for (const ServicePort& port : view.ports) *out.add_ports() = wire::to_wire(port);
  return out;
}

// A port on all nodes needs the ingress network, which the first one brings.
void ClusterApi::prepare_ingress(std::function<Result<Command>()> build, StatusDone then) {
  if (replica_.store().ingress() != nullptr) return then(ok_status());
  replica_.read([this, build = std::move(build), then = std::move(then)](const Status& status) {
    if (!status) return then(status);
    // For a service that is refused nothing is made.
    const Result<Command> command = build();
    if (!command || !control::needs_ingress(replica_.store(), *command)) return then(ok_status());
    change(
        replica_, [this] { return control::create_ingress(replica_.store(), draw()); },
        [this, then](const Result<Answer>& made) {
          const bool there = made || replica_.store().ingress() != nullptr;
          then(there ? ok_status() : Status(made.error()));
        });
  });
}

void ClusterApi::create_service(const CallPtr& call, const LeaderCalls::Call& now,
                                StatusDone done) {
  const control::Request request{now.request_id, now.retried_since};
  const auto build = [this, call, request]() -> Result<Command> {
    const auto& asked = request_of<shoal::control::CreateServiceRequest>(*call);
    ServiceSpec spec = SHOAL_TRY(spec_of(replica_.store(), asked.spec()));
    auto credentials = SHOAL_TRY(wire::credentials_in(asked));
    Command command =
        SHOAL_TRY(control::create_service_once(replica_.store(), request, std::move(spec), draw(),
                                               std::move(credentials), asked.stopped()));
    // A retry of a request that was already applied has a spec without a generated name.
    const ServiceSpec& proposed = std::get<CreateService>(command.operation).spec;
    if (proposed.name.empty()) return command;
    SHOAL_TRY(check_runnable(replica_.store(), proposed));
    SHOAL_TRY(
        control::check_service_labels(replica_.store(), proposed, nullptr, summarize_container));
    SHOAL_TRY(control::declare_data_nodes(replica_.store(), summarize_container, command));
    return command;
  };
  const auto answer = [this, call, done](const Result<Answer>& made) {
    if (!made) return done(made.error());
    auto& response = response_of<shoal::control::CreateServiceResponse>(*call);
    const Service& service = service_in(*made);
    *response.mutable_service() = wire::to_wire(service);
    for (const std::string& warning :
         control::inherited_volume_warnings(replica_.store(), service, summarize_container)) {
      response.add_warnings(warning);
    }
    done(ok_status());
  };
  const auto propose = now.retried_since == 0 ? change : change_again;
  prepare_ingress(build, [this, build, answer, propose, done](const Status& ready) {
    if (!ready) return done(ready);
    propose(replica_, build, answer);
  });
}

void ClusterApi::update_service(const CallPtr& call, const LeaderCalls::Call& now,
                                StatusDone done) {
  const bool retry = now.retried_since != 0;
  const control::Request request{now.request_id, now.retried_since};
  const auto build = [this, call, request]() -> Result<Command> {
    const auto& asked = request_of<shoal::control::UpdateServiceRequest>(*call);
    if (asked.run_state() != shoal::control::RUN_STATE_UNSPECIFIED) {
      const bool stop = asked.run_state() == shoal::control::RUN_STATE_STOP;
      return control::set_run_state(replica_.store(), asked.service(),
                                    stop ? RunState::kStop : RunState::kStart, draw());
    }
    control::ServiceChange wanted{asked.service(), asked.spec_version(), {}};
    wanted.credentials = SHOAL_TRY(wire::credentials_in(asked));
    wanted.run_job_again = asked.run_job_again();
    wanted.to_earlier = asked.to_earlier();
    wanted.stopped = asked.stopped();
    wanted.start = asked.start();
    const auto& spec = asked.has_use_copy() ? asked.use_copy().spec() : asked.spec();
    if (!asked.rollback()) wanted.spec = SHOAL_TRY(spec_of(replica_.store(), spec));
    const Store& store = replica_.store();
    const Service* stored = SHOAL_TRY(store.find_service(wanted.service));
    std::vector<std::string> warnings;
    const auto& copies = asked.use_copy().copies();
    control::CopyChoice choice{
        asked.use_copy().node(), asked.use_copy().slot(), {copies.begin(), copies.end()}};
    if (wanted.spec && asked.has_use_copy()) {
      if (choice.slot == 0) choice.slot = *control::present_slots(store, *stored).begin();
      warnings = SHOAL_TRY(
          control::prepare_copy_choice(store, *stored, choice, summarize_container, *wanted.spec));
    } else if (wanted.spec) {
      control::repin_released(store, *stored, summarize_container, *wanted.spec);
      const std::vector<std::string>& constraints = wanted.spec->task.placement.constraints;
      const std::vector<std::string> requested = constraints;
      control::repin_declared(store, *stored, asked.sets_data_nodes(), *wanted.spec);
      for (const std::string& text : requested) {
        if (text.starts_with(kPinPrefix) || std::ranges::contains(constraints, text)) continue;
        warnings.push_back(format("{} loses the constraint {}: change it in your files too",
                                  stored->spec.name, printable(text)));
      }
    } else {
      warnings = SHOAL_TRY(adapt_rollback(store, *stored, asked.old_secrets(), wanted));
    }
    const std::optional<ServiceSpec>& back = stored->rollback_target(wanted.to_earlier);
    Command command = SHOAL_TRY(control::update_service_once(store, request, wanted, draw()));
    if (!wanted.stopped &&
        std::get<UpdateService>(command.operation).run_state == RunState::kStopAndUpdate) {
      warnings.push_back(format("service {} stays stopped: start it with `shoal compose start`",
                                stored->spec.name));
    }
    auto& response = response_of<shoal::control::UpdateServiceResponse>(*call);
    response.clear_warnings();
    for (const std::string& warning : warnings) response.add_warnings(warning);
    if (std::get<UpdateService>(command.operation).rollback && back) {
      SHOAL_TRY(control::check_network_labels(store, *back, stored, summarize_container));
    }
    if (wanted.spec) {
      SHOAL_TRY(check_runnable_update(store, *stored, *wanted.spec));
      SHOAL_TRY(control::check_service_labels(store, *wanted.spec, stored, summarize_container));
      SHOAL_TRY(asked.has_use_copy()
                    ? control::record_copy_choice(store, choice, summarize_container, command)
                    : control::declare_data_nodes(store, summarize_container, command,
                                                  asked.sets_data_nodes()));
    }
    return command;
  };
  const auto answer = [this, call, done](const Result<Answer>& changed) {
    if (!changed) return done(changed.error());
    *response_of<shoal::control::UpdateServiceResponse>(*call).mutable_service() =
        wire::to_wire(service_in(*changed));
    done(ok_status());
  };
  prepare_ingress(build, [this, build, answer, retry, done](const Status& ready) {
    if (!ready) return done(ready);
    if (!retry) return change(replica_, build, answer);
    change_again(replica_, build, [this, build, answer](const Result<Answer>& changed) {
      // The first try may have come through the log just before: now it can be seen.
      const bool late = !changed && changed.error().code == ErrorClass::kConflict;
      if (!late) return answer(changed);
      change(replica_, build, answer);
    });
  });
}

void ClusterApi::remove_service(const CallPtr& call, const LeaderCalls::Call& now,
                                StatusDone done) {
  const control::Request request{now.request_id, now.retried_since};
  const auto build = [this, call, request] {
    const auto& asked = request_of<shoal::control::RemoveServiceRequest>(*call);
    return control::remove_service_once(replica_.store(), request, asked.service(), draw(),
                                        asked.keep_releases(), asked.release_names());
  };
  const auto propose = now.retried_since == 0 ? change : change_again;
  propose(replica_, build, [this, call, id = request.id, done](const Result<Answer>& answer) {
    if (!answer) return done(answer.error());
    const auto handled = replica_.store().handled(id, 0);
    SHOAL_CHECK(handled.ok() && *handled, "what was just done is remembered");
    response_of<shoal::control::RemoveServiceResponse>(*call).set_id((*handled)->network.str());
    done(ok_status());
  });
}

Status ClusterApi::answer_service_read(const ClusterCall& call) {
  const Store& store = replica_.store();
  if (call.method == ClusterMethod::kListServices) {
    auto& response = response_of<shoal::control::ListServicesResponse>(call);
    const auto& asked = request_of<shoal::control::ListServicesRequest>(call);
    response.set_details(asked.details());
    if (!asked.locate_project().empty()) add_project_homes(store, asked.locate_project(), response);
    const auto& volumes = asked.locate_volumes();
    for (const auto& [name, node] :
         control::locate_volumes(store, {volumes.begin(), volumes.end()})) {
      (*response.mutable_volume_nodes())[name] = node.str();
    }
    for (const auto& [node, report] : store.node_copies()) {
      NodeCopies located{.node = node};
      for (const std::string& name : volumes) {
        if (const DataCopy* const copy = report.find(name)) located.copies.push_back(*copy);
      }
      if (!located.copies.empty()) *response.add_located_copies() = wire::to_wire(located);
    }
    for (const auto& view : control::list_services(store, response.details())) {
      shoal::control::ServiceState& state = *response.add_services();
      state = to_wire(view);
      if (response.details()) add_vips(store, view.service.id, state, *state.mutable_vips());
    }
    return ok_status();
  }
  if (call.method == ClusterMethod::kInspectService) {
    const auto& asked = request_of<shoal::control::InspectServiceRequest>(call);
    const auto view = SHOAL_TRY(control::inspect_service(store, asked.service()));
    auto& response = response_of<shoal::control::InspectServiceResponse>(call);
    *response.mutable_service() = to_wire(view);
    add_vips(store, view.service.id, *response.mutable_service(), *response.mutable_vips());
    return ok_status();
  }
  if (call.method != ClusterMethod::kListTasks) return internal_error("this call is not a read");
  const auto& asked = request_of<shoal::control::ListTasksRequest>(call);
  auto views = SHOAL_TRY(control::list_tasks(store, asked.service(), asked.node(),
                                             call.self_or(replica_.self()), asked.id_prefix()));
  control::note_left_data(store, summarize_container, views);
  auto& response = response_of<shoal::control::ListTasksResponse>(call);
  for (const auto& view : views) *response.add_tasks() = listed_task(view);
  if (asked.details()) add_task_details(store, views, response);
  return ok_status();
}

}  // namespace shoal::manager
