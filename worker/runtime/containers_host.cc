// What a container needs from its host: an init, devices, another PID namespace, an AppArmor
// profile and mount propagation. See containers.h; containers_volumes.cc has the volumes.
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>

#include "model/spec/security_options.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containerd/docker_socket.h"
#include "worker/runtime/containerd/host_devices.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/containerd/seccomp_file.h"
#include "worker/runtime/containerd/systemd_slice.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/files/file_placeholder.h"
#include "worker/runtime/files/mount_namespace.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kPidOfContainer = "container:";
constexpr char kInitInside[] = "/sbin/docker-init";  // Docker uses the same path.
// Debian's package tini has the second path, and Docker's packages have the others.
constexpr const char* kInits[] = {"/usr/bin/docker-init", "/usr/bin/tini-static",
                                  "/usr/libexec/docker/docker-init"};

const char* find_init() {
  for (const char* const path : kInits) {
    if (access(path, X_OK) == 0) return path;
  }
  return nullptr;
}

void add_init(const containers::ContainerSpec& spec, OciContainer& container) {
  const char* const init = spec.init() ? find_init() : nullptr;
  if (init == nullptr) return;
  container.mounts.push_back({"bind", init, kInitInside, {"rbind", "rprivate", "ro"}});
  std::vector<std::string>& args = container.process.args;
  if (args.front() == kInitInside) return;  // The process was read back from a stored spec.
  args.insert(args.begin(), {kInitInside, "--"});
  // An init that is not PID 1 receives orphans only as a subreaper.
  if (!spec.pid_mode().empty()) args.insert(args.begin() + 1, "-s");
}

void add_devices(const containers::ContainerSpec& spec, OciContainer& container) {
  if (spec.privileged()) container.devices = host_devices();
  const auto requested = requested_devices(spec);
  if (!requested) return;  // prepare_start() reports the error.
  for (const OciDevice& device : *requested) {
    std::erase_if(container.devices, [&](const auto& other) { return other.path == device.path; });
    container.devices.push_back(device);
  }
}

KernelVersion running_kernel() {
  utsname names{};
  uname(&names);
  const Result<KernelVersion> version = parse_kernel_version(names.release);
  return version ? *version : KernelVersion();
}

// Returns the container in "container:NAME". It is empty for the other PID modes.
std::string pid_peer_of(const containers::ContainerSpec& spec) {
  const std::string& mode = spec.pid_mode();
  return mode.starts_with(kPidOfContainer) ? mode.substr(kPidOfContainer.size()) : "";
}

}  // namespace

// The result is the spec that is reserved, so no prune can remove the new anonymous volumes.
Result<containers::ContainerSpec> Containers::complete_spec(containers::ContainerSpec spec,
                                                            const ImageConfig& image) {
  SHOAL_TRY(check_platform(spec, image));
  SHOAL_TRY(inherit_volumes(spec));
  SHOAL_TRY(name_volumes(image, spec));
  if (const std::string peer = pid_peer_of(spec); !peer.empty()) {
    const Ptr other = SHOAL_TRY(find(peer));
    const std::lock_guard lock(mutex_);
    spec.set_pid_mode(std::string(kPidOfContainer) + other->id());
  }
  return spec;
}

// Checks that this host can run a new container, and creates the container's volumes.
Status Containers::prepare_host(const containers::ContainerSpec& spec,
                                const std::vector<containerd::Mount>& rootfs, OciProcess& process) {
  SHOAL_TRY(SystemdSlice::parse(spec.cgroup_parent()));
  if (spec.init() && find_init() == nullptr) {
    return unimplemented("--init needs the program tini on this host: apt-get install tini");
  }
  const SecurityOptions security = SHOAL_TRY(parse_security_options(spec));
  if (security.seccomp.starts_with('{')) {
    SHOAL_TRY(convert_seccomp_profile(security.seccomp, process.capabilities, running_kernel()));
  }
  process.apparmor_profile =
      SHOAL_TRY(apparmor_.profile_for(security.apparmor, spec.privileged(), stopping_.get_token()));
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.bind_recursive() == "readonly" && !has_recursive_read_only()) {
      return unimplemented("bind-recursive=readonly needs Linux 5.12 or later: remove the option");
    }
    if (mount.propagation().empty() || is_docker_socket(mount.source(), places_.docker_socket)) {
      continue;
    }
    const std::string& source = mount.type() == "volume" ? mount.volume_path() : mount.source();
    SHOAL_TRY(in_mount_namespace_of(
        places_.socket, [&] { return check_propagation_source(source, mount.propagation()); }));
  }
  return make_volumes(spec, rootfs);
}

