#include "worker/runtime/containerd/bind_source.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

#include "model/spec/mount_rules.h"
#include "worker/runtime/containerd/docker_directory.h"

namespace shoal::worker {
namespace {

// A tree with more empty directories than this is in use.
constexpr int kMaxEmptyDirectories = 1000;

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

Status choose_substitute(const BindRoots& roots, containers::Mount& mount) {
  const std::string source = clean_path(mount.source());
  if (holds_docker_data(source, roots.docker)) return ok_status();
  SHOAL_TRY(make_docker_directories(roots.own));
  const std::string substitute = equivalent_of(source, roots);
  if (!check_bind_source(substitute)) {
    // An empty directory for which Shoal has no equivalent is the user's own.
    Status found = check_bind_source(mount.source());
    if (found || !mount.make_source()) return found;
  }
  mount.set_substitute_source(substitute);
  return ok_status();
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
    if (found) return found;
    return invalid_argument(found.error().message + ": Shoal creates nothing under " +
                            roots.docker + ", so restore that path, or create a new container");
  }
  std::error_code error;
  if (mount.make_source() && std::filesystem::create_directories(source, error)) {
    chmod(source.c_str(), 0755);  // The container may run as any user.
  }
  return check_bind_source(source);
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
