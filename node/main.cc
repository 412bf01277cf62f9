// shoald: one per host. See node/README.md.
#include <absl/synchronization/mutex.h>
#include <google/protobuf/stubs/logging.h>
#include <grpc/support/log.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "api/backend/deferred_releases.h"
#include "api/docker/http/server.h"
#include "api/docker/read_only/routes.h"
#include "api/docker/routes.h"
#include "api/grpc/local_server.h"
#include "api/libnetwork/plugin.h"
#include "api/metrics/endpoint.h"
#include "base/rpc/callback_threads.h"
#include "base/runtime/allocation_cache.h"
#include "base/runtime/daemon_log.h"
#include "base/runtime/files.h"
#include "base/runtime/log_output.h"
#include "base/runtime/stall_meter.h"
#include "base/runtime/system_ports.h"
#include "base/version/version.h"
#include "containers/builds/build_runtime.h"
#include "diagnose/observe/live_swarm.h"
#include "node/config/load.h"
#include "node/host/cleanup.h"
#include "node/host/kept_ports.h"
#include "node/host/limit_watch.h"
#include "node/host/stop_containers.h"
#include "node/node.h"
#include "node/process/client_group.h"
#include "node/process/daemon_locks.h"
#include "node/process/options.h"
#include "node/process/proxy_environment.h"
#include "node/process/systemd_notifier.h"
#include "node/routes/bugreport.h"
#include "node/state_tool/state_main.h"
#include "vxlan/filter/ingress_table.h"
#include "worker/host/local/book.h"
#include "worker/host/local/predefined.h"
#include "worker/kernel/firewall_watch.h"
#include "worker/kernel/probe.h"

namespace shoal::node {
namespace {

constexpr char kLog[] = "shoald";
// The status line of `systemctl status` is at most this old.
constexpr std::chrono::seconds kStatusInterval{2};

// What a host lacks may be loaded later, and until then attaches say what is missing. A capability
// does not come.
Result<MissingFeatures> probe() {
  MissingFeatures out;
  for (const worker::MissingFeature& feature : worker::probe_features()) {
    if (feature.name.starts_with("cap_")) return permission_denied(feature.sentence);
    out.names.push_back(feature.name);
    if (!feature.needed) {
      log::info(kLog, "an optional kernel feature is missing feature={} error={}", feature.name,
                feature.sentence);
      continue;
    }
    log::warn(kLog, "a required kernel feature is missing feature={} error={}", feature.name,
              feature.sentence);
    out.sentences.push_back(feature.sentence);
  }
  return out;
}

// Each connection, namespace and timer is a descriptor; the usual soft limit of 1024 is for
// programs that select().
void raise_descriptor_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= limit.rlim_max) return;
  limit.rlim_cur = limit.rlim_max;
  if (setrlimit(RLIMIT_NOFILE, &limit) != 0) {
    log::warn(kLog, "cannot raise the limit of open files limit={}", limit.rlim_max);
  }
}

// What strangers send to the ports is counted, not logged: the libraries would write a line for
// each connection that is no TLS and each message that is none, and let anybody fill the disk.
void silence_libraries() {
  setenv("GRPC_VERBOSITY", "NONE", 0);
  google::protobuf::SetLogHandler(nullptr);
}

// Routes the lines that would go to stderr directly through the log, so that all lines have one
// format and none of them blocks.
void start_logging(const Options& options) {
  log::set_level(options.log_level);
  if (options.json_logs) log::use_json();
  log::start_writer();
  // gRPC logs only if GRPC_VERBOSITY asks for it.
  gpr_set_log_function([](gpr_log_func_args* line) {
    log::write(line->severity == GPR_LOG_SEVERITY_ERROR ? log::Level::kError : log::Level::kInfo,
               "grpc", line->message);
  });
}

// `current` is the configuration file as it was read last.
void record_effective_settings(const Options& options, Config current) {
  Config started = options.config;
  started.group = options.group;
  started.log_format = options.json_logs ? "json" : "text";
  if (options.metrics_addr) started.metrics_addr = options.metrics_addr->str();
  if (options.log_level_flag) current.log_level = options.log_level_flag;
  record_settings(options.paths, started, current);
}

// Debian builds Abseil with its search for lock cycles on, which costs gRPC a graph look-up for
// each lock it takes.
void end_deadlock_search() { absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore); }

// Blocked in every thread; read by main alone.
sigset_t block_signals() {
  std::signal(SIGPIPE, SIG_IGN);
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  return signals;
}

// A file that is wrong changes nothing.
void reload(const Options& options, Node& node) {
  const std::string file = options.config_file.empty() ? kDefaultConfigFile : options.config_file;
  const Result<Config> config = load_config(file);
  if (!config && options.config_file.empty() && config.error().code == ErrorClass::kNotFound) {
    return log::info(kLog, "configuration not reloaded because the file does not exist file={}",
                     file);
  }
  if (!config) {
    return log::error(kLog, "configuration not reloaded error={}", config.error().message);
  }
  if (options.log_level_flag && config->log_level) {
    return log::error(kLog,
                      "configuration not reloaded because log-level is also set by a flag: remove "
                      "it from the file");
  }
  for (const std::string& key : fixed_differences(options.config, *config)) {
    log::warn(kLog, "a changed option takes effect only after a restart of shoald option={}", key);
  }
  for (const std::string& note : config->notes) log::warn(kLog, "{}", note);
  node.configure(*config);
  record_effective_settings(options, *config);
  if (!options.log_level_flag) log::set_level(log_level_of(*config));
  log::info(kLog, "reloaded the configuration file={}", file);
}

