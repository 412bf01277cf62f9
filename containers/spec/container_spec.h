// From what a user asked for and what the image says to what runs, with Docker's refusals.
// Functions of their arguments.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "containers/lifecycle/restart.h"
#include "containers/oci/image_config.h"
#include "containers/oci/oci_spec.h"
#include "model/spec/container_rules.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Labels that begin so are for containers of tasks alone: by them these are found.
inline constexpr char kTaskLabels[] = "com.docker.swarm.";

// The image's with the user's in its place: entrypoint, command, environment, directory. All but
// the user. kInvalidArgument when nothing says what to run.
Result<OciProcess> process_of(const containers::ContainerSpec& spec, const ImageConfig& image);
// Environment of a further process: the container's with `env` in its place.
std::vector<std::string> merge_env(std::vector<std::string> base,
                                   const std::vector<std::string>& env);

// Mounts, limits and privileges. `files`: the directory with the container's resolv.conf, hosts and
// hostname. `all_groups`: see has_all_groups().
OciContainer container_of(const containers::ContainerSpec& spec, OciProcess process,
                          const std::string& files, bool all_groups = true);

// Returns the path of a container's control group. `space` is the daemon's containerd namespace.
std::string cgroup_path_of(const containers::Container& container, const std::string& space);
// Returns the cgroup in the form for runc's systemd driver, if the container needs that driver.
// Only systemd can start a slice and apply its limits.
std::optional<std::string> systemd_scope_of(const containers::ContainerSpec& spec,
                                            const std::string& id, bool has_systemd);
// `unified` says whether the host has only version 2 of control groups.
bool has_cgroup_namespace(const containers::ContainerSpec& spec, bool unified);

// Returns kNotFound if the spec requests another platform than the image has, because that error
// makes Docker's clients pull the right image.
Status check_platform(const containers::ContainerSpec& spec, const ImageConfig& image);

// Adds the bind and volume mounts of `source` whose targets are still free.
void inherit_mounts(const containers::ContainerSpec& source, bool read_only,
                    containers::ContainerSpec& spec);

// Adds the groups of --group-add. `group_file` is the container's /etc/group. kInvalidArgument.
Status add_groups(const containers::ContainerSpec& spec, std::string_view group_file,
                  OciUser& user);

// Adds a volume mount without a source for each VOLUME that no mount covers. kInvalidArgument.
Status add_image_volumes(const ImageConfig& image, containers::ContainerSpec& spec);

// Adds what the spec leaves to its image: the environment, the user, the working directory, ports
// for -P, labels, the stop signal and the health check.
void inherit(const ImageConfig& image, containers::ContainerSpec& spec);
RestartPolicy policy_of(const containers::RestartPolicy& policy);

// Why something did not start: what runc said, without the names of all who passed it on.
Error start_error(const Error& error);

// Read-only mounts, sockets and the system's own files are no storage.
bool is_writable_storage(const containers::Mount& mount);
bool writes_storage(const containers::ContainerSpec& spec);

}  // namespace shoal::worker
