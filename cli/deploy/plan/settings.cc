// Translates the settings that do not depend on a node or on another object.
#include <algorithm>
#include <cmath>

#include "base/codec/option_text.h"
#include "base/codec/text.h"
#include "base/runtime/duration.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/plan/draft.h"
#include "cli/deploy/plan/role.h"
#include "model/container/compose_names.h"
#include "model/container/project.h"
#include "model/project_services.h"
#include "model/settings/access_flags.h"
#include "model/settings/field.h"
#include "model/settings/service_labels.h"

namespace shoal::cli::deploy {
namespace {

using Conversion = Result<Value> (*)(const Value&);

Result<Value> as_is(const Value& value) { return value; }
Result<Value> as_literal(const Value& value) { return Value(literal(value.text())); }

Result<Value> as_nanoseconds(const Value& value) {
  return Value(int64_t{SHOAL_TRY(parse_duration(value.text())).count()});
}

// Compose prints a size as a string. -1 stands for no limit.
Result<Value> as_bytes_count(const Value& value) {
  if (value.text() == "-1") return Value(0);
  return Value(SHOAL_TRY(parse_bytes(value.text())));
}

// Compose keeps the number as a 32-bit float, so the digits beyond a millionth are noise.
Result<Value> as_nano_cpus(const Value& value) {
  constexpr double kMaxCpus = 1e6;
  const double cpus = std::strtod(value.text().c_str(), nullptr);
  if (cpus >= 0 && cpus <= kMaxCpus) return Value(int64_t{std::llround(cpus * 1e6)} * 1000);
  return invalid_argument("invalid number of CPUs " + value.text());
}

// An empty entrypoint removes that of the image.
Result<Value> as_entrypoint(const Value& value) {
  return settings::is_zero(value) ? Value::array({""}) : value;
}

// A variable without a value is not set.
Result<Value> as_variables(const Value& value) {
  Value out = Value::array();
  for (const auto& [name, text] : members_at(value, "")) {
    if (!text.is_null()) out.push(literal(name + "=" + text.text()));
  }
  return out;
}

// Compose prints "NAME=ADDRESS". Its early versions print "NAME:ADDRESS", or an object.
Result<Value> as_host_lines(const Value& value) {
  std::vector<std::string> entries = texts_at(value, "");
  for (const auto& [name, address] : members_at(value, "")) {
    entries.push_back(name + "=" + address.text());
  }
  Value out = Value::array();
  for (const std::string& entry : entries) {
    const size_t end = std::min(entry.find_first_of("=:"), entry.size());
    std::string address = entry.substr(std::min(end + 1, entry.size()));
    std::erase_if(address, [](char c) { return c == '[' || c == ']'; });
    out.push(address + " " + entry.substr(0, end));
  }
  return out;
}

// Compose omits a limit of 0.
Result<Value> as_ulimits(const Value& value) {
  Value out = Value::array();
  for (const auto& [name, limit] : members_at(value, "")) {
    const auto part = [&limit = limit](const char* key) {
      return settings::integer_of(limit.as_object() == nullptr ? limit : at(limit, key));
    };
    out.push(Value::object({{"Name", name}, {"Soft", part("soft")}, {"Hard", part("hard")}}));
  }
  return out;
}

Result<Value> as_preferences(const Value& value) {
  Value out = Value::array();
  for (const Value& preference : items_at(value, "")) {
    put(out.mutable_array()->emplace_back(), "Spread.SpreadDescriptor", at(preference, "spread"));
  }
  return out;
}

Result<Value> as_generic_resources(const Value& value) {
  Value out = Value::array();
  for (const Value& resource : items_at(value, "")) {
    Value& item = out.mutable_array()->emplace_back();
    put(item, "DiscreteResourceSpec.Kind", at(resource, "discrete_resource_spec.kind"));
    put(item, "DiscreteResourceSpec.Value", at(resource, "discrete_resource_spec.value"));
  }
  return out;
}

// An unset variable leaves an empty entry.
Result<Value> as_search_domains(const Value& value) {
  std::vector<std::string> domains = texts_at(value, "");
  std::erase(domains, "");
  return array_of(domains);
}

// Compose also takes the words of `restart`.
Result<Value> as_restart_condition(const Value& value) {
  const std::string word = value.text();
  if (word == "always" || word == "unless-stopped") return Value("any");
  return word == "no" ? Value("none") : value;
}

Result<Value> as_namespace(const Value& value) {
  const std::string mode = value.text();
  if (mode == "host") return value;
  if (mode.empty() || mode == "private" || mode == "shareable") return Value("");
  return invalid_argument("a task cannot use the namespace " + mode +
                          "; use host, or omit the key");
}

struct SettingRow {
  const char* key;
  const char* path;
  Conversion convert = as_is;
};

constexpr SettingRow kContainerSettings[] = {
    {"entrypoint", "Command", as_entrypoint},
    {"command", "Args"},
    {"environment", "Env", as_variables},
    {"hostname", "Hostname", as_literal},
    {"working_dir", "Dir"},
    {"user", "User"},
    {"group_add", "Groups"},
    {"init", "Init"},
    {"tty", "TTY"},
    {"stdin_open", "OpenStdin"},
    {"read_only", "ReadOnly"},
    {"stop_signal", "StopSignal"},
    {"stop_grace_period", "StopGracePeriod", as_nanoseconds},
    {"healthcheck.test", "Healthcheck.Test"},
    {"healthcheck.interval", "Healthcheck.Interval", as_nanoseconds},
    {"healthcheck.timeout", "Healthcheck.Timeout", as_nanoseconds},
    {"healthcheck.start_period", "Healthcheck.StartPeriod", as_nanoseconds},
    {"healthcheck.start_interval", "Healthcheck.StartInterval", as_nanoseconds},
    {"healthcheck.retries", "Healthcheck.Retries"},
    {"dns", "DNSConfig.Nameservers"},
    {"dns_search", "DNSConfig.Search", as_search_domains},
    {"dns_opt", "DNSConfig.Options"},
    {"extra_hosts", "Hosts", as_host_lines},
    {"sysctls", "Sysctls"},
    {"ulimits", "Ulimits", as_ulimits},
    {"cap_add", "CapabilityAdd"},
    {"cap_drop", "CapabilityDrop"},
    {"oom_score_adj", "OomScoreAdj"},
    {"privileged", "Privileged"},
    {"shm_size", "ShmSize", as_bytes_count},
    {"pid", "PidMode", as_namespace},
    {"ipc", "IpcMode", as_namespace},
    {"runtime", "Runtime"}};

// A later row wins over an earlier one.
constexpr SettingRow kTaskSettings[] = {
    {"logging.driver", "LogDriver.Name"},
    {"logging.options", "LogDriver.Options"},
    {"cpus", "Resources.Limits.NanoCPUs", as_nano_cpus},
    {"mem_limit", "Resources.Limits.MemoryBytes", as_bytes_count},
    {"pids_limit", "Resources.Limits.Pids"},
    {"mem_reservation", "Resources.Reservations.MemoryBytes", as_bytes_count},
    {"deploy.resources.limits.cpus", "Resources.Limits.NanoCPUs", as_nano_cpus},
    {"deploy.resources.limits.memory", "Resources.Limits.MemoryBytes", as_bytes_count},
    {"deploy.resources.limits.pids", "Resources.Limits.Pids"},
    {"deploy.resources.reservations.cpus", "Resources.Reservations.NanoCPUs", as_nano_cpus},
    {"deploy.resources.reservations.memory", "Resources.Reservations.MemoryBytes", as_bytes_count},
    {"deploy.resources.reservations.generic_resources", "Resources.Reservations.GenericResources",
     as_generic_resources},
    {"deploy.placement.constraints", "Placement.Constraints"},
    {"deploy.placement.preferences", "Placement.Preferences", as_preferences},
    {"deploy.placement.max_replicas_per_node", "Placement.MaxReplicas"}};

constexpr SettingRow kRestartSettings[] = {{"condition", "Condition", as_restart_condition},
                                           {"delay", "Delay", as_nanoseconds},
                                           {"max_attempts", "MaxAttempts"},
                                           {"window", "Window", as_nanoseconds}};

constexpr SettingRow kUpdateSettings[] = {
    {"parallelism", "Parallelism"},           {"delay", "Delay", as_nanoseconds},
    {"failure_action", "FailureAction"},      {"monitor", "Monitor", as_nanoseconds},
    {"max_failure_ratio", "MaxFailureRatio"}, {"order", "Order"}};

// `keys` and `paths` are the prefixes of the rows' members.
void copy_settings(Draft& draft, std::span<const SettingRow> rows, const std::string& keys,
                   const std::string& paths) {
  for (const SettingRow& row : rows) {
    const Value& value = at(draft.source, keys + row.key);
    if (value.is_null()) continue;
    Result<Value> converted = row.convert(value);
    if (converted) {
      put(draft.service.spec, paths + row.path, std::move(*converted));
    } else {
      draft.refuse(keys + row.key, converted.error().message);
    }
  }
}

void translate_cpu_quota(Draft& draft) {
  constexpr char kPath[] = "TaskTemplate.Resources.Limits.NanoCPUs";
  constexpr double kDefaultPeriod = 100'000;
  const auto quota = static_cast<double>(settings::integer_of(at(draft.source, "cpu_quota")));
  const auto period = static_cast<double>(settings::integer_of(at(draft.source, "cpu_period")));
  if (quota <= 0) return;
  if (number_at(draft.service.spec, kPath) != 0) {
    return draft.refuse("cpu_quota", "the service also has the limit cpus; remove one of them");
  }
  const Result<Value> cpus =
      as_nano_cpus(std::to_string(quota / (period > 0 ? period : kDefaultPeriod)));
  if (!cpus) return draft.refuse("cpu_quota", cpus.error().message);
  put(draft.service.spec, kPath, *cpus);
}

void translate_mode(Draft& draft) {
  std::string mode = text_at(draft.source, "deploy.mode");
  if (mode.empty()) mode = "replicated";
  const std::set<std::string> conditions = draft.conditions_of_dependents();
  const bool awaited = conditions.contains("service_completed_successfully");
  const bool scheduled = !entry_at(draft.source, "labels", manager::kScheduleLabel).empty() ||
                         !entry_at(draft.source, "deploy.labels", manager::kScheduleLabel).empty();
  if (scheduled && awaited) {
    draft.refuse(
        "labels",
        "no service can wait for a job with shoal.schedule, which does not run at a deployment");
  }
  if (!mode.ends_with("-job") && (awaited || scheduled)) mode += "-job";
  Value& spec = draft.service.spec;
  if (mode == "replicated") {
    put(spec, "Mode.Replicated.Replicas", draft.replicas());
  } else if (mode == "replicated-job") {
    put(spec, "Mode.ReplicatedJob.MaxConcurrent", draft.replicas());
    put(spec, "Mode.ReplicatedJob.TotalCompletions", draft.replicas());
  } else if (mode == "global" || mode == "global-job") {
    put(spec, mode == "global" ? "Mode.Global" : "Mode.GlobalJob", Value::Object());
  } else {
    draft.refuse("deploy.mode", "expected replicated, global, replicated-job or global-job");
  }
}

void translate_labels(Draft& draft) {
  Value& spec = draft.service.spec;
  const std::string container_labels = format("{}.Labels", kContainerPath);
  for (const auto& [key, value] : members_at(draft.source, "labels")) {
    if (key == manager::kMultiHostLabel) continue;  // A service has its own rules for data.
    const bool of_service = key.starts_with("shoal.") || key.starts_with("traefik.");
    put_entry(spec, of_service ? "Labels" : container_labels, key, value.text());
  }
  for (const auto& [key, value] : members_at(draft.source, "deploy.labels")) {
    put_entry(spec, "Labels", key, value.text());
  }
  put_entry(spec, container_labels, kStackLabel, draft.stack.name);
  put_entry(spec, "Labels", kStackLabel, draft.stack.name);
  // With this label, a task that exits with 0 does not fail an update.
  put_entry(spec, "Labels", kComposeProjectLabel, draft.stack.name);
  put_entry(spec, "Labels", kImageLabel, draft.project.image_of(draft.service.key));
  if (draft.service.name != format("{}_{}", draft.stack.name, draft.service.key)) {
    put_entry(spec, "Labels", manager::kServiceKeyLabel, draft.service.key);
    draft.service.decisions.push_back("has the shortened name " + draft.service.name);
  }
  // These labels record an operator's action, and have no further effect if they stay.
  for (const char* key :
       {manager::kReleaseLabel, manager::kDataNodesLabel, manager::kHostnamesLabel}) {
    if (!draft.has_slots()) break;
    if (draft.deployed == nullptr || at(spec, "Labels").find(key) != nullptr) continue;
    const std::string value = entry_at(draft.deployed->spec(), "Labels", key);
    if (!value.empty()) put_entry(spec, "Labels", key, value);
  }
}

void translate_security_option(Draft& draft, const std::string& option) {
  const size_t end = std::min(option.find_first_of("=:"), option.size());
  const std::string name = option.substr(0, end);
  const std::string value = option.substr(std::min(end + 1, option.size()));
  if (name == "no-new-privileges") {
    const Result<bool> set = value.empty() ? true : parse_bool(name, value);
    if (!set) return draft.refuse("security_opt", set.error().message);
    draft.set_in_container("Privileges.NoNewPrivileges", *set);
    // Privileges cannot express the override of a node's default.
    if (!*set) draft.append(format("{}.SecurityOpt", kContainerPath), option);
  } else if (name == "apparmor" && value == "unconfined") {
    draft.set_in_container("Privileges.AppArmor.Mode", "disabled");
  } else if (name == "seccomp" && value == "unconfined") {
    draft.set_in_container("Privileges.Seccomp.Mode", "unconfined");
  } else if (name == "seccomp" && draft.facts.host_files.contains(value)) {
    const Result<HostFile>& profile = draft.facts.host_files.at(value);
    if (!profile) return draft.refuse("security_opt", profile.error().message);
    draft.set_in_container("Privileges.Seccomp.Mode", "custom");
    draft.set_in_container("Privileges.Seccomp.Profile", to_base64(as_bytes(profile->data)));
  } else {
    draft.append(format("{}.SecurityOpt", kContainerPath), option);
  }
}

// Early versions of Compose 2 print the short form.
Result<containers::Device> read_device(const Value& item) {
  if (item.as_object() == nullptr) return parse_device(item.text());
  std::string text = text_at(item, "source");
  for (const char* key : {"target", "permissions"}) {
    if (!text_at(item, key).empty()) text += ":" + text_at(item, key);
  }
  return parse_device(text);
}

void translate_devices(Draft& draft) {
  for (const Value& item : items_at(draft.source, "devices")) {
    const Result<containers::Device> device = read_device(item);
    if (!device || !device->host_path().starts_with('/')) {
      draft.refuse("devices",
                   "expected the path of a device file, because CDI is not supported; for a GPU, "
                   "add the vendor's runtime to shoald.toml, and use it as in `runtime: nvidia` "
                   "with the variable `NVIDIA_VISIBLE_DEVICES=all`");
      continue;
    }
    draft.append(format("{}.Devices", kContainerPath),
                 Value::object({{"PathOnHost", device->host_path()},
                                {"PathInContainer", device->container_path()},
                                {"CgroupPermissions", device->permissions()}}));
    draft.host_ties.push_back("device " + device->host_path());
    draft.has_writable_mount = true;
  }
}

void choose_restart_policy(Draft& draft) {
  std::string restart = text_at(draft.source, "restart");
  if (restart == "none") restart = "no";
  if (restart == "any") restart = "always";
  const std::vector<std::string_view> parts = split(restart, ':');
  const bool is_job = draft.service.is_job();
  Value policy;
  if (restart == "no" || (restart.empty() && !draft.is_server)) {
    put(policy, "Condition", "none");
  } else if (restart == "always" || restart == "unless-stopped") {
    put(policy, "Condition", is_job ? "on-failure" : "any");
  } else {
    const Result<uint32_t> attempts = parts.size() == 2 ? parse_unsigned("N", parts[1]) : 0U;
    if (!attempts || parts.size() > 2 || (!restart.empty() && parts[0] != "on-failure")) {
      return draft.refuse("restart", "expected no, always, on-failure[:N] or unless-stopped");
    }
    put(policy, "Condition", "on-failure");
    put(policy, "MaxAttempts", *attempts);
  }
  const bool has_policy = !members_at(draft.source, "deploy.restart_policy").empty();
  if (has_policy) policy = Value::object({{"Condition", is_job ? "on-failure" : "any"}});
  put(draft.service.spec, "TaskTemplate.RestartPolicy", std::move(policy));
  copy_settings(draft, kRestartSettings, "deploy.restart_policy.", "TaskTemplate.RestartPolicy.");
  resume_interrupted_tasks(draft, has_policy);
}

// An update and a deployment wait for the first check. With a start period of one interval, that
// check comes after 5 seconds, and a failing task still becomes unhealthy when it would have.
void hasten_rare_health_check(Draft& draft) {
  // An early check might pass on a database's temporary server, and start a dependent too soon.
  if (draft.conditions_of_dependents().contains("service_healthy")) return;
  const auto time = [&draft](const std::string& key) {
    const uint64_t own = number_at(at(draft.service.spec, kContainerPath), "Healthcheck." + key);
    return static_cast<int64_t>(own != 0 ? own : number_at(draft.image.health_check, key));
  };
  if (time("StartPeriod") != 0) return;
  int64_t period = draft.has_health_check() ? time("Interval") : 0;
  // A manager that lacks the image keeps the choice of the one that had it.
  if (!draft.image.inspected && draft.deployed != nullptr) {
    period = static_cast<int64_t>(
        number_at(at(draft.deployed->spec(), kContainerPath), "Healthcheck.StartPeriod"));
  }
  if (Duration(period) <= kDefaultHealthInterval) return;
  draft.set_in_container("Healthcheck.StartPeriod", period);
}

void shorten_outages(Draft& draft) {
  if (draft.keeps_released_rules) return;
  const bool is_job = draft.service.is_job();
  if (!is_job) hasten_rare_health_check(draft);
  const bool prompt = !is_job && at(draft.source, "deploy.restart_policy.delay").is_null();
  put_entry(draft.service.spec, "Labels", manager::kPromptRestartLabel, prompt ? "true" : "false");
}

void choose_update_policy(Draft& draft) {
  constexpr int64_t kMonitorNanoseconds = 5'000'000'000;
  Value& spec = draft.service.spec;
  // Two tasks on the host's network would compete for its ports.
  const bool must_be_alone = draft.has_writable_mount ||
                             text_at(draft.source, "network_mode") == "host" ||
                             entry_at(spec, "Labels", manager::kStableLabel) == "true";
  Value policy = Value::object({{"Parallelism", 1}, {"Monitor", kMonitorNanoseconds}});
  put(policy, "Order", may_start_first(draft) && !must_be_alone ? "start-first" : "stop-first");
  // A newer server may already have changed the data, which the older one must then not open.
  put(policy, "FailureAction", draft.has_writable_mount ? "pause" : "rollback");
  put(spec, "UpdateConfig", policy);
  copy_settings(draft, kUpdateSettings, "deploy.update_config.", "UpdateConfig.");
  const std::string order = text_at(spec, "UpdateConfig.Order");
  put(policy, "Order", order);
  put(policy, "FailureAction", "pause");
  put(spec, "RollbackConfig", std::move(policy));
  copy_settings(draft, kUpdateSettings, "deploy.rollback_config.", "RollbackConfig.");
  const std::string action = text_at(spec, "UpdateConfig.FailureAction");
  draft.service.decisions.push_back(format("updates are {}, and {} on failure", order,
                                           action == "rollback" ? "roll back" : action));
}

}  // namespace

void state_extensions(Value& spec) {
  const Value::Object defaults = {{"Devices", Value::array()},
                                  {"SecurityOpt", Value::array()},
                                  {"Privileged", false},
                                  {"ShmSize", 0},
                                  {"PidMode", ""},
                                  {"IpcMode", ""},
                                  {"Runtime", ""}};
  for (const auto& [key, value] : defaults) {
    if (at(at(spec, kContainerPath), key).is_null()) put_entry(spec, kContainerPath, key, value);
  }
}

void translate_settings(Draft& draft) {
  Value& spec = draft.service.spec;
  put(spec, "Name", draft.service.name);
  state_extensions(spec);
  copy_settings(draft, kContainerSettings, "", format("{}.", kContainerPath));
  copy_settings(draft, kTaskSettings, "", "TaskTemplate.");
  put(spec, "EndpointSpec.Mode", at(draft.source, "deploy.endpoint_mode"));
  if (flag_at(draft.source, "healthcheck.disable")) {
    draft.set_in_container("Healthcheck", Value::object({{"Test", Value::array({"NONE"})}}));
  }
  for (const std::string& option : texts_at(draft.source, "security_opt")) {
    translate_security_option(draft, option);
  }
  translate_cpu_quota(draft);
  translate_mode(draft);
  translate_labels(draft);
  translate_devices(draft);
}

void choose_policies(Draft& draft) {
  choose_role(draft);
  choose_restart_policy(draft);
  shorten_outages(draft);
  if (!draft.service.is_job()) return choose_update_policy(draft);
  const std::string schedule = entry_at(draft.service.spec, "Labels", manager::kScheduleLabel);
  draft.service.decisions.push_back(schedule.empty()
                                        ? "runs to completion in each deployment"
                                        : "runs only on the schedule \"" + schedule + "\", in UTC");
  for (const char* key : {"deploy.update_config", "deploy.rollback_config"}) {
    if (!members_at(draft.source, key).empty())
      draft.stack.ignored.insert(key + std::string(" of a job"));
  }
}

}  // namespace shoal::cli::deploy
