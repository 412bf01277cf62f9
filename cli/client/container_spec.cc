#include "cli/client/container_spec.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <fstream>

#include "cli/client/endpoint_spec.h"
#include "cli/commands/duration.h"
#include "cli/commands/mount_flags.h"
#include "cli/commands/option_values.h"

namespace shoal::cli {
namespace {

constexpr char kDefaultNetwork[] = "bridge";

Status add_networks(const RunFlags& flags, containers::ContainerSpec& spec) {
  const bool own = std::any_of(flags.networks.begin(), flags.networks.end(), [](const auto& name) {
    return name == "host" || name == "none" || name.starts_with("container:");
  });
  if (own) {
    if (flags.networks.size() > 1) {
      return invalid_argument(
          "conflicting options: host, none and container:NAME exclude other "
          "networks");
    }
    const bool reached = !flags.ports.empty() || flags.publish_all || !flags.endpoint.ip.empty() ||
                         !flags.endpoint.aliases.empty();
    if (reached) {
      return invalid_argument("conflicting options: --network " + flags.networks.front() +
                              " with ports, an address or aliases, which it does not give: leave "
                              "them out");
    }
    spec.set_network_mode(flags.networks.front());
    put_names(flags.names, *spec.mutable_names());
    return ok_status();
  }
  for (const std::string& name : flags.networks) {
    spec.add_networks()->set_network(name == "default" ? kDefaultNetwork : name);
  }
  if (spec.networks().empty()) spec.add_networks()->set_network(kDefaultNetwork);
  common::EndpointSpec& first = *spec.mutable_networks(0)->mutable_spec();
  first = endpoint_spec(flags.endpoint);
  put_names(flags.names, *first.mutable_names());
  for (const std::string& port : flags.ports) first.add_ports(port);
  if (!flags.publish_all) return ok_status();
  for (const std::string& port : flags.exposed) first.add_ports(port);
  return ok_status();
}

Status add_restart(const std::string& text, containers::ContainerSpec& spec) {
  containers::RestartPolicy& policy = *spec.mutable_restart();
  const std::vector<std::string> parts = split_at(text, ':');
  if (text.empty() || text == "no") return ok_status();
  if (text == "always") {
    policy.set_condition(containers::RestartPolicy::ALWAYS);
  } else if (text == "unless-stopped") {
    policy.set_condition(containers::RestartPolicy::UNLESS_STOPPED);
  } else if (parts.front() == "on-failure" && parts.size() <= 2) {
    policy.set_condition(containers::RestartPolicy::ON_FAILURE);
    if (parts.size() == 1) return ok_status();
    const Result<uint32_t> retries = parse_unsigned("--restart", parts[1]);
    if (!retries) return invalid_argument("maximum retry count must be an integer: on-failure:3");
    policy.set_most_retries(*retries);
  } else {
    return invalid_argument("invalid restart policy: unknown policy '" + text +
                            "'; use one of 'no', 'always', 'on-failure', or 'unless-stopped'");
  }
  return ok_status();
}

Status add_limits(const RunFlags& flags, containers::ContainerSpec& spec) {
  containers::Resources& limits = *spec.mutable_resources();
  if (!flags.memory.empty()) limits.set_memory(SHOAL_TRY(parse_bytes(flags.memory)));
  if (!flags.shm_size.empty()) limits.set_shm_bytes(SHOAL_TRY(parse_bytes(flags.shm_size)));
  if (!flags.cpus.empty()) limits.set_nano_cpus(SHOAL_TRY(parse_cpus("--cpus", flags.cpus)));
  limits.set_cpu_shares(flags.cpu_shares);
  limits.set_pids(std::max<int64_t>(0, flags.pids_limit));
  limits.set_cpuset_cpus(flags.cpuset_cpus);
  return add_log_options(flags.log_options, spec);
}

}  // namespace

Result<std::optional<uint64_t>> parse_tail(const std::string& text) {
  if (text == "all") return std::optional<uint64_t>();
  uint64_t lines = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), lines);
  if (error == std::errc() && end == text.data() + text.size()) return std::optional(lines);
  return invalid_argument("--tail takes a number of lines, or all");
}

Result<containers::Ulimit> parse_ulimit(const std::string& text) {
  const size_t equals = text.find('=');
  const std::vector<std::string> numbers =
      split_at(equals == text.npos ? "" : std::string_view(text).substr(equals + 1), ':');
  std::vector<int64_t> limits;
  for (const std::string& number : numbers) {
    int64_t limit = 0;
    const auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), limit);
    if (error == std::errc() && end == number.data() + number.size()) limits.push_back(limit);
  }
  if (limits.size() != numbers.size() || limits.size() > 2) {
    return invalid_argument("invalid ulimit argument: " + text + ": give nofile=1024:2048");
  }
  containers::Ulimit out;
  out.set_name(text.substr(0, equals));
  out.set_soft(limits.front());
  out.set_hard(limits.back());
  return out;
}

