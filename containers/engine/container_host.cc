#include "containers/engine/container_host.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>

#include "containers/files/file_placeholder.h"
#include "containers/host/bind_source.h"
#include "containers/host/docker_socket.h"
#include "containers/host/host_devices.h"
#include "containers/host/host_files.h"
#include "containers/host/mount_namespace.h"
#include "containers/host/shared_ipc.h"
#include "containers/logs/logger_command.h"
#include "containers/oci/seccomp_file.h"
#include "containers/oci/systemd_slice.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container.h"
#include "model/spec/security_options.h"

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

// No process has the PID 0, so a start that needs a container which has just stopped fails.
uint32_t pid_of_container(ContainerTable& table, const std::string& id) {
  const std::lock_guard lock(table.mutex());
  const ContainerPtr other = table.get(id);
  return other == nullptr ? 0 : other->record.status().pid();
}

Status check_ipc_peer(ContainerTable& table, const std::string& peer) {
  const ContainerPtr other = SHOAL_TRY(table.running(peer));
  const std::lock_guard lock(table.mutex());
  return check_ipc_shareable(other->spec());
}

}  // namespace

Result<containers::ContainerSpec> ContainerHost::complete_spec(containers::ContainerSpec spec,
                                                               const ImageConfig& image) {
  SHOAL_TRY(check_platform(spec, image));
  SHOAL_TRY(volumes_.inherit_volumes(spec));
  SHOAL_TRY(volumes_.name_volumes(image, spec));
  if (const std::string peer = pid_peer_of(spec); !peer.empty()) {
    const ContainerPtr other = SHOAL_TRY(table_.find(peer));
    const std::lock_guard lock(table_.mutex());
    spec.set_pid_mode(std::string(kPidOfContainer) + other->id());
  }
  if (const std::string peer = ipc_peer_of(spec); !peer.empty()) {
    const Result<ContainerPtr> other = table_.find(peer);
    // Clients take kNotFound from a create for a missing image, and pull it.
    if (!other) return invalid_argument("invalid IPC mode: " + other.error().message);
    const std::lock_guard lock(table_.mutex());
    spec.set_ipc_mode("container:" + (*other)->id());
  }
  for (containers::Mount& mount : *spec.mutable_mounts()) {
    const auto resolve = [&] { return resolve_bind({places_.directory}, mount); };
    SHOAL_TRY(binds_docker_directory(mount) ? in_mount_namespace_of(places_.socket, resolve)
                                            : resolve());
  }
  return spec;
}

Status ContainerHost::prepare_host(const containers::ContainerSpec& spec,
                                   const std::vector<containerd::Mount>& rootfs,
                                   OciProcess& process) {
  SHOAL_TRY(SystemdSlice::parse(spec.cgroup_parent()));
  if (spec.init() && find_init() == nullptr) {
    return unimplemented("--init needs the program tini on this host: apt-get install tini");
  }
  const SecurityOptions security = SHOAL_TRY(parse_security_options(spec));
  if (security.seccomp.starts_with('{')) {
    SHOAL_TRY(convert_seccomp_profile(security.seccomp, process.capabilities, running_kernel()));
  }
  process.apparmor_profile =
      SHOAL_TRY(apparmor_.profile_for(security.apparmor, spec.privileged(), stopping_));
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.bind_recursive() == "readonly" && !has_recursive_read_only()) {
      return unimplemented("bind-recursive=readonly needs Linux 5.12 or later: remove the option");
    }
    if (!mount.mount_id().empty()) continue;  // A pinned path is private.
    if (mount.propagation().empty() || is_docker_socket(mount.source(), places_.docker_socket)) {
      continue;
    }
    const std::string& source =
        mount.type() == "volume" ? mount.volume_path() : bind_source_of(mount);
    SHOAL_TRY(in_mount_namespace_of(
        places_.socket, [&] { return check_propagation_source(source, mount.propagation()); }));
  }
  return volumes_.make_volumes(spec, rootfs);
}

Status ContainerHost::create_directory(const ContainerPtr& of,
                                       const containers::ContainerSpec& spec) const {
  SHOAL_TRY(make_container_directory(table_.directory_of(of)));
  return networks_.create_name_files(table_.directory_of(of) + "/names", spec);
}

