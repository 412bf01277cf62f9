// Forwarding: the host forwards packets while networks of its own need it, and not on our account
// when they do not.
//
// Where forwarding was on, nothing is touched. Where it was off it is turned on, noted in a file
// that lives as long as the kernel does (below /run), and turned off again when it is not needed;
// meanwhile the host's table guards (host_table.h): nothing is forwarded that was not before.
// Turning on IPv6 forwarding makes the kernel ignore router advertisements where accept_ra is 1:
// those interfaces get 2, so that the host keeps its own routers, and 1 again afterwards. So does
// the default for new interfaces. The file names them, a line each.
//
// A container runtime that comes later finds forwarding on and relies on it: it stays on for the
// bridges of such. A second file names those that were there before, and did without.
//
// An administrator may enable forwarding later, for example for a VPN (forwarding_claim.h). The
// setting is then no longer Shoal's: the guard goes, and forwarding is never turned off.
//
// Used on the thread of the host's plane.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/ip.h"
#include "base/types/result.h"
#include "vxlan/netlink/namespace.h"
#include "worker/host/hostnet/forwarding_claim.h"

namespace shoal::worker {

class Forwarding {
 public:
  // `allowed` false: it is never turned on, and off again if we had turned it on.
  Forwarding(std::string run_dir, Family family, bool allowed);
  ~Forwarding();

  // Forgets that Shoal enabled forwarding, and leaves it on. Returns false if there was nothing to
  // forget. No Forwarding may exist for `run_dir` meanwhile.
  static Result<bool> disown(const std::string& run_dir, Family family);

  // Whether we turned it on, or are about to. kUnavailable: it is off, needed, and not allowed.
  // kInternal and the like: it cannot be told. `bridges`: those of others.
  Status decide(const vxlan::NamespaceFd& host, bool needed, const std::set<std::string>& bridges);
  // Those of them that rely on what we turned on.
  const std::set<std::string>& dependants() const { return dependants_; }
  // Before the guard goes, and after it stands. Nothing when it is as decided.
  Status turn_off(const vxlan::NamespaceFd& host);
  Status turn_on(const vxlan::NamespaceFd& host);
  // Gives accept_ra 2 to the default, and to those of `interfaces` that have got 1 since forwarding
  // was turned on, as from udev or ifup. It does nothing unless Shoal has enabled IPv6 forwarding.
  Status keep_routers_of(const vxlan::NamespaceFd& host, std::vector<std::string> interfaces);
  // Whether the guard is needed.
  bool is_ours() const { return ours_; }

 private:
  Result<bool> read_state(const vxlan::NamespaceFd& host);
  Status hand_over();

  const Family family_;
  const std::string key_;  // below /proc/sys
  const bool allowed_;
  const std::string marker_;  // there: we turned it on
  UniqueFd state_;            // of the key: open, it stays its namespace's
  std::string earlier_;       // the second file: a line for each bridge, after an empty one
  std::set<std::string> dependants_;
  ForwardingClaim claim_;
  bool configured_ = false;  // in sysctl.d, while no daemon ran
  bool ours_ = false;
  bool needed_ = false;
  bool on_ = false;
};

}  // namespace shoal::worker