// Returns the next of `signals`, or -1 if none arrives before `deadline`.
int wait_for_signal(const sigset_t& signals, std::chrono::steady_clock::time_point deadline) {
  const std::chrono::nanoseconds left = deadline - std::chrono::steady_clock::now();
  const int64_t nanoseconds = std::max<int64_t>(left.count(), 0);
  const timespec timeout{nanoseconds / std::nano::den, nanoseconds % std::nano::den};
  return sigtimedwait(&signals, nullptr, &timeout);
}

// Handles SIGHUP and reports to systemd until SIGTERM or SIGINT arrives, and returns that signal.
int serve(const Options& options, const sigset_t& signals, Node& node, SystemdNotifier& systemd) {
  const auto now = [] { return std::chrono::steady_clock::now(); };
  const auto watchdog = systemd.watchdog_interval();
  auto next_keep_alive = now();
  while (true) {
    auto deadline = now() + kStatusInterval;
    if (watchdog) deadline = std::min(deadline, next_keep_alive);
    const int signal =
        systemd.enabled() ? wait_for_signal(signals, deadline) : sigwaitinfo(&signals, nullptr);
    if (signal == SIGTERM || signal == SIGINT) return signal;
    if (signal == SIGHUP) reload(options, node);
    if (!systemd.enabled()) continue;
    // summary() waits for the strand, so the watchdog expires if the strand hangs.
    systemd.set_status(node.summary());
    if (watchdog && now() >= next_keep_alive) {
      systemd.keep_alive();
      next_keep_alive = now() + *watchdog;
    }
  }
}

Result<std::unique_ptr<api::docker::Server>> open_docker_api(const Paths& paths,
                                                             const ClientGroup& group,
                                                             bool read_only) {
  namespace docker = api::docker;
  const std::string socket = read_only ? paths.read_only_socket() : paths.docker_socket();
  if (std::filesystem::path(paths.socket).lexically_normal() ==
      std::filesystem::path(socket).lexically_normal()) {
    return invalid_argument("--socket " + paths.socket +
                            " is the Docker API's socket: choose another name");
  }
  auto server = read_only ? docker::Server::open(
                                socket, "", docker::make_read_only_router(docker::make_router()),
                                docker::kMaxReadOnlyConnections)
                          : docker::Server::open(socket, paths.spool_dir(), docker::make_router());
  if (!server) return server.error().wrap("cannot open the Docker API's socket");
  SHOAL_TRY(group.share_socket(socket));
  return server;
}

// Returns null if the plugin is disabled or cannot listen. Everything else works without it.
std::unique_ptr<api::libnetwork::Plugin> open_docker_plugin(const Options& options) {
  const std::string socket =
      options.config.docker_plugin_socket.value_or(api::libnetwork::kDefaultPluginSocket);
  const Result<vxlan::NamespaceFd> host = vxlan::NamespaceFd::open_own();
  const auto firewall = host ? worker::FirewallWatch::of(*host) : nullptr;
  if (firewall && !socket.empty()) {
    firewall->watch_swarm(std::bind_front(diagnose::has_hosted_swarm, options.paths.state_dir),
                          {std::string(worker::kGwbridgeName), std::string(vxlan::kIngressLink),
                           std::string(worker::kDefaultBridgeInterface)});
  }
  const auto in_use = [firewall, run_dir = options.paths.run_dir](bool has_network) {
    if (firewall) firewall->set_docker(run_dir, has_network);
  };
  if (socket.empty()) {
    in_use(false);
    return nullptr;
  }
  auto plugin =
      api::libnetwork::Plugin::open({socket, options.config.dockerd_socket.value_or(""),
                                     options.paths.state_dir + "/docker-networks", in_use});
  if (plugin) return std::move(*plugin);
  in_use(false);
  // Several daemons on one machine are normal in tests, and only the first serves Docker.
  const bool taken = plugin.error().code == ErrorClass::kAlreadyExists;
  log::write(taken ? log::Level::kInfo : log::Level::kWarn, kLog,
             "the plugin for dockerd is off socket=" + socket + " error=" + plugin.error().message);
  return nullptr;
}

