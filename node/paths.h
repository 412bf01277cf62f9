// Where a daemon keeps its things.
#pragma once

#include <string>

namespace shoal::node {

struct Paths {
  std::string state_dir = "/var/lib/shoal";
  std::string run_dir = "/run/shoal";
  std::string socket = "/run/shoal/shoal.sock";
  std::string resolv_conf = "/etc/resolv.conf";
  std::string containerd = "/run/containerd/containerd.sock";
  // What containers have mounted. containerd must see it by the same path. Empty: in state_dir.
  std::string containers_dir;

  // It does not follow `socket`, whose directory may be /run or belong to another daemon too.
  std::string docker_socket() const { return run_dir + "/docker.sock"; }
  std::string read_only_socket() const { return run_dir + "/docker-readonly.sock"; }
  // Holds request bodies of the Docker API while they are processed.
  std::string spool_dir() const { return state_dir + "/spool"; }
  std::string manager_dir() const { return state_dir + "/manager"; }
  // The generation of the cluster that this node follows (worker/session/generation_fence.h).
  std::string generation() const { return state_dir + "/generation"; }
  // See worker/session/known_addresses.h.
  std::string known_addresses() const { return state_dir + "/known-addresses"; }
  // See node/storage/storage_jobs.h.
  std::string move_fence() const { return state_dir + "/move-fence"; }
  // There from the start of an init, join or clean-up to its end.
  std::string unfinished() const { return state_dir + "/unfinished"; }
  // There from the moment a leave is decided to its end.
  std::string leaving() const { return state_dir + "/leaving"; }
  std::string lock() const { return state_dir + "/lock"; }
};

}  // namespace shoal::node
