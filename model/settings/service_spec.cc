#include "model/settings/service_spec.h"

#include <strings.h>

#include <algorithm>
#include <charconv>
#include <sstream>

#include "model/settings/container_json.h"
#include "model/settings/container_table.h"

namespace shoal::api::docker {
namespace {

constexpr int64_t kNanosPerSecond = 1'000'000'000;
constexpr int64_t kDefaultStopSeconds = 10;
constexpr int64_t kDefaultRestartDelay = 5 * kNanosPerSecond;
constexpr int64_t kDefaultMonitor = 5 * kNanosPerSecond;
// Docker accepts limits from the first value, but the kernel enforces none below the second.
constexpr int64_t kMinAcceptedNanoCpus = 1'000'000;
constexpr int64_t kMinEnforcedNanoCpus = 10'000'000;

bool has_prefix_in_any_case(const std::string& text, std::string_view prefix) {
  return text.size() >= prefix.size() &&
         strncasecmp(text.data(), prefix.data(), prefix.size()) == 0;
}

// Returns the index of the value in `choices`.
int read_choice(const JsonInput& in, std::initializer_list<std::string_view> choices) {
  const std::string text = in.string();
  std::string expected;
  int index = 0;
  for (const std::string_view choice : choices) {
    if (text.size() == choice.size() && has_prefix_in_any_case(text, choice)) return index;
    expected.append(index++ == 0 ? "" : ", ").append(choice);
  }
  if (!text.empty())
    in.reject("invalid value \"" + text.substr(0, 64) + "\": expected " + expected);
  return 0;
}

void read_texts(const JsonInput& in, google::protobuf::RepeatedPtrField<std::string>& out) {
  for (std::string& text : in.strings()) out.Add(std::move(text));
}

void read_text_map(const JsonInput& in, google::protobuf::Map<std::string, std::string>& out) {
  const std::map<std::string, std::string> map = in.string_map();
  out.insert(map.begin(), map.end());
}

// Marks the value as read. It still comes back from inspect.
void warn_of_ignored(const JsonInput& in, const std::string& why, TranslatedSpec& out) {
  if (in.has_value()) out.warnings.push_back(in.path() + " is ignored: " + why);
  in.value();
}

void read_privileges(const JsonInput& in, TranslatedSpec& out) {
  containers::ContainerSpec& container = out.container;
  if (in["NoNewPrivileges"].boolean()) container.add_security_options("no-new-privileges");
  const JsonInput seccomp = in["Seccomp"];
  const int mode = read_choice(seccomp["Mode"], {"default", "unconfined", "custom"});
  if (mode == 1) container.add_security_options("seccomp=unconfined");
  if (mode == 2) container.add_security_options("seccomp=" + seccomp["Profile"].bytes());
  if (read_choice(in["AppArmor"]["Mode"], {"default", "disabled"}) == 1) {
    container.add_security_options("apparmor=unconfined");
  }
  const JsonInput selinux = in["SELinuxContext"];
  const bool disabled = selinux["Disable"].boolean();
  for (const char* key : {"User", "Role", "Type", "Level"}) {
    if (!selinux[key].has_value() || disabled) continue;
    selinux[key].reject("Shoal does not set SELinux labels: remove the label, or use AppArmor");
  }
  warn_of_ignored(in["CredentialSpec"], "it applies only to Windows", out);
}

// Each entry is a line of /etc/hosts: "ADDRESS NAME [ALIAS...]".
void read_hosts(const JsonInput& in, common::NameSettings& names) {
  for (const std::string& line : in.strings()) {
    std::istringstream words(line);
    std::string address;
    words >> address;
    const int before = names.hosts_size();
    for (std::string name; words >> name;) names.add_hosts(name.append(":").append(address));
    if (names.hosts_size() != before) continue;
    in.reject("invalid entry \"" + line.substr(0, 64) + "\": expected \"ADDRESS NAME [ALIAS...]\"");
  }
}

void read_stop_grace_period(const JsonInput& in, containers::ContainerSpec& out) {
  if (!in.present()) return;
  const int64_t nanos = in.int64();
  const int64_t seconds = nanos / kNanosPerSecond + (nanos % kNanosPerSecond > 0 ? 1 : 0);
  if (nanos < 0 || seconds > UINT32_MAX) return in.reject("the duration is out of range");
  if (seconds != kDefaultStopSeconds) out.set_stop_timeout(static_cast<uint32_t>(seconds));
}

uint32_t read_owner(const JsonInput& in) {
  const std::string text = in.string();
  const char* const end = text.data() + text.size();
  uint32_t id = 0;
  const auto [stop, error] = std::from_chars(text.data(), end, id);
  if (!text.empty() && (error != std::errc() || stop != end)) in.reject("expected a numeric ID");
  return id;
}

void read_files(const JsonInput& in, services::FileKind kind, TranslatedSpec& out) {
  const std::string noun = kind == services::SECRET ? "Secret" : "Config";
  for (const JsonInput& item : in.items()) {
    const JsonInput file = item["File"];
    if (!file.present()) {
      if (!item["Runtime"].present()) item.reject("the reference needs a File");
      warn_of_ignored(item, "a config with a Runtime target applies only to Windows", out);
      continue;
    }
    services::FileUse& use = *out.spec.mutable_task()->add_files();
    use.set_kind(kind);
    use.set_file_id(item[noun + "ID"].string());
    use.set_name(item[noun + "Name"].string());
    if (use.file_id().empty()) use.set_file_id(use.name());
    if (use.file_id().empty()) item.reject("the reference needs an ID or a name");
    std::string target = file["Name"].string();
    if (target.empty()) target = use.name();
    const bool relative = !target.empty() && !target.starts_with('/');
    if (relative) target.insert(0, kind == services::SECRET ? "/run/secrets/" : "/");
    use.set_target(target);
    use.set_uid(read_owner(file["UID"]));
    use.set_gid(read_owner(file["GID"]));
    use.set_mode(file["Mode"].uint32());
  }
}

// In a stack file, `volumes: [NAME]` is an anonymous volume with the relative target NAME. Docker
// accepts such a service.
void anchor_task_mounts(TranslatedSpec& out) {
  for (containers::Mount& mount : *out.container.mutable_mounts()) {
    const std::string& target = mount.target();
    if (mount.type() != "volume" || !mount.source().empty() || target.empty() ||
        target.starts_with('/') || target.starts_with("{{")) {
      continue;
    }
    mount.set_target("/" + target);
    out.warnings.push_back("an anonymous volume has a relative target, and is mounted at " +
                           mount.target().substr(0, 128));
  }
}

void read_container_spec(const JsonInput& in, TranslatedSpec& out) {
  containers::ContainerSpec& container = out.container;
  out.spec.mutable_task()->set_image(in["Image"].string());
  read_privileges(in["Privileges"], out);
  anchor_task_mounts(out);
  read_stop_grace_period(in["StopGracePeriod"], container);
  container.mutable_health();
  read_hosts(in["Hosts"], *container.mutable_names());
  read_files(in["Secrets"], services::SECRET, out);
  read_files(in["Configs"], services::CONFIG, out);
  if (in["Isolation"].string() != "default") {
    warn_of_ignored(in["Isolation"], "it applies only to Windows", out);
  }
}

void read_task_resources(const JsonInput& in, TranslatedSpec& out) {
  containers::Resources& resources = *out.container.mutable_resources();
  const int64_t cpus = resources.nano_cpus();
  const bool too_low = cpus >= kMinAcceptedNanoCpus && cpus < kMinEnforcedNanoCpus;
  if (too_low) out.warnings.emplace_back("the CPU limit is raised to the minimum of 0.01 CPUs");
  resources.set_nano_cpus(too_low ? kMinEnforcedNanoCpus : cpus);
  const JsonInput reserved = in["Reservations"];
  out.spec.mutable_task()->set_reserved_nano_cpus(reserved["NanoCPUs"].int64());
  out.spec.mutable_task()->set_reserved_memory(reserved["MemoryBytes"].int64());
  warn_of_ignored(reserved["GenericResources"],
                  "nodes advertise no generic resources; use node labels and constraints", out);
}

void read_task_restart(const JsonInput& in, services::Restart& out) {
  out.set_condition(static_cast<services::Restart::Condition>(
      read_choice(in["Condition"], {"any", "none", "on-failure"})));
  out.set_delay(in["Delay"].present() ? in["Delay"].int64() : kDefaultRestartDelay);
  out.set_most_attempts(in["MaxAttempts"].uint32());
  out.set_window(in["Window"].int64());
}

void read_placement(const JsonInput& in, TranslatedSpec& out) {
  services::Placement& placement = *out.spec.mutable_task()->mutable_placement();
  read_texts(in["Constraints"], *placement.mutable_constraints());
  for (const JsonInput& preference : in["Preferences"].items()) {
    const JsonInput descriptor = preference["Spread"]["SpreadDescriptor"];
    const std::string text = descriptor.string();
    if (has_prefix_in_any_case(text, "node.labels.") ||
        has_prefix_in_any_case(text, "engine.labels.")) {
      placement.add_spread(text);
    } else {
      warn_of_ignored(descriptor, "expected node.labels.NAME", out);
    }
  }
  placement.set_most_per_node(in["MaxReplicas"].uint32());
  for (const JsonInput& platform : in["Platforms"].items()) {
    placement.add_platforms(platform["OS"].string() + "/" + platform["Architecture"].string());
  }
}

void read_task_networks(const JsonInput& in, TranslatedSpec& out) {
  const std::vector<JsonInput> items = in.items();
  for (const JsonInput& item : items) {
    const std::string target = item["Target"].string();
    if (is_predefined_network(target)) {
      if (items.size() > 1) in.reject("network " + target + " excludes other networks");
      // A task without networks is on the default bridge.
      if (target != "bridge") out.container.set_network_mode(target);
      // `docker stack deploy` adds the service's short name to every network.
      item["Aliases"].value();
      continue;
    }
    services::NetworkUse& use = *out.spec.mutable_task()->add_networks();
    use.set_network_id(target);
    read_texts(item["Aliases"], *use.mutable_aliases());
    for (const auto& [key, value] : item["DriverOpts"].members()) {
      if (key.starts_with("com.docker.network.endpoint.")) {
        (*use.mutable_driver_options())[key] = value.string();
      } else {
        warn_of_ignored(value, "the overlay driver has no such option", out);
      }
    }
  }
}

void read_task_template(const JsonInput& in, TranslatedSpec& out) {
  if (in["Runtime"].string() != "container") {
    in["Runtime"].reject("unsupported runtime: Shoal runs only containers");
  }
  if (!in["ContainerSpec"].present()) in.reject("a service needs a ContainerSpec");
  read_container_spec(in["ContainerSpec"], out);
  read_task_resources(in["Resources"], out);
  read_task_restart(in["RestartPolicy"], *out.spec.mutable_task()->mutable_restart());
  read_placement(in["Placement"], out);
  read_task_networks(in["Networks"], out);
  out.spec.mutable_task()->set_force(in["ForceUpdate"].uint64());
}

void read_service_mode(const JsonInput& in, services::ServiceSpec& out) {
  if (in.members().size() > 1) in.reject("must specify only one service mode");
  if (in["Global"].present()) {
    out.set_mode(services::GLOBAL);
  } else if (in["GlobalJob"].present()) {
    out.set_mode(services::GLOBAL_JOB);
  } else if (const JsonInput job = in["ReplicatedJob"]; job.present()) {
    out.set_mode(services::REPLICATED_JOB);
    out.set_most_concurrent(job["MaxConcurrent"].uint32());
    out.set_replicas(job["TotalCompletions"].uint32());
  } else {
    out.set_replicas(in["Replicated"]["Replicas"].uint32());
  }
}

void read_update_config(const JsonInput& in, services::UpdateConfig& out) {
  const uint64_t parallelism = in.present() ? in["Parallelism"].uint64() : 1;
  out.set_parallelism(static_cast<uint32_t>(std::min<uint64_t>(parallelism, UINT32_MAX)));
  out.set_delay(in["Delay"].int64());
  out.set_monitor(in["Monitor"].has_value() ? in["Monitor"].int64() : kDefaultMonitor);
  out.set_on_failure(static_cast<services::UpdateConfig::Action>(
      read_choice(in["FailureAction"], {"pause", "continue", "rollback"})));
  out.set_most_failures(in["MaxFailureRatio"].number());
  out.set_start_first(read_choice(in["Order"], {"stop-first", "start-first"}) == 1);
}

void read_endpoint_spec(const JsonInput& in, services::ServiceSpec& out) {
  const bool dnsrr = read_choice(in["Mode"], {"vip", "dnsrr"}) == 1;
  // A job has no DNS name in either mode.
  const bool job = out.mode() == services::REPLICATED_JOB || out.mode() == services::GLOBAL_JOB;
  if (dnsrr && !job) out.set_endpoint_mode(services::DNSRR);
  for (const JsonInput& item : in["Ports"].items()) {
    services::Port& port = *out.add_ports();
    item["Name"].value();  // It only describes the port.
    port.set_protocol(
        static_cast<services::Protocol>(read_choice(item["Protocol"], {"tcp", "udp", "sctp"})));
    port.set_target(item["TargetPort"].uint32());
    port.set_published(item["PublishedPort"].uint32());
    port.set_mode(
        static_cast<services::PublishMode>(read_choice(item["PublishMode"], {"ingress", "host"})));
  }
}

}  // namespace

TranslatedSpec translate_spec(const Value& spec) {
  TranslatedSpec out;
  const Result<JsonInput> parsed = JsonInput::parse(spec.json());
  if (!parsed) {
    out.status = parsed.error();
    return out;
  }
  const JsonInput& in = *parsed;
  out.spec.set_name(in["Name"].string());
  read_text_map(in["Labels"], *out.spec.mutable_labels());
  out.status =
      settings::container_table().read(settings::Form::kService, in, out.container, out.warnings);
  if (!out.status) return out;
  read_task_template(in["TaskTemplate"], out);
  read_service_mode(in["Mode"], out.spec);
  read_update_config(in["UpdateConfig"], *out.spec.mutable_update());
  read_update_config(in["RollbackConfig"], *out.spec.mutable_rollback());
  read_endpoint_spec(in["EndpointSpec"], out.spec);
  warn_of_ignored(in["Networks"], "TaskTemplate.Networks takes precedence", out);
  settings::warn_of_unread(in, out.warnings);
  out.status = in.status();
  return out;
}

}  // namespace shoal::api::docker