// With the turn held, before each start. After a failed start, the caller releases the volumes.
Status Containers::prepare_start(const Ptr& of) {
  const containers::ContainerSpec& spec = of->spec();
  SHOAL_TRY(requested_devices(spec));
  if (!spec.files().empty()) SHOAL_TRY(make_file_placeholder(places_.directory));
  const std::string peer = pid_peer_of(spec);
  if (!peer.empty()) {
    const Result<Ptr> other = running(peer);
    if (!other) return other.error().wrap("cannot join the PID namespace of another container");
  }
  const SecurityOptions security = SHOAL_TRY(parse_security_options(spec));
  const std::string profile =
      SHOAL_TRY(apparmor_.profile_for(security.apparmor, spec.privileged(), stopping_.get_token()));
  {
    const std::lock_guard lock(mutex_);
    // Without the cached root file system, the start writes the OCI spec again.
    if (!peer.empty() || !spec.devices().empty() || profile != of->process.apparmor_profile) {
      of->rootfs.clear();
    }
    of->process.apparmor_profile = profile;
  }
  return acquire_volumes(of);
}

// Before version 1.1.8, runc gives a tmpfs the mode of the directory that it covers.
void Containers::restore_tmpfs_modes(const Ptr& of, uint32_t pid) const {
  for (const containers::Mount& mount : of->spec().mounts()) {
    const bool no_access = std::ranges::count(mount.tmpfs_options(), "mode=0") != 0;
    if (mount.type() != "tmpfs" || (mount.tmpfs_mode() == 0 && !no_access)) continue;
    const std::string path = "/proc/" + std::to_string(pid) + "/root";
    const UniqueFd root(open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    const UniqueFd directory = open_inside(root, mount.target(), O_RDONLY | O_DIRECTORY);
    struct statfs found {};
    if (fstatfs(directory.get(), &found) == 0 && found.f_type == TMPFS_MAGIC) {
      fchmod(directory.get(), mount.tmpfs_mode());
    }
  }
}

// With mutex_ free.
void Containers::use_host(const containers::ContainerSpec& spec, OciContainer& container) const {
  for (OciMount& mount : container.mounts) {
    if (!has_recursive_read_only()) std::erase(mount.options, "rro");
    if (mount.type == "bind" && is_docker_socket(mount.source, places_.docker_socket)) {
      mount.source = kSocketPlaceholder;
      mount.options = {"bind", "rprivate", "ro"};
    }
    if (mount.source == "/dev/null" && std::ranges::count(spec.files(), mount.target) != 0) {
      mount.source = places_.directory + kFilePlaceholder;
    }
    if (mount.type != "volume") continue;
    mount.type = "bind";
    mount.source = volumes_.path_of(mount.source);
  }
  add_init(spec, container);
  add_devices(spec, container);
  container.kernel = running_kernel();
  if (const std::string peer = pid_peer_of(spec); !peer.empty()) {
    const std::lock_guard lock(mutex_);
    const auto other = containers_.find(peer);
    // No process has the PID 0, so the start fails if the other container has just stopped.
    const uint32_t pid = other == containers_.end() ? 0 : other->second->record.status().pid();
    container.pid_namespace = "/proc/" + std::to_string(pid) + "/ns/pid";
  }
}

}  // namespace shoal::worker
