#include "model/spec/container_rules.h"

#include <algorithm>
#include <array>
#include <csignal>

#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/container/capabilities.h"
#include "model/container/image_name.h"
#include "model/container/log_tag.h"
#include "model/container/long_names.h"
#include "model/container/name_rules.h"
#include "model/container/ulimit.h"
#include "model/mac_address.h"
#include "model/port.h"
#include "model/quote.h"
#include "model/settings/container_table.h"
#include "model/spec/container_checks.h"
#include "model/spec/log_config.h"

namespace shoal {
namespace {

constexpr int64_t kMinNanoCpus = 10'000'000;  // The kernel refuses a quota below 1 ms in 100 ms.
constexpr size_t kMaxVolumeName = 255;
constexpr int64_t kLeastMemory = 6 << 20;  // Docker's: less does not start
constexpr int64_t kMinCpuMicros = 1000;    // the kernel's range for a period, and its lowest quota
constexpr int64_t kMaxCpuPeriodMicros = 1'000'000;
constexpr int32_t kMaxOomScoreAdj = 1000;
constexpr uint32_t kHighestSignal = 64;
constexpr uint32_t kFirstRealTime = 34;  // as glibc and Docker count

constexpr std::array<std::pair<std::string_view, int>, 31> kSignals = {
    {{"HUP", SIGHUP},   {"INT", SIGINT},       {"QUIT", SIGQUIT}, {"ILL", SIGILL},
     {"TRAP", SIGTRAP}, {"ABRT", SIGABRT},     {"BUS", SIGBUS},   {"FPE", SIGFPE},
     {"KILL", SIGKILL}, {"USR1", SIGUSR1},     {"SEGV", SIGSEGV}, {"USR2", SIGUSR2},
     {"PIPE", SIGPIPE}, {"ALRM", SIGALRM},     {"TERM", SIGTERM}, {"STKFLT", SIGSTKFLT},
     {"CHLD", SIGCHLD}, {"CONT", SIGCONT},     {"STOP", SIGSTOP}, {"TSTP", SIGTSTP},
     {"TTIN", SIGTTIN}, {"TTOU", SIGTTOU},     {"URG", SIGURG},   {"XCPU", SIGXCPU},
     {"XFSZ", SIGXFSZ}, {"VTALRM", SIGVTALRM}, {"PROF", SIGPROF}, {"WINCH", SIGWINCH},
     {"IO", SIGIO},     {"PWR", SIGPWR},       {"SYS", SIGSYS}}};

Status check_memory_limits(const containers::Resources& limits) {
  const int64_t memory = limits.memory();
  if (memory != 0 && memory < kLeastMemory) {
    return invalid_argument("Minimum memory limit allowed is 6MB");
  }
  const int64_t swap = limits.memory_swap();
  if (swap > 0 && memory == 0) {
    return invalid_argument("You should always set the Memory limit when using Memoryswap limit");
  }
  if (swap != 0 && swap != -1 && swap < memory) {
    return invalid_argument(
        "Minimum memoryswap limit should be larger than memory limit: it counts memory and swap "
        "together");
  }
  const int64_t reservation = limits.memory_reservation();
  if (reservation != 0 && reservation < kLeastMemory) {
    return invalid_argument("Minimum memory reservation allowed is 6MB");
  }
  if (memory == 0 || reservation <= memory) return ok_status();
  return invalid_argument("Minimum memory limit can not be less than memory reservation limit");
}

Status check_cpu_limits(const containers::Resources& limits) {
  const int64_t cpus = limits.nano_cpus();
  const int64_t period = limits.cpu_period();
  const int64_t quota = limits.cpu_quota();
  if (cpus > 0 && cpus < kMinNanoCpus) {
    return invalid_argument("the CPU limit is too low: the minimum is 0.01 CPUs");
  }
  if (cpus > 0 && (period > 0 || quota > 0)) {
    return invalid_argument(std::string("Conflicting options: Nano CPUs and CPU ") +
                            (period > 0 ? "Period" : "Quota") + " cannot both be set");
  }
  if (period != 0 && (period < kMinCpuMicros || period > kMaxCpuPeriodMicros)) {
    return invalid_argument("invalid CPU period " + std::to_string(period) +
                            ": expected 1000 to 1000000 microseconds");
  }
  if (quota <= 0 || quota >= kMinCpuMicros) return ok_status();
  return invalid_argument("invalid CPU quota " + std::to_string(quota) +
                          ": expected at least 1000 microseconds, or -1 for no limit");
}

}  // namespace

Status check_ulimits(const containers::ContainerSpec& spec) {
  for (const containers::Ulimit& limit : spec.ulimits()) {
    SHOAL_TRY(check_ulimit(limit.name(), limit.soft(), limit.hard()));
  }
  return ok_status();
}

Status check_network(const containers::ContainerSpec& spec) {
  const std::string& mode = spec.network_mode();
  if (mode.empty()) return ok_status();
  if (mode != "host" && mode != "none" && !mode.starts_with("container:")) {
    return invalid_argument("unknown network mode \"" + mode +
                            "\": expected host, none or container:NAME");
  }
  if (!spec.networks().empty()) {
    return invalid_argument("conflicting options: --network " + mode +
                            " cannot be combined with another network");
  }
  if (!mode.starts_with("container:")) {
    SHOAL_TRY(checked_names(spec.names()));
    return ok_status();
  }
  const common::NameSettings& names = spec.names();
  if (names.servers_size() + names.search_size() + names.options_size() + names.hosts_size() > 0) {
    return invalid_argument("conflicting options: --network " + mode +
                            " with --dns, --dns-search, --dns-option or added hosts: remove them, "
                            "or mount a file at /etc/resolv.conf or /etc/hosts");
  }
  if (!spec.hostname().empty()) {
    return invalid_argument(
        "conflicting options: hostname and the network mode: remove --hostname when using "
        "--network container:NAME");
  }
  return ok_status();
}

// An attach would refuse these settings, but only when the container starts.
Status check_attachments(const containers::ContainerSpec& spec) {
  for (const std::string& port : spec.exposed()) SHOAL_TRY(parse_port_spec(port));
  if (!spec.network_mode().empty()) return ok_status();
  manager::NameSettings names = SHOAL_TRY(checked_names(spec.names()));
  names.hostname = spec.hostname();
  SHOAL_TRY(check_names(names, true));
  for (const containers::Attachment& attachment : spec.networks()) {
    SHOAL_TRY(checked_names(attachment.spec().names()));
    if (!attachment.spec().mac().empty()) SHOAL_TRY(parse_endpoint_mac(attachment.spec().mac()));
    for (const std::string& port : attachment.spec().ports()) SHOAL_TRY(parse_port_spec(port));
  }
  return ok_status();
}

// The OCI runtime sets only the kernel parameters of namespaces that the container owns.
Status check_sysctls(const containers::ContainerSpec& spec) {
  constexpr std::array<std::string_view, 9> kNamespaced = {
      "kernel.domainname", "kernel.msgmax", "kernel.msgmnb", "kernel.msgmni",         "kernel.sem",
      "kernel.shmall",     "kernel.shmmax", "kernel.shmmni", "kernel.shm_rmid_forced"};
  for (const auto& sysctl : spec.sysctls()) {
    std::string key = sysctl.first;
    std::ranges::replace(key, '/', '.');
    const bool network = key.starts_with("net.");
    if (network && spec.network_mode() == "host") {
      return invalid_argument("cannot set sysctl " + quote_input(key) +
                              " with --network host: remove --sysctl or use another network");
    }
    if (network || key.starts_with("fs.mqueue.") || std::ranges::count(kNamespaced, key) != 0) {
      continue;
    }
    return invalid_argument("sysctl " + quote_input(key) +
                            " is not allowed: a container can set net.*, fs.mqueue.*, kernel.msg*, "
                            "kernel.sem, kernel.shm* and kernel.domainname");
  }
  return ok_status();
}

Status check_command(const containers::ContainerSpec& spec) {
  if (!spec.no_entrypoint() || !spec.entrypoint().empty() || !spec.command().empty()) {
    return ok_status();
  }
  return invalid_argument(
      "No command specified: with an empty entrypoint, specify a command after the image name");
}

Status check_variables(const containers::ContainerSpec& spec) {
  for (const std::string& variable : spec.env()) {
    if (!variable.starts_with('=') && variable.find('\0') == variable.npos) continue;
    return invalid_argument("invalid environment variable " +
                            quote_input(variable.substr(0, variable.find('=') + 1)) +
                            ": expected KEY=VALUE without null bytes");
  }
  return ok_status();
}

Status check_oom_score(const containers::ContainerSpec& spec) {
  const int32_t score = spec.oom_score_adj();
  if (score >= -kMaxOomScoreAdj && score <= kMaxOomScoreAdj) return ok_status();
  return invalid_argument("Invalid value " + std::to_string(score) +
                          ", range for oom score adj is [-1000, 1000]");
}

Status check_container_name(const containers::ContainerSpec& spec) {
  const std::string& name = spec.name();
  if (name.empty() || (name.size() >= 2 && is_endpoint_name(name))) return ok_status();
  return invalid_argument(
      "Invalid container name (" + name.substr(0, 64) +
      "), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed, and the length must be 2 to 255");
}

Status check_image_reference(const containers::ContainerSpec& spec) {
  SHOAL_TRY(whole_image_name(spec.image()));
  return ok_status();
}

Status check_working_dir(const containers::ContainerSpec& spec) {
  if (spec.working_dir().empty() || spec.working_dir().starts_with('/')) return ok_status();
  return invalid_argument("the working directory '" + spec.working_dir() +
                          "' is invalid, it needs to be an absolute path");
}

Status check_stop_signal(const containers::ContainerSpec& spec) {
  if (!spec.stop_signal().empty()) SHOAL_TRY(parse_signal(spec.stop_signal()));
  return ok_status();
}

Status check_auto_remove(const containers::ContainerSpec& spec) {
  if (!spec.auto_remove() || spec.restart().condition() == containers::RestartPolicy::NO) {
    return ok_status();
  }
  return invalid_argument("conflicting options: cannot specify both --restart and --rm");
}

Status check_capabilities(const containers::ContainerSpec& spec) {
  SHOAL_TRY(capabilities({spec.cap_add().begin(), spec.cap_add().end()},
                         {spec.cap_drop().begin(), spec.cap_drop().end()}, spec.privileged()));
  return ok_status();
}

Status check_log_options(const containers::ContainerSpec& spec) {
  SHOAL_TRY(check_log_driver(spec.log_driver()));
  SHOAL_TRY(decode_log_options(spec.log_driver(), log_options_of(spec)));
  return check_log_tag(spec.log_tag());
}

Status check_annotations(const containers::ContainerSpec& spec) {
  if (!spec.annotations().contains("")) return ok_status();
  return invalid_argument(
      "invalid Annotations: the empty string is not permitted as an annotation key");
}

Status check_shm_size(const containers::ContainerSpec& spec) {
  if (spec.resources().shm_bytes() >= 0) return ok_status();
  return invalid_argument("SHM size can not be less than 0");
}

Status check_memory_and_cpus(const containers::ContainerSpec& spec) {
  return check_resources(spec.resources());
}

Status check_resources(const containers::Resources& limits) {
  SHOAL_TRY(check_cpu_limits(limits));
  return check_memory_limits(limits);
}

Result<uint32_t> parse_signal(const std::string& text) {
  const uint32_t number = parse_number<uint32_t>(text).value_or(0);
  if (number > 0 && number <= kHighestSignal) return number;
  std::string name = to_uppercase(text);
  if (name.starts_with("SIG")) name = name.substr(3);
  for (const auto& [known, signal] : kSignals) {
    if (known == name) return static_cast<uint32_t>(signal);
  }
  for (uint32_t offset = 0; offset <= kHighestSignal - kFirstRealTime; ++offset) {
    const std::string digits = std::to_string(offset);
    if (name == (offset == 0 ? "RTMIN" : "RTMIN+" + digits)) return kFirstRealTime + offset;
    if (name == (offset == 0 ? "RTMAX" : "RTMAX-" + digits)) return kHighestSignal - offset;
  }
  return invalid_argument("Invalid signal: " + text.substr(0, 32) +
                          ": expected a name such as TERM, or a number");
}

Status check_volume_name(const std::string& name) {
  const auto is_word = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  };
  const bool good = name.size() >= 2 && name.size() <= kMaxVolumeName && is_word(name.front()) &&
                    std::all_of(name.begin(), name.end(), [&](char c) {
                      return is_word(c) || c == '_' || c == '.' || c == '-';
                    });
  if (good) return ok_status();
  return invalid_argument("\"" + name.substr(0, 64) +
                          "\" includes invalid characters for a local volume name, only "
                          "\"[a-zA-Z0-9][a-zA-Z0-9_.-]\" are allowed, and the minimum length is 2. "
                          "If you intended to pass a host directory, use absolute path");
}

Result<manager::NameSettings> checked_names(const common::NameSettings& said) {
  manager::NameSettings names;
  for (const std::string& text : said.servers()) {
    const ZonedIp server = SHOAL_TRY(ZonedIp::parse(text));
    names.servers.push_back(server);
  }
  names.search.assign(said.search().begin(), said.search().end());
  names.options.assign(said.options().begin(), said.options().end());
  names.hosts.assign(said.hosts().begin(), said.hosts().end());
  SHOAL_TRY(check_names(names, true));
  return names;
}

Status check_container_spec(const containers::ContainerSpec& spec) {
  return settings::check_settings(settings::container_rows(), spec);
}

}  // namespace shoal
