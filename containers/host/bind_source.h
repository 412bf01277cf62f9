// Decides which directory of the host a bind mount gets, and with which propagation.
//
// A source under /var/lib/docker that is missing or empty gets its equivalent under the runtime's
// directory (docker_directory.h). The container's record keeps that decision, so a restart never
// changes the container's files. Shoal creates nothing under /var/lib/docker. A volume's device is
// not a bind mount, and is never replaced.
//
// A new container is refused if it would not see the files that earlier containers saw at the same
// source. After a migration, both directories have a volume of the same name, so a marker beside
// the _data of Shoal's volume records which of the two the binds have used.
//
// Agents and backup jobs must keep starting when Docker is installed or removed. Their binds, of a
// whole directory of Docker's layout or of a volume for reading, get a warning instead.
//
// Thread rule: any thread. The calls block, and look at the calling thread's mount namespace.
#pragma once

#include <string>

#include "base/types/result.h"
#include "containers/oci/oci_spec.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

inline constexpr char kDockerRoot[] = "/var/lib/docker";

struct BindRoots {
  std::string own;  // the runtime's directory
  std::string docker = kDockerRoot;
};

// Returns true if `path` is `directory` or lies below it. It resolves no links.
bool is_path_within(const std::string& path, const std::string& directory);

// Returns false if resolve_bind() does not look at the file system for this mount.
bool binds_docker_directory(const containers::Mount& mount, const std::string& root = kDockerRoot);

// Sets the mount's substitute_source and default_propagation. It fails if the source is under
// Docker's directory, exists in neither place, and may not be created, or if it is ambiguous.
Status resolve_bind(const BindRoots& roots, containers::Mount& mount);

// Returns the path that is mounted.
const std::string& bind_source_of(const containers::Mount& mount);
std::string bind_propagation_of(const containers::Mount& mount);

// Creates the source if the mount asks for that, and fails if the source is missing.
Status prepare_bind_source(const BindRoots& roots, const containers::Mount& mount);
Status check_bind_source(const std::string& source);

// Writes the marker if the mount's source lies in a volume under Docker's directory.
Status mark_bound_volume(const BindRoots& roots, const containers::Mount& mount);

// Call this once for each resolved mount of a new container. It records under ROOT/bind-history
// whose files the mount shows. Returns a warning if an earlier container saw the other daemon's, or
// if the mount shows Docker's copy of a volume that Shoal has too. Otherwise it returns "".
std::string record_bind(const BindRoots& roots, const containers::Mount& mount);

// A container that binds a path at the same path expects the paths from the Docker API, such as
// LogPath, to be valid for it. So this also mounts each such substitute at its own path.
void add_substitute_paths(const containers::ContainerSpec& spec, OciContainer& container);

}  // namespace shoal::worker
