#include "containers/builds/buildah.h"

#include <sys/resource.h>
#include <sys/stat.h>

#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/program.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "containers/builds/build_cgroup.h"
#include "containers/volumes/volume_size.h"

namespace shoal::worker {
namespace {

// A build lasts until it ends or its client leaves.
constexpr std::chrono::hours kBuildahTime{24 * 365};
constexpr rlim_t kBuildahUlimit = 1 << 20;
// The daemon has applied the host's policy to each image that reaches buildah.
constexpr char kAcceptAllPolicy[] = R"({"default":[{"type":"insecureAcceptAnything"}]})";
// systemd cannot start a scope for a process ID of another namespace.
constexpr char kContainersConf[] =
    "[containers]\ndefault_sysctls = []\n[engine]\ncgroup_manager = \"cgroupfs\"\n";
// The first argument is a file of the daemon's /proc, which the new /proc does not have.
constexpr char kEnterNamespaces[] =
    R"({ test -z "$1" || { : >"$2" && mount --no-canonicalize --bind "$1" "$2"; }; } &&
       mount -t proc proc /proc && shift 2 && exec "$@")";
// The arguments before "--" are cgroup.procs files, in which 0 stands for the writing process.
constexpr char kJoinCgroups[] =
    R"(while test "$1" != --; do echo 0 >"$1"; shift; done; shift; exec "$@")";
// The first argument is a script, which is this shell's descriptor 3.
constexpr char kReadVariables[] = R"(. "$1" && shift && exec "$@" 3<&-)";

// Returns a command that runs its further arguments with these variables. A shell would act on
// some names and drop others, so it only exports numbered copies, which env expands itself.
std::vector<std::string> with_hidden_variables(const std::vector<std::string>& variables,
                                               ProgramOptions& options) {
  std::string script;
  std::string references = "--split-string=--";
  for (size_t i = 0; i < variables.size(); ++i) {
    script += format("export SHOAL_{}='{}'\n", i, join(split(variables[i], '\''), R"('\'')"));
    references += format(" ${{SHOAL_{}}}", i);
  }
  return {"sh", "-c", kReadVariables, "sh", options.add_input(script), "env", references};
}

Result<std::string> run_contained(const std::vector<std::string>& program,
                                  const Buildah::Call& call) {
  const Result<std::string> own_cgroups = read_file("/proc/self/cgroup");
  std::vector<std::string> command =
      prepare_build_cgroups(own_cgroups ? *own_cgroups : "", "/sys/fs/cgroup");
  command.insert(command.begin(), {"setpriv", "--pdeathsig=KILL", "sh", "-c", kJoinCgroups, "sh"});
  // choom drops the daemon's protection from the OOM killer.
  command.insert(command.end(), {"--", "choom", "--adjust=0", "--", "unshare", "--mount",
                                 "--propagation=slave", "--pid", "--fork", "--kill-child", "sh",
                                 "-c", kEnterNamespaces, "sh", call.netns, call.work + "/netns"});
  ProgramOptions options;
  if (!call.environment.empty()) {
    const std::vector<std::string> wrapper = with_hidden_variables(call.environment, options);
    command.insert(command.end(), wrapper.begin(), wrapper.end());
  }
  command.insert(command.end(), program.begin(), program.end());
  options.on_output = call.output;
  options.name = "buildah";
  return run_program(command, kBuildahTime, call.stop, options);
}

}  // namespace

Result<std::string> Buildah::run(const std::vector<std::string>& arguments,
                                 const Call& call) const {
  const std::string conf = call.work + "/containers.conf";
  SHOAL_TRY(write_file_atomic(conf, kContainersConf, 0600, Outlives::kProcess));
  // buildah needs no logins, and fails if one of the two variables names a missing file.
  std::vector<std::string> command = {"env",
                                      "--unset=DOCKER_CONFIG",
                                      "--unset=REGISTRY_AUTH_FILE",
                                      "TMPDIR=" + call.work,
                                      "CONTAINERS_CONF=" + conf,
                                      "buildah",
                                      "--root=" + directory_ + "/store",
                                      "--runroot=" + call.work + "/run",
                                      arguments.front()};
  if (!arguments.front().starts_with("rm") && arguments.front() != "inspect") {
    const std::string policy = call.work + "/policy.json";
    SHOAL_TRY(write_file_atomic(policy, kAcceptAllPolicy, 0600, Outlives::kProcess));
    command.push_back("--signature-policy=" + policy);
  }
  command.insert(command.end(), arguments.begin() + 1, arguments.end());
  return run_contained(command, call);
}

