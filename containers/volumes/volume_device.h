// Translates the options of a local volume (type, device and o) into the arguments of mount(2).
// The kernel resolves no names, so the address of an NFS or CIFS server is looked up here.
#pragma once

#include <functional>
#include <string>

#include "base/types/result.h"
#include "model/spec/mount_rules.h"

namespace shoal::worker {

struct DeviceMount {
  std::string source;
  std::string type;
  std::string data;               // The options that belong to the file system.
  unsigned long flags = 0;        // MS_RDONLY, MS_BIND and others.
  unsigned long propagation = 0;  // MS_SHARED, MS_SLAVE or MS_PRIVATE, with or without MS_REC.
};

using HostResolver = std::function<Result<std::string>(const std::string& host)>;

// Returns the first address of `host`, preferring IPv4. It blocks, and can fail with kUnavailable.
Result<std::string> resolve_server(const std::string& host);

// `options` must not be empty. Returns kInvalidArgument or the error of `resolve`. An error never
// contains a value from "o", which may hold a password.
Result<DeviceMount> device_mount_of(const VolumeOptions& options, const HostResolver& resolve);

// Mounts at the directory `target`, in the calling thread's mount namespace.
Status mount_device(const DeviceMount& device, const std::string& target);

}  // namespace shoal::worker
