#include "api/docker/containers/spec_input.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "base/codec/option_text.h"

namespace shoal::api::docker {
namespace {

constexpr int64_t kMinHealthNanos = 1'000'000;  // Docker's minimum
constexpr uint32_t kMaxFileMode = 07777;
// A body may hold thousands of unknown fields, and each warning is a line on the user's terminal.
constexpr size_t kMaxUnreadWarnings = 32;

// Docker's drivers that send logs elsewhere. Docker keeps a local copy for them too.
constexpr std::array<std::string_view, 7> kRemoteLogDrivers = {
    "awslogs", "fluentd", "gcplogs", "gelf", "journald", "splunk", "syslog"};

int64_t read_health_time(const JsonInput& health, const std::string& key) {
  const int64_t time = health[key].int64();
  if (time != 0 && time < kMinHealthNanos) {
    health.reject(key + " in Healthcheck cannot be less than 1ms");
  }
  return time;
}

void read_bind_options(const JsonInput& in, containers::Mount& out) {
  out.set_propagation(in["Propagation"].string());
  out.set_make_source(in["CreateMountpoint"].boolean());
  out.set_long_form(out.make_source());
  const bool writable = in["ReadOnlyNonRecursive"].boolean();
  const bool read_only = in["ReadOnlyForceRecursive"].boolean();
  if (writable && read_only) {
    in.reject("ReadOnlyNonRecursive and ReadOnlyForceRecursive cannot both be set");
  }
  if (in["NonRecursive"].boolean()) {
    out.set_bind_recursive("disabled");
  } else if (out.read_only() && (writable || read_only)) {
    out.set_bind_recursive(writable ? "writable" : "readonly");
  }
}

void read_volume_options(const JsonInput& in, containers::Mount& out) {
  out.set_no_copy(in["NoCopy"].boolean());
  for (const auto& [key, value] : in["Labels"].string_map()) {
    (*out.mutable_volume_labels())[key] = value;
  }
  out.set_volume_driver(in["DriverConfig"]["Name"].string());
  for (const auto& [key, value] : in["DriverConfig"]["Options"].string_map()) {
    (*out.mutable_volume_options())[key] = value;
  }
  if (in["Subpath"].has_value()) {
    in["Subpath"].reject("subpaths are not supported: mount the whole volume, or use a bind mount");
  }
}

void read_tmpfs_options(const JsonInput& in, containers::Mount& out) {
  out.set_tmpfs_bytes(in["SizeBytes"].uint64());
  out.set_tmpfs_mode(in["Mode"].uint32() & kMaxFileMode);
  // Each option is [FLAG] or [KEY, VALUE].
  for (const JsonInput& option : in["Options"].items()) {
    std::string text;
    for (const std::string& word : option.strings()) text += (text.empty() ? "" : "=") + word;
    out.add_tmpfs_options(text);
  }
}

void read_mount(const JsonInput& in, containers::Mount& out) {
  out.set_type(in["Type"].string());
  out.set_source(in["Source"].string());
  out.set_target(in["Target"].string());
  out.set_read_only(in["ReadOnly"].boolean());
  in["Consistency"].string();  // On Linux, every mount is fully consistent.
  const auto options = [&](const std::string& key, std::string_view type, const auto& read) {
    if (out.type() == type) return read(in[key], out);
    if (!in[key].has_value()) return;
    in.reject(key + " must not be specified on mount type \"" + out.type().substr(0, 32) + "\"");
  };
  options("BindOptions", "bind", read_bind_options);
  options("VolumeOptions", "volume", read_volume_options);
  options("TmpfsOptions", "tmpfs", read_tmpfs_options);
  if (out.type() == "tmpfs" && !out.source().empty()) {
    in["Source"].reject("a tmpfs mount must not have a source");
  }
}

// Returns false for an option that Shoal does not know.
bool read_log_option(const std::string& key, const JsonInput& in, containers::ContainerSpec& out) {
  const std::string text = in.string();
  if (key == "max-size") {
    const Result<int64_t> bytes = parse_bytes(text);
    if (!bytes || *bytes == 0) in.reject("expected a positive size such as 10m");
    if (bytes) out.set_log_max_bytes(static_cast<uint64_t>(*bytes));
  } else if (key == "max-file") {
    const Result<uint32_t> files = parse_unsigned(key, text);
    if (!files || *files == 0) in.reject("expected a positive number");
    if (files) out.set_log_max_files(*files);
  } else if (key == "tag") {
    out.set_log_tag(text);
  } else {
    return false;
  }
  (*out.mutable_log_options())[key] = text;
  return true;
}

}  // namespace

void read_health(const JsonInput& in, containers::Health& out) {
  const std::vector<std::string> test = in["Test"].strings();
  const std::string kind = test.empty() ? "" : test.front();
  if (kind == "NONE") {
    out.set_none(true);
  } else if ((kind == "CMD" || kind == "CMD-SHELL") && test.size() > 1) {
    out.set_shell(kind == "CMD-SHELL");
    out.mutable_test()->Assign(test.begin() + 1, test.end());
  } else if (!kind.empty()) {
    in["Test"].reject(R"(expected ["NONE"], ["CMD", ARGUMENT...] or ["CMD-SHELL", COMMAND])");
  }
  out.set_interval(read_health_time(in, "Interval"));
  out.set_timeout(read_health_time(in, "Timeout"));
  out.set_start_period(read_health_time(in, "StartPeriod"));
  out.set_start_interval(read_health_time(in, "StartInterval"));
  if (in["Retries"].int64() < 0) in.reject("Retries in Healthcheck cannot be negative");
  out.set_retries(in["Retries"].uint32());
}

void read_mounts(const JsonInput& in, containers::ContainerSpec& out) {
  for (const JsonInput& mount : in.items()) read_mount(mount, *out.add_mounts());
}

void read_ulimits(const JsonInput& in, containers::ContainerSpec& out) {
  for (const JsonInput& item : in.items()) {
    containers::Ulimit& limit = *out.add_ulimits();
    limit.set_name(item["Name"].string());
    limit.set_soft(item["Soft"].int64());
    limit.set_hard(item["Hard"].int64());
  }
}

bool is_log_driver(std::string_view name) {
  return name.empty() || name == "json-file" || name == "local" || name == "none" ||
         std::ranges::count(kRemoteLogDrivers, name) != 0;
}

void read_log_config(const JsonInput& driver, const JsonInput& options,
                     containers::ContainerSpec& out, std::vector<std::string>& warnings) {
  const std::string name = driver.string();
  if (!is_log_driver(name)) {
    driver.reject("log driver plugins are not supported: use json-file, local or none");
  } else if (std::ranges::count(kRemoteLogDrivers, name) != 0) {
    warnings.push_back("log driver " + name + " is not supported: the log stays on the host");
  } else {
    out.set_log_driver(name);
  }
  std::string ignored;
  for (const auto& [key, value] : options.members()) {
    if (!read_log_option(key, value, out)) ignored += (ignored.empty() ? "" : ", ") + key;
  }
  if (ignored.empty()) return;
  warnings.push_back("Shoal supports the log options max-size, max-file and tag, and ignores " +
                     ignored);
}

void read_endpoint(const JsonInput& in, common::EndpointSpec& out) {
  for (const std::string& alias : in["Aliases"].strings()) {
    if (std::ranges::count(out.aliases(), alias) == 0) out.add_aliases(alias);
  }
  for (const std::string& link : in["Links"].strings()) out.mutable_names()->add_links(link);
  const JsonInput ipam = in["IPAMConfig"];
  for (const char* key : {"IPv4Address", "IPv6Address"}) {
    if (std::string address = ipam[key].string(); !address.empty()) {
      out.add_addresses(std::move(address));
    }
  }
  for (const std::string& address : ipam["LinkLocalIPs"].strings()) out.add_link_local(address);
  for (const auto& [key, value] : in["DriverOpts"].string_map()) {
    (*out.mutable_driver_options())[key] = value;
  }
  const int64_t priority = in["GwPriority"].int64();
  out.set_gateway_priority(
      static_cast<int32_t>(std::clamp<int64_t>(priority, INT32_MIN, INT32_MAX)));
  // Next to an endpoint's ID, the address is the one that an earlier container was assigned.
  const std::string mac = in["MacAddress"].string();
  if (!in["EndpointID"].has_value()) out.set_mac(mac);
  for (const char* key : {"NetworkID", "Gateway", "IPAddress", "IPPrefixLen", "IPv6Gateway",
                          "GlobalIPv6Address", "GlobalIPv6PrefixLen", "DNSNames"}) {
    in[key].value();
  }
}

void read_resources(const JsonInput& in, containers::Resources& out) {
  using Limits = containers::Resources;
  constexpr std::pair<const char*, void (Limits::*)(int64_t)> kNumbers[] = {
      {"Memory", &Limits::set_memory},
      {"MemorySwap", &Limits::set_memory_swap},
      {"MemoryReservation", &Limits::set_memory_reservation},
      {"NanoCpus", &Limits::set_nano_cpus},
      {"CpuShares", &Limits::set_cpu_shares},
      {"CpuPeriod", &Limits::set_cpu_period},
      {"CpuQuota", &Limits::set_cpu_quota}};
  for (const auto& [key, set] : kNumbers) {
    if (const int64_t number = in[key].int64(); number != 0) (out.*set)(number);
  }
  for (const char* key : {"NanoCpus", "CpuShares"}) {
    if (in[key].int64() < 0) in[key].reject("the value must not be negative");
  }
  if (in["CpusetCpus"].has_value()) out.set_cpuset_cpus(in["CpusetCpus"].string());
  if (in["CpusetMems"].has_value()) out.set_cpuset_mems(in["CpusetMems"].string());
  if (const JsonInput pids = in["PidsLimit"]; pids.present()) {
    out.set_pids(pids.int64() > 0 ? pids.int64() : -1);
  }
}

void read_restart_policy(const JsonInput& in, containers::RestartPolicy& out) {
  using Policy = containers::RestartPolicy;
  const std::string name = in["Name"].string();
  if (name == "always") {
    out.set_condition(Policy::ALWAYS);
  } else if (name == "unless-stopped") {
    out.set_condition(Policy::UNLESS_STOPPED);
  } else if (name == "on-failure") {
    out.set_condition(Policy::ON_FAILURE);
  } else if (name.empty() || name == "no") {
    out.set_condition(Policy::NO);
  } else {
    in.reject("invalid restart policy: expected no, always, on-failure or unless-stopped");
  }
  const JsonInput retries = in["MaximumRetryCount"];
  if (retries.int64() < 0) {
    in.reject("invalid restart policy: maximum retry count cannot be negative");
  } else if (retries.has_value() && !name.empty() && name != "on-failure") {
    in.reject("invalid restart policy: maximum retry count can only be used with 'on-failure'");
  }
  out.set_most_retries(name == "on-failure" ? retries.uint32() : 0);
}

void warn_of_unread(const JsonInput& in, std::vector<std::string>& warnings) {
  const std::vector<std::string> paths = in.unread();
  for (size_t i = 0; i < std::min(paths.size(), kMaxUnreadWarnings); ++i) {
    warnings.push_back(paths[i] + " is not supported and is ignored");
  }
  if (paths.size() <= kMaxUnreadWarnings) return;
  warnings.push_back(std::to_string(paths.size() - kMaxUnreadWarnings) +
                     " more fields are not supported and are ignored");
}

}  // namespace shoal::api::docker
