// The options `runtimes` and `default-runtime` of the daemon's configuration.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace shoal::worker {

// Docker's `options` of a runtime, with the names that containerd gives them.
struct ShimOptions {
  // These are for the shim io.containerd.runc.v2.
  std::string binary_name;
  std::string root;
  std::string shim_cgroup;
  bool no_pivot_root = false;
  bool no_new_keyring = false;
  uint32_t io_uid = 0;
  uint32_t io_gid = 0;
  // These are for all other shims.
  std::string type_url;
  std::string config_path;

  friend bool operator==(const ShimOptions&, const ShimOptions&) = default;
};

// A runtime has either a `path` with `arguments`, or a `shim` with `options`.
struct OciRuntime {
  std::string path;  // A program with runc's command line. containerd looks it up in its PATH.
  std::vector<std::string> arguments;
  std::string shim;  // Docker's runtimeType: the name or the absolute path of a containerd shim.
  ShimOptions options;

  friend bool operator==(const OciRuntime&, const OciRuntime&) = default;
};

using OciRuntimes = std::map<std::string, OciRuntime>;  // by name, without runc

}  // namespace shoal::worker
