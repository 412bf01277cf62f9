#include "containers/host/bind_source.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <mutex>

#include "base/runtime/files.h"
#include "containers/host/docker_directory.h"
#include "model/spec/mount_rules.h"

namespace shoal::worker {
namespace {

// A tree with more empty directories than this is in use.
constexpr int kMaxEmptyDirectories = 1000;
constexpr char kBoundInShoal[] = "/.bound-in-shoal";
constexpr char kBoundInDocker[] = "/.bound-in-docker";

// Returns true in doubt. Empty directories outside a volume are no data, because `-v` in earlier
// releases left them. Neither are the name files of Swarm's load balancers, which dockerd writes
// under /var/lib/docker even if its data root is elsewhere.
bool holds_docker_data(const std::string& path, const std::string& root) {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::file_type type = fs::status(path, error).type();
  if (type != fs::file_type::directory) return type != fs::file_type::not_found;
  int seen = 0;
  for (fs::recursive_directory_iterator at(path, error), end; !error && at != end;
       at.increment(error)) {
    const fs::path& entry = at->path();
    if (entry.parent_path() == root + "/network/files" &&
        entry.filename().string().starts_with("lb_")) {
      at.disable_recursion_pending();
    } else if (!fs::is_directory(at->symlink_status(error)) || ++seen > kMaxEmptyDirectories ||
               entry.string().find("/_data/") != std::string::npos) {
      return true;
    }
  }
  return static_cast<bool>(error);
}

// The runtime's directory also has private entries that the daemon empties, such as "incoming".
// Paths outside Docker's layout therefore go to a directory in which the daemon deletes nothing.
std::string equivalent_of(const std::string& source, const BindRoots& roots) {
  const std::string rest = source.substr(roots.docker.size());
  const bool in_layout = rest.empty() || is_path_within(rest, "/volumes") ||
                         is_path_within(rest, "/containers") || is_path_within(rest, "/image");
  return roots.own + (in_layout ? "" : "/binds") + rest;
}

bool is_on_host(const std::string& path) { return check_bind_source(path).ok(); }

// Returns "/volumes/NAME" if the source lies there and Shoal has that volume, and otherwise "".
std::string volume_at(const std::string& source, const BindRoots& roots) {
  constexpr std::string_view kVolumes = "/volumes/";
  const std::string rest = source.substr(roots.docker.size());
  if (!rest.starts_with(kVolumes)) return "";
  const std::string volume = rest.substr(0, rest.find('/', kVolumes.size()));
  return is_on_host(roots.own + volume + "/_data") ? volume : "";
}

// Returns true if Shoal's equivalent has files that containers have reached through this source.
bool has_bound_files(const std::string& source, const BindRoots& roots) {
  const std::string rest = source.substr(roots.docker.size());
  // Each daemon has its own files in these directories.
  if (rest.empty() || rest == "/volumes" || rest == "/containers" ||
      is_path_within(rest, "/image")) {
    return false;
  }
  const std::string volume = volume_at(source, roots);
  if (!volume.empty() && !is_on_host(roots.own + volume + kBoundInShoal)) return false;
  return holds_docker_data(equivalent_of(source, roots), roots.own);
}

Status choose_substitute(const BindRoots& roots, containers::Mount& mount) {
  const std::string source = clean_path(mount.source());
  const std::string substitute = equivalent_of(source, roots);
  const bool substitute_in_use = has_bound_files(source, roots);
  if (holds_docker_data(source, roots.docker)) {
    if (!substitute_in_use) return ok_status();
    return invalid_argument(
        "cannot bind " + source + ": it has files, but earlier containers kept its files in " +
        substitute + ": move all files into one of the two, or bind " + substitute + " instead");
  }
  const std::string volume = volume_at(source, roots);
  const std::string marker = roots.own + volume + kBoundInDocker;
  if (!volume.empty() && !substitute_in_use && is_on_host(marker)) {
    if (is_on_host(source)) return ok_status();
    if (holds_docker_data(substitute, roots.own)) {
      return invalid_argument("cannot bind " + source + ": it no longer exists, and " + substitute +
                              " lacks what earlier containers wrote there: restore the path, or "
                              "delete " +
                              marker + " to use Shoal's copy");
    }
  }
  SHOAL_TRY(make_docker_directories(roots.own));
  if (!check_bind_source(substitute)) {
    // An empty directory for which Shoal has no equivalent is the user's own.
    Status found = check_bind_source(mount.source());
    if (found || !mount.make_source()) return found;
  }
  mount.set_substitute_source(substitute);
  return ok_status();
}

// Returns the file that records whose files the source has shown, or "". Any other source is
// refused if it would hide files.
std::string history_of(const std::string& source, const BindRoots& roots) {
  constexpr std::string_view kVolumes = "/volumes/";
  const std::string history = roots.own + "/bind-history";
  const std::string rest = source.substr(roots.docker.size());
  if (rest.starts_with(kVolumes)) return history + rest.substr(0, rest.find('/', kVolumes.size()));
  if (rest.empty()) return history + "/directories/root";
  if (rest == "/volumes" || rest == "/containers") return history + "/directories" + rest;
  return is_path_within(rest, "/image") ? history + "/directories/image" : "";
}

// Returns the earlier content. A failure costs only a warning, so it stops no container.
std::string replace_history(const std::string& path, const std::string& daemon) {
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  const Result<std::string> earlier = read_file(path);
  if ((!earlier || *earlier != daemon) && make_directories(path.substr(0, path.rfind('/')))) {
    (void)write_file_atomic(path, daemon);
  }
  return earlier ? *earlier : "";
}

}  // namespace

bool is_path_within(const std::string& path, const std::string& directory) {
  const std::string outer = clean_path(directory);
  return outer == "/" || (clean_path(path) + "/").starts_with(outer + "/");
}

bool binds_docker_directory(const containers::Mount& mount, const std::string& root) {
  return mount.type() == "bind" && is_path_within(mount.source(), root);
}

Status resolve_bind(const BindRoots& roots, containers::Mount& mount) {
  if (mount.inherited()) return ok_status();  // It shows the same files as in the other container.
  mount.clear_substitute_source();
  mount.clear_default_propagation();
  if (mount.type() != "bind") return ok_status();
  if (binds_docker_directory(mount, roots.docker)) SHOAL_TRY(choose_substitute(roots, mount));
  // As in Docker, a bind that overlaps the daemon's directory follows the host's mounts. It sees
  // volumes that are mounted later, and keeps none busy. Such later mounts would be writable.
  const std::string& source = bind_source_of(mount);
  const bool overlaps = is_path_within(source, roots.own) || is_path_within(roots.own, source);
  if (overlaps && mount.bind_recursive() != "readonly") mount.set_default_propagation("rslave");
  return ok_status();
}

const std::string& bind_source_of(const containers::Mount& mount) {
  return mount.substitute_source().empty() ? mount.source() : mount.substitute_source();
}

std::string bind_propagation_of(const containers::Mount& mount) {
  if (!mount.propagation().empty()) return mount.propagation();
  return mount.default_propagation().empty() ? "rprivate" : mount.default_propagation();
}

Status prepare_bind_source(const BindRoots& roots, const containers::Mount& mount) {
  const std::string& source = bind_source_of(mount);
  if (mount.substitute_source().empty() && binds_docker_directory(mount, roots.docker)) {
    Status found = check_bind_source(source);
    if (found) return mark_bound_volume(roots, mount);
    return invalid_argument(found.error().message + ": Shoal creates nothing under " +
                            roots.docker + ", so restore that path, or create a new container");
  }
  std::error_code error;
  if (mount.make_source() && std::filesystem::create_directories(source, error)) {
    chmod(source.c_str(), 0755);  // The container may run as any user.
  }
  SHOAL_TRY(check_bind_source(source));
  return mark_bound_volume(roots, mount);
}

Status mark_bound_volume(const BindRoots& roots, const containers::Mount& mount) {
  if (!binds_docker_directory(mount, roots.docker)) return ok_status();
  const bool in_docker = mount.substitute_source().empty();
  const std::string volume = volume_at(clean_path(mount.source()), roots);
  // A reader, such as a backup job, follows a migrated volume when Docker's copy is removed.
  if (volume.empty() || (in_docker && mount.read_only())) return ok_status();
  const std::string marker = roots.own + volume + (in_docker ? kBoundInDocker : kBoundInShoal);
  if (mknod(marker.c_str(), S_IFREG | 0600, 0) == 0) return sync_directory_of(marker);
  if (errno == EEXIST) return ok_status();
  return internal_error("cannot create " + marker + ": " + std::strerror(errno));
}

std::string record_bind(const BindRoots& roots, const containers::Mount& mount) {
  if (mount.inherited() || !binds_docker_directory(mount, roots.docker)) return "";
  const std::string source = clean_path(mount.source());
  const std::string history = history_of(source, roots);
  if (history.empty()) return "";
  const std::string own = equivalent_of(source, roots);
  const bool in_docker = mount.substitute_source().empty();
  const std::string earlier = replace_history(history, in_docker ? "docker" : "shoal");
  const std::string shows = "the bind of " + source + " shows ";
  if (!in_docker) {
    if (earlier != "docker") return "";
    return shows + "Shoal's files in " + own + ", but an earlier container saw Docker's";
  }
  const std::string remedy = ": to see Shoal's, bind " + own + " instead";
  if (earlier == "shoal")
    return shows + "Docker's files, but an earlier container saw Shoal's" + remedy;
  if (volume_at(source, roots).empty()) return "";
  return shows + "Docker's copy of a volume that Shoal has too" + remedy;
}

Status check_bind_source(const std::string& source) {
  std::error_code error;
  if (std::filesystem::exists(source, error)) return ok_status();
  return invalid_argument(
      "invalid mount config for type \"bind\": bind source path does not exist: " + source);
}

void add_substitute_paths(const containers::ContainerSpec& spec, OciContainer& container) {
  for (const containers::Mount& mount : spec.mounts()) {
    const std::string& path = mount.substitute_source();
    const std::string target = clean_path(mount.target());
    if (path.empty() || target != clean_path(mount.source())) continue;
    // runc would create the mount point among the files of that other mount.
    const bool covered = std::ranges::any_of(
        spec.mounts(), [&](const auto& other) { return is_path_within(path, other.target()); });
    const auto original = std::ranges::find(container.mounts, target, &OciMount::target);
    if (covered || original == container.mounts.end()) continue;
    OciMount copy = *original;
    copy.target = path;
    container.mounts.push_back(std::move(copy));
  }
}

}  // namespace shoal::worker