Status add_log_options(const std::map<std::string, std::string>& options,
                       containers::ContainerSpec& spec) {
  for (const auto& [key, value] : options) {
    if (key == "max-size") {
      spec.set_log_max_bytes(static_cast<uint64_t>(SHOAL_TRY(parse_bytes(value))));
    } else if (key == "max-file") {
      spec.set_log_max_files(SHOAL_TRY(parse_unsigned(key, value)));
    } else {
      return invalid_argument("unknown log opt '" + key + "': max-size and max-file are known");
    }
  }
  return ok_status();
}

Status add_health(const HealthFlags& flags, containers::Health& health) {
  const auto set = [](const std::string& text, auto put) -> Status {
    if (!text.empty()) put(SHOAL_TRY(parse_duration(text)).count());
    return ok_status();
  };
  const bool said = !flags.test.empty() || !flags.interval.empty() || !flags.timeout.empty() ||
                    !flags.start_period.empty() || flags.retries != 0;
  if (flags.none && said) {
    return invalid_argument("--no-healthcheck conflicts with --health-* options");
  }
  if (flags.none) {
    health.Clear();
    health.set_none(true);
  } else if (said) {
    health.set_none(false);
  }
  if (!flags.test.empty()) {
    health.clear_test();
    health.add_test(flags.test);
    health.set_shell(true);
  }
  SHOAL_TRY(set(flags.interval, [&](int64_t time) { health.set_interval(time); }));
  SHOAL_TRY(set(flags.timeout, [&](int64_t time) { health.set_timeout(time); }));
  SHOAL_TRY(set(flags.start_period, [&](int64_t time) { health.set_start_period(time); }));
  if (flags.retries != 0) health.set_retries(flags.retries);
  return ok_status();
}

Status add_env(const std::vector<std::string>& variables,
               google::protobuf::RepeatedPtrField<std::string>& to) {
  for (const std::string& variable : variables) {
    if (variable.empty() || variable.front() == '=') {
      return invalid_argument("invalid environment variable: " + variable + ": give KEY=VALUE");
    }
    if (variable.find('=') != variable.npos) {
      *to.Add() = variable;
    } else if (const char* value = std::getenv(variable.c_str())) {
      *to.Add() = variable + "=" + value;
    }
  }
  return ok_status();
}

Result<containers::ContainerSpec> container_spec(const RunFlags& flags) {
  containers::ContainerSpec spec;
  spec.set_image(flags.image);
  spec.set_name(flags.name);
  spec.mutable_command()->Assign(flags.command.begin(), flags.command.end());
  if (flags.entrypoint) {
    spec.set_no_entrypoint(flags.entrypoint->empty());
    if (!flags.entrypoint->empty()) spec.add_entrypoint(*flags.entrypoint);
  }
  for (const std::string& path : flags.env_files) {
    std::ifstream file(path);
    if (!file) return not_found("cannot read the environment file " + path);
    std::vector<std::string> lines;
    for (std::string line; std::getline(file, line);) {
      const bool says = line.find_first_not_of(" \t\r") != line.npos && !line.starts_with('#');
      if (says) lines.push_back(line);
    }
    SHOAL_TRY(add_env(lines, *spec.mutable_env()));
  }
  SHOAL_TRY(add_env(flags.env, *spec.mutable_env()));
  for (const std::string& text : flags.volumes) *spec.add_mounts() = SHOAL_TRY(parse_volume(text));
  for (const std::string& text : flags.mounts) *spec.add_mounts() = SHOAL_TRY(parse_mount(text));
  for (const std::string& text : flags.tmpfs) *spec.add_mounts() = SHOAL_TRY(parse_tmpfs(text));
  SHOAL_TRY(add_networks(flags, spec));
  SHOAL_TRY(add_restart(flags.restart, spec));
  SHOAL_TRY(add_limits(flags, spec));
  SHOAL_TRY(add_health(flags.health, *spec.mutable_health()));
  spec.mutable_labels()->insert(flags.labels.begin(), flags.labels.end());
  spec.mutable_sysctls()->insert(flags.sysctls.begin(), flags.sysctls.end());
  spec.set_working_dir(flags.working_dir);
  spec.set_user(flags.user);
  spec.set_hostname(flags.names.hostname);
  spec.set_tty(flags.tty);
  spec.set_open_stdin(flags.interactive);
  spec.set_auto_remove(flags.auto_remove);
  spec.set_stop_signal(flags.stop_signal);
  if (flags.stop_timeout) spec.set_stop_timeout(*flags.stop_timeout);
  spec.mutable_cap_add()->Assign(flags.cap_add.begin(), flags.cap_add.end());
  spec.mutable_cap_drop()->Assign(flags.cap_drop.begin(), flags.cap_drop.end());
  spec.set_privileged(flags.privileged);
  spec.set_read_only(flags.read_only);
  spec.set_publish_all(flags.publish_all);
  for (const std::string& text : flags.ulimits) *spec.add_ulimits() = SHOAL_TRY(parse_ulimit(text));
  spec.set_init(flags.init);
  return spec;
}

}  // namespace shoal::cli
