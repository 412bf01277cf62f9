#include "containers/host/runtimes.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <ranges>
#include <set>

#include "base/codec/shell_word.h"
#include "base/codec/text.h"
#include "base/crypto/crypto.h"
#include "base/runtime/files.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "containers/host/mount_namespace.h"
#include "model/placement/runtime.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

constexpr char kSystemdPath[] = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
constexpr char kHybridControllers[] = "/sys/fs/cgroup/unified/cgroup.controllers";
constexpr std::string_view kShimPrefix = "containerd-shim-";
// The managers store each node's names. A host with every variant of Kata has about twenty shims.
constexpr size_t kMaxReportedRuntimes = 96;

std::vector<std::string> program_directories() {
  const char* const own = std::getenv("PATH");
  const std::string path = format("{}:{}", own == nullptr ? "" : own, kSystemdPath);
  auto out = std::ranges::to<std::vector<std::string>>(split(path, ':'));
  std::erase_if(out, [](const std::string& directory) { return !directory.starts_with('/'); });
  return out;
}

bool is_executable(const std::filesystem::path& path) {
  std::error_code error;
  return std::filesystem::is_regular_file(path, error) && access(path.c_str(), X_OK) == 0;
}

Result<std::string> find_program(const std::string& program) {
  // The shim would look for a relative path in the container's bundle.
  if (program.find('/') != program.npos) {
    if (program.starts_with('/') && is_executable(program)) return program;
    return not_found(quote_input(program) + " is not the absolute path of an executable file");
  }
  for (const std::filesystem::path directory : program_directories()) {
    if (is_executable(directory / program)) return (directory / program).string();
  }
  return not_found("the program " + quote_input(program) + " is not installed");
}

// Returns the program that the runtime needs in addition to runc and its shim, or "".
std::string program_of(const OciRuntime& runtime) {
  if (!runtime.path.empty()) return runtime.path;
  if (runtime.shim == manager::kRuncShim) return runtime.options.binary_name;
  const std::string named = manager::shim_program(runtime.shim);
  return named.empty() ? runtime.shim : named;
}

// Returns "io.containerd.runsc.v1" for "containerd-shim-runsc-v1", and "" for other programs.
std::string shim_name_of(const std::string& program) {
  const size_t dash = program.rfind('-');
  if (!program.starts_with(kShimPrefix) || dash < kShimPrefix.size()) return "";
  std::string name = program;
  name[dash] = '.';
  name.replace(0, kShimPrefix.size(), "io.containerd.");
  return manager::shim_program(name) == program ? name : "";
}

Result<std::string> write_script(const OciRuntime& runtime, const std::string& directory) {
  std::string script = "#!/bin/sh\nexec " + as_shell_word(runtime.path);
  for (const std::string& word : runtime.arguments) script.append(" ").append(as_shell_word(word));
  script += " \"$@\"\n";
  const std::string folder = directory + "/runtimes";
  const std::string path = folder + "/" + to_hex(crypto::sha256(as_bytes(script))).substr(0, 32);
  if (const Result<std::string> old = read_file(path); old && *old == script) return path;
  // Concurrent starts would share the temporary file.
  static std::mutex writing;
  const std::lock_guard lock(writing);
  SHOAL_TRY(make_directories(folder));
  SHOAL_TRY(write_file_atomic(path, script, 0700));
  return path;
}

void pack_options(const char* type, const google::protobuf::Message& options,
                  containerd::Container::Runtime& out) {
  if (options.ByteSizeLong() == 0) return;
  out.mutable_options()->set_type_url(type);
  out.mutable_options()->set_value(options.SerializeAsString());
}

}  // namespace

Result<OciRuntime> find_runtime(const OciRuntimes& configured, const std::string& name) {
  if (name.empty() || manager::is_stock_runtime(name))
    return OciRuntime{.shim = manager::kRuncShim};
  if (const auto found = configured.find(name); found != configured.end()) return found->second;
  if (manager::shim_program(name).empty()) return manager::unknown_runtime(name);
  return OciRuntime{.shim = name};
}

Status check_installed(const OciRuntime& runtime) {
  if (const std::string program = program_of(runtime); !program.empty()) {
    SHOAL_TRY(find_program(program));
  }
  return ok_status();
}

Status check_cgroups_suit(const OciRuntime& runtime, const std::string& socket) {
  const std::filesystem::path program = program_of(runtime);
  if (program.filename() != "crun") return ok_status();
  // A script of that name may hide the mount itself.
  const Result<std::string> path = find_program(program);
  if (!path || std::ifstream(*path).get() == '#') return ok_status();
  bool is_hybrid = false;
  const auto look = [&is_hybrid] {
    const Result<std::string> controllers = read_file(kHybridControllers);
    is_hybrid = controllers && controllers->size() > 1;
    return ok_status();
  };
  // containerd may not have started yet, and usually has this process's mounts.
  if (!in_mount_namespace_of(socket, look)) (void)look();
  if (!is_hybrid) return ok_status();
  return unimplemented(
      "crun does not support this host's hybrid cgroups, which have controllers in both v1 and v2");
}

std::vector<std::string> usable_runtimes(const OciRuntimes& configured, const std::string& socket) {
  std::set<std::string> names{manager::kStockRuntime, manager::kRuncShim};
  for (const auto& [name, runtime] : configured) {
    if (check_installed(runtime) && check_cgroups_suit(runtime, socket)) names.insert(name);
  }
  for (const std::string& directory : program_directories()) {
    std::error_code error;
    for (std::filesystem::directory_iterator it(directory, error), end;
         !error && it != end && names.size() < kMaxReportedRuntimes; it.increment(error)) {
      const std::string name = shim_name_of(it->path().filename());
      if (!name.empty() && !configured.contains(name) && is_executable(*it)) names.insert(name);
    }
  }
  return std::vector(names.begin(), names.end());
}

Result<containerd::Container::Runtime> prepare_shim(const OciRuntime& runtime,
                                                    const std::string& directory,
                                                    bool systemd_cgroup) {
  containerd::Container::Runtime out;
  out.set_name(runtime.shim.empty() ? manager::kRuncShim : runtime.shim);
  const ShimOptions& given = runtime.options;
  if (out.name() != manager::kRuncShim) {
    containerd::ShimOptions options;
    options.set_type_url(given.type_url);
    options.set_config_path(given.config_path);
    pack_options("runtimeoptions.v1.Options", options, out);
    return out;
  }
  containerd::RuncOptions options;
  // The name is never empty, because containerd replaces empty options with those of its record.
  const std::string& program = runtime.path.empty() ? given.binary_name : runtime.path;
  options.set_binary_name(program.empty() ? manager::kStockRuntime : program);
  if (!runtime.arguments.empty()) {
    options.set_binary_name(SHOAL_TRY(write_script(runtime, directory)));
  }
  options.set_root(given.root);
  options.set_shim_cgroup(given.shim_cgroup);
  options.set_no_pivot_root(given.no_pivot_root);
  options.set_no_new_keyring(given.no_new_keyring);
  options.set_io_uid(given.io_uid);
  options.set_io_gid(given.io_gid);
  options.set_systemd_cgroup(systemd_cgroup);
  pack_options("containerd.runc.v1.Options", options, out);
  return out;
}

}  // namespace shoal::worker
