#include "tests/sim/cluster/workload.h"

#include <algorithm>
#include <array>

#include "model/settings/service_labels.h"
#include "proto/containers.pb.h"

namespace shoal::cluster_sim {
namespace {

constexpr char kServerImage[] = "web:1";
constexpr char kDatabaseImage[] = "database:1";
constexpr char kJobImage[] = "job:1";
constexpr char kMissingImage[] = "missing:1";
constexpr char kCrashingImage[] = "crashing:1";
constexpr Duration kChangeTimeout = 60s;

const char* image_of(const PlannedService& service) {
  if (service.has_rows()) return service.stops_slowly ? kSlowRowsImage : kRowsImage;
  if (service.stops_slowly) return kDatabaseImage;
  return service.is_job() ? kJobImage : kServerImage;
}

void describe_container(const PlannedService& service, manager::ServiceSpec& spec) {
  using Storage = PlannedService::Storage;
  containers::ContainerSpec container;
  if (service.health_check) {
    container.mutable_health()->add_test("check");
    container.mutable_health()->set_interval(Duration(2s).count());
  }
  if (service.storage == Storage::kDevice) container.add_devices()->set_host_path("/dev/sdb");
  if (service.storage == Storage::kReadOnly) {
    containers::Mount& mount = *container.add_mounts();
    mount.set_type("bind");
    mount.set_source("/srv");
    mount.set_target("/srv");
    mount.set_read_only(true);
  }
  if (service.has_rows()) {
    const bool binds = service.storage == Storage::kRowsInBind;
    containers::Mount& mount = *container.add_mounts();
    mount.set_type(binds ? "bind" : "volume");
    if (service.storage != Storage::kRowsInAnonymous)
      mount.set_source(binds ? "/data/rows" : "rows");
    mount.set_target(kRowsTarget);
    mount.set_read_only(service.storage == Storage::kReadsRows);
  }
  spec.task.container = container.SerializeAsString();
  if (service.storage == Storage::kAnonymous) add_mount(spec, "volume", "");
  if (service.storage == Storage::kVolume) add_mount(spec, "volume", spec.name + "-data");
  if (service.storage == Storage::kBind) add_mount(spec, "bind", "/srv");
  if (service.storage == Storage::kStable) spec.labels[manager::kStableLabel] = "true";
  if (service.opts_out) spec.labels[manager::kStableLabel] = "false";
}

}  // namespace

Workload::Workload(Run& run, const RunPlan& plan) : run_(run), plan_(plan) {
  for (HostIndex host = 0; host < run.cluster.size(); ++host) {
    Containerd& containerd = run.cluster.machine(host).containerd;
    containerd.missing_images.insert(kMissingImage);
    containerd.programs[kDatabaseImage] = {.shuts_down_in = 8s};
    containerd.programs[kSlowRowsImage] = {.shuts_down_in = 8s};
    containerd.programs[kJobImage] = {.exits_after = 25s};
    containerd.programs[kCrashingImage] = {.exits_after = 1s, .exit_code = 1};
  }
}

manager::ServiceSpec Workload::spec_of(uint32_t service) const {
  using manager::ServiceMode;
  constexpr std::array kModes = {ServiceMode::kReplicated, ServiceMode::kGlobal,
                                 ServiceMode::kReplicatedJob, ServiceMode::kGlobalJob,
                                 ServiceMode::kReplicatedJob};
  const PlannedService& planned = plan_.services.at(service);
  manager::ServiceSpec spec =
      run_.user.web_service(service_name(service), service_port(service), planned.replicas);
  spec.mode = kModes.at(static_cast<size_t>(planned.mode));
  spec.task.image = image_of(planned);
  spec.task.restart.delay = planned.restart_delay;
  if (!planned.restarts) spec.task.restart.condition = manager::RestartCondition::kNone;
  if (planned.is_job()) {
    spec.ports.clear();
    spec.task.restart.condition = manager::RestartCondition::kOnFailure;
  }
  if (planned.mode == PlannedService::Mode::kScheduledJob)
    spec.labels[manager::kScheduleLabel] = "* * * * *";
  if (planned.nodes == PlannedService::Nodes::kWorkers) {
    spec.task.placement.constraints = {"node.role==worker"};
  } else if (planned.nodes == PlannedService::Nodes::kLastHost) {
    spec.task.placement.constraints = {"node.hostname==" + host_name(plan_.hosts - 1)};
  }
  spec.update.parallelism = planned.parallelism;
  if (planned.start_first) spec.update.order = manager::UpdateOrder::kStartFirst;
  if (planned.rolls_back) spec.update.on_failure = manager::FailureAction::kRollback;
  describe_container(planned, spec);
  return spec;
}

Operator::Outcome Workload::update(uint32_t service, const std::string& image, uint64_t force) {
  return run_.user.update(service_name(service), "update to " + image + ":",
                          [image, force](manager::ServiceSpec& spec) {
                            spec.task.image = image;
                            spec.task.force = force;
                          });
}

// It prefers a task of the step's service. Only a health check can notice an unhealthy task.
Status Workload::fail_task(const Step& step, HostIndex host) {
  const bool exits = step.action == Action::kTaskExit;
  for (size_t offset = 0; offset < plan_.services.size(); ++offset) {
    const auto service = static_cast<uint32_t>((step.service + offset) % plan_.services.size());
    if (!exits && !plan_.services[service].health_check) continue;
    for (const auto& [where, container] : run_.cluster.running(service_name(service))) {
      if (where != host) continue;
      if (exits) {
        run_.cluster.machine(host).containerd.exit(*container, static_cast<int>(step.amount));
      } else {
        container->unhealthy_from = std::min(container->unhealthy_from, run_.world.now());
      }
      return ok_status();
    }
  }
  return not_found("the host runs no such task");
}

Operator::Outcome Workload::perform(const Step& step, HostIndex host) {
  Operator& user = run_.user;
  switch (step.action) {
    case Action::kTaskExit:
    case Action::kUnhealthyTask:
      return Operator::ended_with(fail_task(step, host));
    case Action::kDataPlaneCrash:
      run_.cluster.kill_data_plane(host);
      return Operator::ended_with(ok_status());
    case Action::kDeploy:
      return user.create(spec_of(step.service));
    case Action::kScale:
      return user.scale(service_name(step.service), step.amount);
    case Action::kUpdate:
      return update(step.service, image_of(plan_.services.at(step.service)), step.number);
    case Action::kFailingUpdate:
      broken_.insert(step.service);
      return update(step.service, step.variant % 2 == 0 ? kMissingImage : kCrashingImage,
                    step.number);
    case Action::kRemoveService:
      return user.remove(service_name(step.service));
    case Action::kDrain:
      return user.set_availability(host, manager::Availability::kDrain);
    case Action::kActivate:
      return user.set_availability(host, manager::Availability::kActive);
    case Action::kAttach:
      return user.attach(host);
    case Action::kDetach:
      return user.detach(host);
    case Action::kJoin:
      return user.join(host);
    case Action::kPromote:
      return user.set_role(host, manager::Role::kManager);
    case Action::kDemote:
      return user.set_role(host, manager::Role::kWorker);
    case Action::kRemoveNode:
      return user.remove_node(host);
    default:
      throw std::logic_error("not a single event: " + describe(step));
  }
}

// The request's node or service may have been removed.
void Workload::insist(const std::function<Operator::Outcome()>& request) {
  Status status = ok_status();
  const bool accepted = run_.world.run_until(kChangeTimeout, [&] {
    status = run_.user.wait(request());
    return status.ok() || status.error().code == ErrorClass::kNotFound;
  });
  if (!accepted) run_.checker.violation("rest/no-change-is-accepted", status.error().message);
}

void Workload::restore() {
  const auto& records = run_.user.records();
  run_.world.run_until(Operator::kDeadline, [&records] {
    return std::ranges::all_of(records, [](const auto& each) { return each.ended.has_value(); });
  });
  for (HostIndex host = 0; host < run_.cluster.size(); ++host) {
    insist([&] { return run_.user.set_availability(host, manager::Availability::kActive); });
  }
  for (const uint32_t service : broken_) {
    insist([&] { return update(service, image_of(plan_.services.at(service)), 0); });
  }
}

}  // namespace shoal::cluster_sim