std::vector<std::string> Buildah::build_arguments(const images::BuildImageRequest& request,
                                                  const std::string& runtime,
                                                  const Call& call) const {
  // The OCI format has no HEALTHCHECK and no SHELL. The capabilities complete Docker's defaults.
  std::vector<std::string> out = {"bud",
                                  "--format=docker",
                                  "--layers",
                                  "--force-rm",
                                  "--pull-never",
                                  "--http-proxy=false",
                                  "--cap-add=AUDIT_WRITE,MKNOD,NET_RAW,SYS_CHROOT",
                                  "--runtime=" + runtime,
                                  "--runtime-flag=root=" + directory_ + "/runc",
                                  "--file=" + call.work + "/Dockerfile",
                                  "--ignorefile=" + call.work + "/ignore",
                                  "--iidfile=" + call.work + "/id"};
  const auto add = [&out](const std::string& flag, const std::string& value) {
    if (!value.empty()) out.push_back("--" + flag + "=" + value);
  };
  const auto add_number = [&add](const std::string& flag, int64_t value) {
    if (value != 0) add(flag, std::to_string(value));
  };
  if (request.no_cache()) out.emplace_back("--no-cache");
  add("target", request.target());
  add("platform", request.platform());
  add("network", call.netns.empty() ? request.network() : call.work + "/netns");
  if (!call.netns.empty()) add("dns", "127.0.0.11");
  for (const std::string& host : request.extra_hosts()) add("add-host", host);
  const containers::Resources& resources = request.resources();
  add_number("memory", resources.memory());
  add_number("memory-swap", resources.memory_swap());
  add_number("cpu-shares", resources.cpu_shares());
  add_number("cpu-period", resources.cpu_period());
  add_number("cpu-quota", resources.cpu_quota());
  add_number("shm-size", resources.shm_bytes());
  add("cpuset-cpus", resources.cpuset_cpus());
  add("cpuset-mems", resources.cpuset_mems());
  for (const containers::Ulimit& limit : request.ulimits()) {
    add("ulimit",
        limit.name() + "=" + std::to_string(limit.soft()) + ":" + std::to_string(limit.hard()));
  }
  // buildah 1.39 raises these two limits, which fails without CAP_SYS_RESOURCE. As in Docker, a
  // step gets no more than the daemon has unless the client asks.
  const auto inherit_limit = [&](const std::string& name, int resource) {
    rlimit own{};
    if (getrlimit(resource, &own) != 0 || own.rlim_max >= kBuildahUlimit) return;
    for (const containers::Ulimit& limit : request.ulimits()) {
      if (limit.name() == name) return;
    }
    add("ulimit", name + "=" + std::to_string(own.rlim_max));
  };
  inherit_limit("nofile", RLIMIT_NOFILE);
  inherit_limit("nproc", RLIMIT_NPROC);
  out.push_back(call.work + "/context");
  return out;
}

Result<std::string> Buildah::with_store(const std::function<Result<std::string>()>& build) {
  const auto version = run_program({"buildah", "--version"}, std::chrono::minutes(1), stopping_);
  if (!version && version.error().code == ErrorClass::kNotFound) {
    return unimplemented(
        "cannot build images because buildah is not installed on the daemon's host: run `apt-get "
        "install buildah` there");
  }
  SHOAL_TRY(make_directories(directory_));
  std::unique_lock lock(mutex_);
  tidy_if_idle();
  ++builds_;
  lock.unlock();
  Result<std::string> built = build();
  lock.lock();
  --builds_;
  is_tidy_ = is_tidy_ && built.ok();
  (void)write_file_atomic(directory_ + "/used", "", 0600, Outlives::kProcess);
  tidy_if_idle();
  return built;
}

void Buildah::remove_leftovers() {
  const std::lock_guard lock(mutex_);
  tidy_if_idle();
}

bool Buildah::remove_entries(std::vector<std::string> ids) {
  const std::lock_guard lock(mutex_);
  std::error_code error;
  if (!std::filesystem::exists(directory_ + "/store", error)) return true;
  const Call call{.work = directory_ + "/trash", .netns = "", .stop = stopping_, .output = {}};
  if (builds_ > 0 || !make_directories(call.work)) return false;
  ids.insert(ids.begin(), {"rmi", "--"});
  // buildah fails for an entry that went with its last child, but still removes the others.
  (void)run(ids, call);
  std::filesystem::remove_all(call.work, error);
  return !stopping_.stop_requested();
}

void Buildah::tidy_if_idle() {
  if (builds_ > 0 || is_tidy_) return;
  std::error_code error;
  const Call call{.work = directory_ + "/trash", .netns = "", .stop = stopping_, .output = {}};
  Result<std::string> removed = std::string();
  if (std::filesystem::exists(directory_ + "/store", error) && make_directories(call.work)) {
    const std::string runc = directory_ + "/runc";
    for (const auto& step : std::filesystem::directory_iterator(runc, error)) {
      (void)run_contained({"runc", "--root", runc, "delete", "--force", step.path().filename()},
                          call);
    }
    removed = run({"rm", "--all"}, call);
  }
  std::filesystem::remove_all(call.work, error);
  is_tidy_ = removed.ok();
  if (removed || stopping_.stop_requested()) return;
  log::warn("builds", "cannot remove unfinished builds error={}", removed.error().message);
}

Result<images::BuildCache> Buildah::measure() {
  images::BuildCache cache;
  struct stat found{};
  if (stat((directory_ + "/store").c_str(), &found) != 0) return cache;
  stat((directory_ + "/used").c_str(), &found);
  cache.set_used_at(Duration(std::chrono::seconds(found.st_mtim.tv_sec)).count() +
                    found.st_mtim.tv_nsec);
  cache.set_bytes(SHOAL_TRY(directory_bytes(directory_ + "/store", stopping_)));
  const std::lock_guard lock(mutex_);
  cache.set_in_use(builds_ > 0);
  return cache;
}

Result<uint64_t> Buildah::prune(const std::function<bool(const images::BuildCache&)>& keep) {
  const images::BuildCache cache = SHOAL_TRY(measure());
  const std::lock_guard lock(mutex_);
  tidy_if_idle();
  if (builds_ > 0 || cache.used_at() == 0 || keep(cache)) return uint64_t{0};
  // A store that is half deleted must not be used again.
  std::error_code error;
  std::filesystem::rename(directory_ + "/store", directory_ + "/trash", error);
  if (error == std::errc::no_such_file_or_directory) return uint64_t{0};
  if (!error) std::filesystem::remove_all(directory_ + "/trash", error);
  if (!error) return cache.bytes();
  return internal_error("cannot delete the build cache in " + directory_ + ": " + error.message());
}

}  // namespace shoal::worker
