#include "model/settings/service_table.h"

#include "model/settings/file_uses.h"
#include "model/settings/generic_resource_codec.h"
#include "model/settings/kinds.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_ports.h"
#include "model/settings/service_shapes.h"
#include "proto/services.pb.h"

namespace shoal::settings {
namespace {

// The rows are in the order of Docker's JSON, on which stored services depend. A new row must
// generate no JSON while its field is unset (api/view/spec_form.h). A row with the field "task"
// stores nothing.
// clang-format off
constexpr Setting kServiceRows[] = {
    {.field = "name", .codec = &kWord, .service_json = "Name", .service_flag = "--name",
     .help = "Service name, also its DNS name", .create_only = true},
    {.field = "labels", .codec = &kMap, .service_json = "Labels", .service_flag = "-l,--label",
     .help = "Service label: KEY=VALUE", .remove_help = "Remove a service label by its key",
     .shape = &shapes::kKeptMap},
    {.field = "task.image", .codec = &kServiceImage,
     .service_json = "TaskTemplate.ContainerSpec.Image"},
    {.field = "task.files", .codec = &kSecretUses,
     .service_json = "TaskTemplate.ContainerSpec.Secrets", .service_flag = "--secret",
     .help = "Mount a secret, by default in /run/secrets: SECRET, or source=SECRET,target=PATH,"
             "uid=0,gid=0,mode=0444", .remove_help = "Remove a secret", .shape = &shapes::kSecrets},
    {.field = "task.files", .codec = &kConfigUses,
     .service_json = "TaskTemplate.ContainerSpec.Configs", .service_flag = "--config",
     .help = "Mount a config, by default in /: CONFIG, or source=CONFIG,target=PATH,uid=0,gid=0,"
             "mode=0444", .remove_help = "Remove a config", .shape = &shapes::kConfigs},
    {.field = "task", .codec = &kWindowsOnly,
     .service_json = "TaskTemplate.ContainerSpec.Isolation", .service_flag = "--isolation",
     .help = "Isolation technology; Linux has only the default", .choices = "default"},
    {.field = "task", .codec = &kWindowsOnly, .service_flag = "--credential-spec",
     .help = "Not supported: it applies only to Windows"},
    {.field = "task.reserved_nano_cpus", .codec = &kCpus,
     .service_json = "TaskTemplate.Resources.Reservations.NanoCPUs",
     .service_flag = "--reserve-cpu", .help = "CPUs to reserve for each task, such as 0.5"},
    {.field = "task.reserved_memory", .codec = &kBytes,
     .service_json = "TaskTemplate.Resources.Reservations.MemoryBytes",
     .service_flag = "--reserve-memory",
     .help = "Memory to reserve for each task, such as 512m or 2g"},
    {.field = "task.generic_resources", .codec = &kGenericResources,
     .service_json = "TaskTemplate.Resources.Reservations.GenericResources",
     .service_flag = "--generic-resource",
     .help = "Generic resource to reserve: KIND=NUMBER",
     .remove_help = "Remove a generic resource", .shape = &shapes::kGenericResources},

    {.field = "task.restart.condition", .codec = &kChoice,
     .service_json = "TaskTemplate.RestartPolicy.Condition", .service_flag = "--restart-condition",
     .help = "When to restart a task that has exited: any, on-failure or none",
     .choices = "any none on-failure", .default_text = "any"},
    {.field = "task.restart.delay", .codec = &kDuration,
     .service_json = "TaskTemplate.RestartPolicy.Delay", .service_flag = "--restart-delay",
     .help = "Delay between restart attempts", .default_text = "5s",
     .shape = &shapes::kOptionalInt},
    {.field = "task.restart.most_attempts", .codec = &kCount,
     .service_json = "TaskTemplate.RestartPolicy.MaxAttempts",
     .service_flag = "--restart-max-attempts",
     .help = "Maximum number of restarts before giving up (default 0: unlimited)",
     .shape = &shapes::kKeptUint},
    {.field = "task.restart.window", .codec = &kDuration,
     .service_json = "TaskTemplate.RestartPolicy.Window", .service_flag = "--restart-window",
     .help = "Count only the restarts within this time toward --restart-max-attempts (default 0s: "
             "all)", .shape = &shapes::kOptionalInt},

    {.field = "task.placement.constraints", .codec = &kList,
     .service_json = "TaskTemplate.Placement.Constraints", .service_flag = "--constraint",
     .help = "Placement constraint, such as node.labels.zone==b",
     .remove_help = "Remove a placement constraint"},
    {.field = "task.placement.spread", .codec = &kPreferences,
     .service_json = "TaskTemplate.Placement.Preferences", .service_flag = "--placement-pref",
     .help = "Placement preference, such as spread=node.labels.zone",
     .remove_help = "Remove a placement preference", .shape = &shapes::kPreferences},
    {.field = "task.placement.most_per_node", .codec = &kCount,
     .service_json = "TaskTemplate.Placement.MaxReplicas",
     .service_flag = "--replicas-max-per-node",
     .help = "Maximum number of tasks per node (default 0: unlimited)"},
    {.field = "task.placement.platforms", .codec = &kPlatforms,
     .service_json = "TaskTemplate.Placement.Platforms", .shape = &shapes::kPlatforms},
    {.field = "task.networks", .codec = &kNetworkUses, .service_json = "TaskTemplate.Networks",
     .service_flag = "--network",
     .help = "Attach to a network: NETWORK, name=NETWORK[,alias=NAME][,driver-opt=KEY=VALUE], or "
             "host", .remove_help = "Remove a network", .shape = &shapes::kNetworks},
    {.field = "task.force", .codec = &kForceUpdate, .service_json = "TaskTemplate.ForceUpdate",
     .shape = &shapes::kKeptUint},
    {.field = "task", .codec = &kTaskRuntime, .service_json = "TaskTemplate.Runtime",
     .choices = "container"},

    // The JSON of the next two rows is inside Mode.
    {.field = "mode", .codec = &kServiceMode, .service_json = "Mode", .service_flag = "--mode",
     .help = "Service mode: replicated, global (one task per node), replicated-job or global-job",
     .choices = "replicated global replicated-job global-job", .default_text = "replicated",
     .shape = &shapes::kMode, .create_only = true},
    {.field = "replicas", .codec = &kReplicas, .service_flag = "--replicas",
     .help = "Number of tasks", .default_text = "1"},
    {.field = "most_concurrent", .codec = &kCount, .service_flag = "--max-concurrent",
     .help = "For replicated jobs, the number of tasks to run concurrently (default: --replicas)"},

    {.field = "update.parallelism", .codec = &kParallelism,
     .service_json = "UpdateConfig.Parallelism", .service_flag = "--update-parallelism",
     .help = "Tasks to replace simultaneously during an update; 0 for all", .default_text = "1",
     .shape = &shapes::kKeptUint},
    {.field = "update.delay", .codec = &kDuration, .service_json = "UpdateConfig.Delay",
     .service_flag = "--update-delay", .help = "Delay between task replacements during an update",
     .default_text = "0s"},
    {.field = "update.on_failure", .codec = &kFailureAction,
     .service_json = "UpdateConfig.FailureAction", .service_flag = "--update-failure-action",
     .help = "Action on update failure: pause, continue or rollback",
     .choices = "pause continue rollback", .default_text = "pause"},
    {.field = "update.monitor", .codec = &kDuration, .service_json = "UpdateConfig.Monitor",
     .service_flag = "--update-monitor",
     .help = "Time to monitor each new task for failure during an update", .default_text = "5s"},
    {.field = "update.most_failures", .codec = &kRatio,
     .service_json = "UpdateConfig.MaxFailureRatio", .service_flag = "--update-max-failure-ratio",
     .help = "Fraction of tasks that may fail during an update", .default_text = "0",
     .shape = &shapes::kKeptFloat},
    {.field = "update.start_first", .codec = &kChoice, .service_json = "UpdateConfig.Order",
     .service_flag = "--update-order",
     .help = "Order of an update: stop-first, or start-first to start the new task before "
             "stopping the old one", .choices = "stop-first start-first",
     .default_text = "stop-first"},

    {.field = "rollback.parallelism", .codec = &kParallelism,
     .service_json = "RollbackConfig.Parallelism", .service_flag = "--rollback-parallelism",
     .help = "Tasks to replace simultaneously during a rollback; 0 for all", .default_text = "1",
     .shape = &shapes::kKeptUint},
    {.field = "rollback.delay", .codec = &kDuration, .service_json = "RollbackConfig.Delay",
     .service_flag = "--rollback-delay",
     .help = "Delay between task replacements during a rollback", .default_text = "0s"},
    {.field = "rollback.on_failure", .codec = &kFailureAction,
     .service_json = "RollbackConfig.FailureAction", .service_flag = "--rollback-failure-action",
     .help = "Action on rollback failure: pause or continue", .choices = "pause continue",
     .default_text = "pause"},
    {.field = "rollback.monitor", .codec = &kDuration, .service_json = "RollbackConfig.Monitor",
     .service_flag = "--rollback-monitor",
     .help = "Time to monitor each new task for failure during a rollback", .default_text = "5s"},
    {.field = "rollback.most_failures", .codec = &kRatio,
     .service_json = "RollbackConfig.MaxFailureRatio",
     .service_flag = "--rollback-max-failure-ratio",
     .help = "Fraction of tasks that may fail during a rollback", .default_text = "0",
     .shape = &shapes::kKeptFloat},
    {.field = "rollback.start_first", .codec = &kChoice, .service_json = "RollbackConfig.Order",
     .service_flag = "--rollback-order",
     .help = "Order of a rollback: stop-first, or start-first to start the new task before "
             "stopping the old one", .choices = "stop-first start-first",
     .default_text = "stop-first"},

    {.field = "task", .codec = &kOldNetworks, .service_json = "Networks",
     .shape = &shapes::kNetworks},
    {.field = "endpoint_mode", .codec = &kEndpointMode, .service_json = "EndpointSpec.Mode",
     .service_flag = "--endpoint-mode",
     .help = "Load balancing mode: vip (one virtual IP) or dnsrr (DNS round robin)",
     .choices = "vip dnsrr", .default_text = "vip"},
    {.field = "ports", .codec = &kServicePorts, .service_json = "EndpointSpec.Ports",
     .service_flag = "-p,--publish",
     .help = "Publish a port, by default through the routing mesh: "
             "[[ADDRESS:]PORT:]TARGET[/tcp|udp|sctp], or published=PORT,target=PORT,"
             "protocol=tcp|udp|sctp,mode=ingress|host,traffic=cluster|local,ip=ADDRESS",
     .remove_help = "Remove a published port by its target port: TARGET[/tcp|udp|sctp]",
     .shape = &shapes::kPorts},
    {.field = "client_affinity", .codec = &kBool, .service_flag = "--client-affinity",
     .help = "Send all connections from a client to the same task while that task runs"},
};
// clang-format on

}  // namespace

std::span<const Setting> service_rows() { return kServiceRows; }

const Table& service_table() {
  static const Table table(*services::ServiceSpec::descriptor(), kServiceRows);
  return table;
}

const services::ServiceSpec& default_service_spec() {
  static const services::ServiceSpec defaults = [] {
    services::ServiceSpec spec;
    service_table().apply_defaults(spec);
    return spec;
  }();
  return defaults;
}

void apply_service_defaults(services::ServiceSpec& spec) {
  const services::ServiceSpec& defaults = default_service_spec();
  if (!spec.has_update()) *spec.mutable_update() = defaults.update();
  if (!spec.has_rollback()) *spec.mutable_rollback() = defaults.rollback();
  if (!spec.task().has_restart()) {
    *spec.mutable_task()->mutable_restart() = defaults.task().restart();
  }
}

}  // namespace shoal::settings