// Serves until it is told to stop. The caller says the error: all threads have ended by then, and
// it is the last line of the log.
Status run(const Options& options) {
  use_allocation_cache();  // The start loads the whole state.
  SystemdNotifier systemd;
  raise_descriptor_limit();
  if (geteuid() != 0) return permission_denied("shoald must be started as root");
  if (options.cleanup) return clean_up(options.paths);
  if (options.close_kept_ports) return close_kept_ports(options.paths);
  if (options.stop_containers) return stop_containers_for_shutdown(options.paths);
  if (options.resume_containers) return resume_containers(options.paths);
  const sigset_t signals = block_signals();
  const ClientGroup group = SHOAL_TRY(ClientGroup::find(options.group, options.paths));
  const ClientGroup readers = SHOAL_TRY(
      ClientGroup::find(options.config.readonly_group, options.paths, kDefaultReadOnlyGroup));
  SHOAL_TRY(make_directories(options.paths.state_dir));
  SHOAL_TRY(make_directories(options.paths.run_dir));
  const Result<FileLock> lock = FileLock::acquire(options.paths.lock());
  if (!lock) {
    const bool held = lock.error().code == ErrorClass::kConflict;
    return held ? lock.error().wrap("another shoald is using this state directory") : lock.error();
  }
  const UniqueFd run_lock = SHOAL_TRY(lock_run_dir(options.paths.run_dir, RunDirUser::kDaemon));
  SHOAL_TRY(group.prepare_directories());
  if (const Status admitted = group.admit_to_run_dir(readers); !admitted) {
    log::warn(kLog, "the read-only group reaches its socket only in containers error={}",
              admitted.error().message);
  }
  systemd.starting();
  MissingFeatures missing = SHOAL_TRY(probe());
  for (const std::string& note : options.config.notes) log::warn(kLog, "{}", note);
  record_effective_settings(options, options.config);
  SystemClock clock;
  SystemRng rng;
  const CallbackThreads callbacks;
  const LimitWatch limits({.state_dir = options.paths.state_dir,
                           .run_dir = options.paths.run_dir,
                           .containers_dir = options.paths.containers_dir,
                           .containerd = options.paths.containerd});
  Strand strand;
  strand.start("shoal-strand", Strand::Turn::kFirst);
  Node node(options.paths, options.config, group, std::move(missing), options.shortest_cert_expiry,
            strand, clock, rng);
  // The socket must exist before the node starts or adopts the containers that mount it.
  auto docker_api = SHOAL_TRY(open_docker_api(options.paths, group, false));
  // This socket has the longer name, and a run directory that is too long for it still works.
  auto read_only_api = open_docker_api(options.paths, readers, true);
  if (!read_only_api) {
    log::warn(kLog, "the read-only Docker socket is off error={}", read_only_api.error().message);
  }
  SHOAL_TRY(node.start());
  auto server = SHOAL_TRY(api::LocalServer::open(options.paths.socket, node.backend()));
  SHOAL_TRY(group.share_socket(options.paths.socket));
  api::release_deferred(node.backend(), options.paths.socket);
  docker_api->start(node.backend());
  if (read_only_api) (*read_only_api)->start(node.backend());
  auto docker_plugin = open_docker_plugin(options);
  if (docker_plugin) docker_plugin->start(node.backend());
  std::optional<api::metrics::Endpoint> metrics;
  if (options.metrics_addr) metrics.emplace(*options.metrics_addr, node.backend());
  log::info(kLog, "listening socket={} version=\"{}\"", options.paths.socket, version_and_commit());
  systemd.ready(node.summary());
  use_allocation_cache(false);
  strand.post(meter_this_strand);  // Loading the state at the start is no stall.

  const int signal = serve(options, signals, node, systemd);
  systemd.stopping();
  log::info(kLog, "stopping; containers and networks keep working signal={}",
            signal == SIGTERM ? "SIGTERM" : "SIGINT");
  metrics.reset();
  docker_plugin.reset();
  docker_api.reset();
  if (read_only_api) read_only_api->reset();
  node.stop();
  server.reset();
  return remove_file(options.paths.socket);
}

}  // namespace
}  // namespace shoal::node

// Read by jemalloc, which manages this process's memory: half of the time of glibc's, and less
// kept. Each arena keeps what it once held, so the daemon's threads share two; freed pages go back
// to the kernel within half a second. Only the threads that ask for a cache get one
// (base/runtime/allocation_cache.h), and jemalloc 5.3 limits it to objects of up to 4 KiB.
extern "C" const char* malloc_conf;
const char* malloc_conf =
    "narenas:2,dirty_decay_ms:500,muzzy_decay_ms:0,tcache:false,lg_tcache_max:12";

int main(int argc, char** argv) {
  if (argc > 0 &&
      std::filesystem::path(argv[0]).filename() == shoal::worker::kBuildRuntimeProgram) {
    return shoal::worker::build_runtime_main(argc, argv);
  }
  if (argc > 0 && std::filesystem::path(argv[0]).filename() == shoal::node::kStateProgram) {
    return shoal::node::state_main(argc, argv);
  }
  umask(0077);
  shoal::node::silence_libraries();
  shoal::node::end_deadlock_search();
  int exit_code = 0;
  const auto options = shoal::node::parse_options(argc, argv, exit_code);
  if (!options) return exit_code;
  shoal::node::export_proxies(options->config);
  shoal::node::start_logging(*options);
  const shoal::Status ran = shoal::node::run(*options);
  if (ran) return 0;
  shoal::node::report_failure(ran.error(), options->json_logs);
  return shoal::node::kFailureExit;
}
