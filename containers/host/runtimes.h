// Finds OCI runtimes on the host, and tells containerd which one to use for a container.
//
// As in Docker, a container keeps the name of its runtime, and each start looks that name up in the
// current configuration. The shim then uses the same runtime for execs, pauses and updates.
//
// The runc shim cannot pass arguments to a runtime, so a runtime with arguments runs through a
// script in DIRECTORY/runtimes. A script is named after its content and is never removed, because
// the shim of a running container calls it until that container has exited.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"
#include "containers/host/oci_runtime.h"
#include "proto/containerd.pb.h"

namespace shoal::worker {

// Returns kInvalidArgument unless `name` is empty, runc, configured, or the name of a shim.
Result<OciRuntime> find_runtime(const OciRuntimes& configured, const std::string& name);

// Returns kNotFound if a program of the runtime is neither in this process's PATH nor in systemd's
// default one. containerd may have another PATH, so this is no reason to refuse a start.
Status check_installed(const OciRuntime& runtime);

// Returns kUnimplemented for crun on a host that has controllers in both cgroups v1 and v2, where
// crun starts no container. It looks at the mounts of the containerd that listens on `socket`.
Status check_cgroups_suit(const OciRuntime& runtime, const std::string& socket);

// Returns the sorted names of runc, the installed shims, and those of `configured` that pass both
// checks.
std::vector<std::string> usable_runtimes(const OciRuntimes& configured, const std::string& socket);

// Returns the shim and its options. It writes the runtime's script below `directory` if necessary.
// `systemd_cgroup` applies only to the runc shim, because other shims have their own settings.
Result<containerd::Container::Runtime> prepare_shim(const OciRuntime& runtime,
                                                    const std::string& directory,
                                                    bool systemd_cgroup);

}  // namespace shoal::worker
