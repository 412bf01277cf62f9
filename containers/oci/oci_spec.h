// The OCI runtime specification of a container: what runc is told. A function of its input;
// Docker's defaults where nobody said otherwise. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/types/result.h"
#include "model/container/capabilities.h"

namespace shoal::worker {

// How containerd calls the types of what the functions below make.
inline constexpr char kOciSpecType[] = "types.containerd.io/opencontainers/runtime-spec/1/Spec";
inline constexpr char kOciProcessType[] =
    "types.containerd.io/opencontainers/runtime-spec/1/Process";

struct OciUser {
  uint32_t uid = 0;
  uint32_t gid = 0;
  std::vector<uint32_t> groups;  // further ones

  friend bool operator==(const OciUser&, const OciUser&) = default;
};

struct OciLimit {
  std::string type;  // "RLIMIT_NOFILE"
  uint64_t soft = 0;
  uint64_t hard = 0;

  friend bool operator==(const OciLimit&, const OciLimit&) = default;
};

// What runs, in a container's first process and in those of `exec`.
struct OciProcess {
  std::vector<std::string> args;
  std::vector<std::string> env;  // KEY=VALUE
  std::string cwd = "/";
  OciUser user;
  bool terminal = false;
  uint32_t terminal_height = 0;  // 0 means unknown, as for the width.
  uint32_t terminal_width = 0;
  std::vector<std::string> capabilities;  // "CAP_CHOWN"
  std::vector<OciLimit> limits;
  bool no_new_privileges = false;
  std::string apparmor_profile;  // Empty means that the host has no AppArmor.
};

struct OciMount {
  std::string type;
  std::string source;
  std::string target;
  std::vector<std::string> options;
};

struct OciDevice {
  std::string path;
  bool block = false;
  uint32_t major = 0;
  uint32_t minor = 0;
  uint32_t mode = 0;  // permission bits
  uint32_t uid = 0;
  uint32_t gid = 0;
  std::string access = "rwm";  // The container may read, write and mknod it.
};

// Allows access to devices without creating them. A number of -1 matches every device.
struct OciDeviceRule {
  char type = 'a';  // 'b' for block devices, 'c' for character devices, 'a' for both
  int64_t major = -1;
  int64_t minor = -1;
  std::string access;
};

struct OciContainer {
  OciProcess process;
  std::string hostname;
  std::string netns;               // path; empty: a new one
  std::string cgroup_path;         // "/shoal/ID"
  std::vector<OciMount> mounts;    // beyond those that every container has
  std::vector<OciDevice> devices;  // so too
  std::vector<std::pair<std::string, std::string>> sysctls;  // of a key, the last counts
  bool read_only = false;
  bool privileged = false;
  bool cgroup_namespace = false;  // the host has version 2 of control groups
  bool counts_swap = false;       // the host's kernel can bound it
  int64_t memory = 0;             // bytes; 0: no limit, as of all these
  int64_t nano_cpus = 0;          // 1e9 is one processor
  int64_t cpu_shares = 0;
  int64_t pids = 0;
  std::string cpuset_cpus;
  uint64_t shm_bytes = 0;   // 0: 64 MiB
  int64_t memory_swap = 0;  // 0: twice `memory`; -1: unlimited
  int64_t memory_reservation = 0;
  int64_t cpu_quota = 0;   // microseconds in each period
  int64_t cpu_period = 0;  // microseconds
  std::string cpuset_mems;
  int32_t oom_score_adj = 0;
  std::vector<OciDeviceRule> device_rules;
  std::map<std::string, std::string> annotations;
  std::optional<std::vector<std::string>> masked_paths;  // These replace the default lists.
  std::optional<std::vector<std::string>> readonly_paths;
  bool host_ipc = false;
  std::string ipc_namespace;  // The path of a namespace to join. Empty means a new one.
  bool no_shm = false;
  bool host_uts = false;
  std::vector<std::string> create_hook;  // A program of the host and its arguments, or empty.
  bool host_pid = false;
  std::string pid_namespace;  // The path of a namespace to join. Empty means a new one.
  bool unmasked_paths = false;
  std::string seccomp;                   // As SecurityOptions::seccomp.
  std::pair<unsigned, unsigned> kernel;  // The host's version, for rules of a seccomp profile.
};

std::string render_oci_spec(const OciContainer& container);  // JSON
std::string render_oci_process(const OciProcess& process);   // its "process" alone
// The process of what render_oci_spec() made; an empty one of anything else.
OciProcess parse_oci_process(std::string_view spec);

// The annotation with this prefix and a mount's target has the path that a pinned source stands
// for.
inline constexpr char kPinnedSourceAnnotation[] = "shoal.source:";
// Returns the bind mounts of such a spec, with those paths as their sources.
std::vector<OciMount> parse_oci_binds(std::string_view spec);

}  // namespace shoal::worker