Status ContainerHost::prepare_start(const ContainerPtr& of) {
  const containers::ContainerSpec& spec = of->spec();
  SHOAL_TRY(requested_devices(spec));
  if (!spec.files().empty()) SHOAL_TRY(make_file_placeholder(places_.directory));
  const std::string peer = pid_peer_of(spec);
  if (!peer.empty()) {
    const Result<ContainerPtr> other = table_.running(peer);
    if (!other) return other.error().wrap("cannot join the PID namespace of another container");
  }
  const std::string ipc_peer = ipc_peer_of(spec);
  if (!ipc_peer.empty()) {
    const Status joinable = check_ipc_peer(table_, ipc_peer);
    if (!joinable) return joinable.error().wrap("failed to join IPC namespace");
  }
  SHOAL_TRY(networks_.renew_name_files(table_.directory_of(of) + "/names", spec));
  const SecurityOptions security = SHOAL_TRY(parse_security_options(spec));
  const std::string profile =
      SHOAL_TRY(apparmor_.profile_for(security.apparmor, spec.privileged(), stopping_));
  {
    const std::lock_guard lock(table_.mutex());
    // Without the cached root file system, the start writes the OCI spec again.
    if (!peer.empty() || !ipc_peer.empty() || !spec.devices().empty() ||
        profile != of->process.apparmor_profile) {
      of->rootfs.clear();
    }
    of->process.apparmor_profile = profile;
  }
  return volumes_.acquire(of);
}

Status ContainerHost::prepare_bind(const containers::Mount& mount) const {
  if (mount.type() != "bind" || is_docker_socket(mount.source(), places_.docker_socket))
    return ok_status();
  const auto prepare = [&] { return prepare_bind_source({places_.directory}, mount); };
  return binds_docker_directory(mount) ? in_mount_namespace_of(places_.socket, prepare) : prepare();
}

Status ContainerHost::mount_shared_shm(const ContainerPtr& of, uint32_t pid) const {
  const std::string peer = ipc_peer_of(of->spec());
  return peer.empty() ? ok_status() : share_shm(pid_of_container(table_, peer), of->spec(), pid);
}

// Before version 1.1.8, runc gives a tmpfs the mode of the directory that it covers.
void ContainerHost::restore_tmpfs_modes(const ContainerPtr& of, uint32_t pid) {
  for (const containers::Mount& mount : of->spec().mounts()) {
    const bool no_access = std::ranges::count(mount.tmpfs_options(), "mode=0") != 0;
    if (mount.type() != "tmpfs" || (mount.tmpfs_mode() == 0 && !no_access)) continue;
    const std::string path = "/proc/" + std::to_string(pid) + "/root";
    const UniqueFd root(open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    const UniqueFd directory = open_inside(root, mount.target(), O_RDONLY | O_DIRECTORY);
    struct statfs found{};
    if (fstatfs(directory.get(), &found) == 0 && found.f_type == TMPFS_MAGIC) {
      fchmod(directory.get(), mount.tmpfs_mode());
    }
  }
}

OciContainer ContainerHost::oci_container_of(const containers::ContainerSpec& spec,
                                             const OciProcess& process,
                                             const ContainerPtr& names_of) const {
  OciContainer container =
      container_of(spec, process, table_.directory_of(names_of) + "/names", has_all_groups());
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
    for (const containers::Mount& each : spec.mounts()) {
      if (clean_path(each.target()) != mount.target) continue;
      mount.source = volumes_.source_of(each);
      if (each.mount_id().empty()) continue;
      container.annotations[kPinnedSourceAnnotation + mount.target] =
          clean_path(volumes_.store().path_of(each.source()) + "/" + each.subpath());
    }
  }
  add_substitute_paths(spec, container);
  add_init(spec, container);
  add_devices(spec, container);
  container.kernel = running_kernel();
  if (const std::string peer = pid_peer_of(spec); !peer.empty()) {
    container.pid_namespace = "/proc/" + std::to_string(pid_of_container(table_, peer)) + "/ns/pid";
  }
  if (const std::string peer = ipc_peer_of(spec); !peer.empty()) {
    container.ipc_namespace = "/proc/" + std::to_string(pid_of_container(table_, peer)) + "/ns/ipc";
  }
  return container;
}

google::protobuf::Any ContainerHost::oci_spec_of(const containers::Container& record,
                                                 const OciProcess& process,
                                                 const std::string& netns,
                                                 const ContainerPtr& names_of) const {
  OciContainer container = oci_container_of(record.spec(), process, names_of);
  container.netns = netns;
  container.create_hook = logger_hook(places_, record);
  container.cgroup_path = cgroup_path_of(record, space_);
  if (const auto scope = systemd_scope_of(record.spec(), record.id(), runs_systemd())) {
    container.cgroup_path = *scope;
    // systemd stops units in the reverse order, so Shoal's stop signal comes before its SIGTERM.
    container.annotations["org.systemd.property.Before"] = "['shoal-containers.service']";
  }
  container.cgroup_namespace = has_cgroup_namespace(record.spec(), has_unified_cgroups());
  container.counts_swap = counts_swap();
  google::protobuf::Any out;
  out.set_type_url(kOciSpecType);
  out.set_value(render_oci_spec(container));
  return out;
}

}  // namespace shoal::worker
