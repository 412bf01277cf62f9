#include "node/process/options.h"

#include <CLI/CLI.hpp>

#include "base/codec/unicode.h"
#include "base/runtime/daemon_log.h"
#include "base/runtime/log_output.h"
#include "base/version/version.h"
#include "node/config/load.h"
#include "node/process/client_group.h"

namespace shoal::node {
namespace {

constexpr int kUsageExit = 2;

log::Level level_of(std::string_view name) {
  return name == "debug"   ? log::Level::kDebug
         : name == "warn"  ? log::Level::kWarn
         : name == "error" ? log::Level::kError
                           : log::Level::kInfo;
}

// A flag, and the key of the file that says the same.
struct Both {
  const CLI::Option* flag;
  std::string_view key;
  std::optional<std::string> Config::*member;
  std::string* value;
};

// As Docker's daemon does: which of two were to win is nobody's guess.
Status merge(const Config& config, const std::vector<Both>& all) {
  for (const Both& each : all) {
    const auto& said = config.*each.member;
    if (!said) continue;
    if (each.flag->count() > 0) {
      return invalid_argument(
          std::string(each.key) +
          " is specified both as a flag and in the configuration file: remove one of them");
    }
    *each.value = *said;
  }
  return ok_status();
}

// `file` empty: the default one, if it is there.
Result<Config> config_of(std::string& file) {
  const bool named = !file.empty();
  if (!named) file = kDefaultConfigFile;
  auto config = load_config(file);
  if (config || named || config.error().code != ErrorClass::kNotFound) return config;
  file.clear();
  return Config();
}

}  // namespace

log::Level log_level_of(const Config& config) { return level_of(config.log_level.value_or("")); }

void report_failure(const Error& error, bool json_logs) {
  if (!json_logs) {
    const std::string priority = log::is_stderr_the_journal() ? "<3>" : "";
    log::write_raw(priority + "shoald: " + escape_line(error.message) + "\n");
    return;
  }
  log::use_json();
  log::error("shoald", "exiting error={}", error.message);
}

std::optional<Options> parse_options(int argc, char** argv, int& exit_code) {
  Options options;
  CLI::App app("shoald: the Shoal daemon, which runs this host's containers and networks",
               "shoald");
  std::string level = "info";
  auto* state_dir =
      app.add_option("--state-dir", options.paths.state_dir, "Directory for persistent state")
          ->capture_default_str();
  auto* run_dir =
      app.add_option("--run-dir", options.paths.run_dir,
                     "Directory for runtime state, such as the namespaces of overlay networks")
          ->capture_default_str();
  auto* socket =
      app.add_option("--socket", options.paths.socket,
                     "Socket for `shoal` commands (default: shoal.sock in the run directory)");
  auto* resolv_conf = app.add_option("--resolv-conf", options.paths.resolv_conf,
                                     "resolv.conf file with the DNS servers for external names")
                          ->capture_default_str();
  auto* containerd =
      app.add_option("--containerd", options.paths.containerd, "Path to containerd's socket")
          ->capture_default_str();
  auto* containers_dir =
      app.add_option("--containers-dir", options.paths.containers_dir,
                     "Directory for container logs and volumes; containerd must see the same path "
                     "(default: containers in the state directory)");
  std::string group_name = kDefaultGroup;
  auto* group = app.add_option("-G,--group", group_name,
                               "Group that may use the socket, which is equivalent to root access; "
                               "\"\" allows only root")
                    ->capture_default_str();
  app.add_option(
      "--config-file", options.config_file,
      "Configuration file: TOML, or Docker's daemon.json if the name ends in .json (default: " +
          std::string(kDefaultConfigFile) + ", if it exists)");
  bool check = false;
  auto* check_flag =
      app.add_flag("--check-config,--validate", check, "Validate the configuration file and exit");
  auto* cleanup = app.add_flag(
      "--cleanup", options.cleanup,
      "Stop all containers, remove Shoal's networks and rules from the kernel, and exit; "
      "the stored state is kept");
  auto* stop = app.add_flag("--stop-containers", options.stop_containers,
                            "Stop all containers for a shutdown of the host, and exit; none starts "
                            "until the next boot");
  auto* resume = app.add_flag("--resume-containers", options.resume_containers,
                              "Let containers start again after --stop-containers, and exit");
  auto* close_kept = app.add_flag("--close-kept-ports", options.close_kept_ports,
                                  "Close the published ports that an upgrade kept open against the "
                                  "host's firewall, and exit");
  auto* log_level = app.add_option("--log-level", level, "Logging level")
                        ->check(CLI::IsMember({"debug", "info", "warn", "error"}))
                        ->capture_default_str();
  std::string format = "text";
  auto* log_format = app.add_option("--log-format", format, "Logging format")
                         ->check(CLI::IsMember({"text", "json"}))
                         ->capture_default_str();
  std::string metrics;
  auto* metrics_addr =
      app.add_option("--metrics-addr", metrics,
                     "Serve Prometheus metrics at this IP:PORT (default: no metrics)")
          ->check([](const std::string& text) {
            const auto address = parse_metrics_addr(text);
            return address ? std::string() : address.error().message;
          });
  // To see renewals within minutes: an environment variable, so that nobody sets it by accident.
  int64_t shortest_seconds =
      std::chrono::duration_cast<std::chrono::seconds>(kShortestCertExpiry).count();
  app.add_option("--shortest-cert-expiry", shortest_seconds)
      ->envname("SHOAL_SHORTEST_CERT_EXPIRY")
      ->check(CLI::PositiveNumber)
      ->group("");
  app.set_version_flag("--version", "shoald " + version_and_commit());
  try {
    app.parse(argc, argv);
    if (check && options.cleanup) {
      throw CLI::ValidationError("--cleanup", "cannot be combined with --check-config");
    }
    for (const CLI::Option* action : {stop, resume, close_kept}) {
      for (const CLI::Option* other : {check_flag, cleanup, stop, close_kept}) {
        if (other == action || action->count() == 0 || other->count() == 0) continue;
        throw CLI::ValidationError(action->get_name(),
                                   "cannot be combined with " + other->get_name());
      }
    }
    if (options.paths.resolv_conf == "-") {
      throw CLI::ValidationError("--resolv-conf",
                                 "cannot watch standard input for changes: name a file");
    }
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) {  // --help, --version
      exit_code = app.exit(error);
      return std::nullopt;
    }
    std::cerr << "shoald: " << escape_line(error.what()) << "\nRun 'shoald --help' for usage.\n";
    exit_code = kUsageExit;
    return std::nullopt;
  }
  auto config = config_of(options.config_file);
  if (!config && (options.stop_containers || options.resume_containers)) {
    // A typing error in the file must not turn a reboot into a crash.
    log::warn("shoald", "continuing without the configuration file error={}",
              config.error().message);
    config = Config();
  }
  Paths& paths = options.paths;
  const Status merged =
      !config
          ? Status(config.error())
          : merge(*config, {{state_dir, "state-dir", &Config::state_dir, &paths.state_dir},
                            {run_dir, "run-dir", &Config::run_dir, &paths.run_dir},
                            {socket, "socket", &Config::socket, &paths.socket},
                            {resolv_conf, "resolv-conf", &Config::resolv_conf, &paths.resolv_conf},
                            {containerd, "containerd", &Config::containerd, &paths.containerd},
                            {containers_dir, "containers-dir", &Config::containers_dir,
                             &paths.containers_dir},
                            {group, "group", &Config::group, &group_name},
                            {log_level, "log-level", &Config::log_level, &level},
                            {log_format, "log-format", &Config::log_format, &format},
                            {metrics_addr, "metrics-addr", &Config::metrics_addr, &metrics}});
  if (!merged) {
    report_failure(merged.error(), format == "json" || (config && config->log_format == "json"));
    exit_code = kFailureExit;
    return std::nullopt;
  }
  options.config = std::move(*config);
  if (log_level->count() > 0) options.log_level_flag = level;
  if (group->count() > 0 || options.config.group) options.group = group_name;
  if (check) {
    for (const std::string& note : options.config.notes) std::cout << "warning: " << note << "\n";
    std::cout << (options.config_file.empty() ? "no configuration file: using the defaults"
                                              : options.config_file + ": configuration OK")
              << "\n";
    exit_code = 0;
    return std::nullopt;
  }
  if (socket->count() == 0 && !options.config.socket)
    options.paths.socket = options.paths.run_dir + "/shoal.sock";
  if (paths.containers_dir.empty()) paths.containers_dir = paths.state_dir + "/containers";
  if (options.paths.state_dir.empty() || options.paths.run_dir.empty()) {
    std::cerr << "shoald: " << state_dir->get_name() << " and --run-dir must not be empty\n";
    exit_code = kUsageExit;
    return std::nullopt;
  }
  options.log_level = level_of(level);
  options.json_logs = format == "json";
  options.metrics_addr = *parse_metrics_addr(metrics);  // The flag and the key were validated.
  options.shortest_cert_expiry = std::chrono::seconds(shortest_seconds);
  exit_code = 0;
  return options;
}

}  // namespace shoal::node
