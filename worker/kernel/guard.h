// Guard keeps the table of the spoof check and the multicast rate limit in one network namespace
// (vxlan/filter/guard_table.h). A member that comes or goes changes only its own set elements.
//
// A failure raises a health warning, and the networks work without the table until a retry
// succeeds.
//
// Thread rule: one reconcile loop owns a Guard. Any thread may call read_guard_drops().
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/runtime/health.h"
#include "base/types/id.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/guard_table.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::worker {

class Guard {
 public:
  explicit Guard(vxlan::GuardRules rules) : rules_(std::move(rules)) {}
  // Leaves the table as it is.
  ~Guard();
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;

  const vxlan::GuardRules& rules() const { return rules_; }

  // These change only the desired state. A network outlives its members.
  void add_network(const NetworkId& network);
  void remove_network(const NetworkId& network);
  void add(const NetworkId& network, const vxlan::GuardMember& member);
  void remove(const NetworkId& network, const vxlan::GuardMember& member);
  // These need GuardRules::isolation.
  void add_isolated(std::string_view port) { hold({vxlan::isolated_element(port)}); }
  void remove_isolated(std::string_view port) { release({vxlan::isolated_element(port)}); }

  enum class Change { kNone, kWritten, kRepaired };
  // Adds what the kernel lacks. Call this before creating ports. `look` checks for changes by other
  // processes, which costs one request if there were none. `space` is always the same namespace.
  Change extend(const vxlan::NamespaceFd& space, bool look);
  // Removes the elements that are not desired. Call this after deleting ports.
  Change prune();
  // Removes the table, also that of an earlier process.
  Status withdraw(const vxlan::NamespaceFd& space);

  // A Guard that has failed tries again only in calls of extend() with `look`.
  bool is_failing() const { return failures_ > 0; }
  // The sender in the notifications of this Guard's own changes, or 0 before the first change.
  uint32_t port_id() const { return socket_ ? socket_->port_id() : 0; }

 private:
  void hold(const std::vector<vxlan::MapElement>& elements);
  void release(const std::vector<vxlan::MapElement>& elements);
  Result<Change> try_extend(const vxlan::NamespaceFd& space, bool look);
  Result<vxlan::NetfilterSocket*> open(const vxlan::NamespaceFd& space);
  // Returns true if the kernel's state is not what this object believed.
  Result<bool> read(vxlan::NetfilterSocket& socket);
  Status write(vxlan::NetfilterSocket& socket, bool add);
  Status write_table(vxlan::NetfilterSocket& socket);
  Change report(const Result<Change>& outcome);

  const vxlan::GuardRules rules_;
  // Closing a socket after a transaction can wait for an RCU grace period, so this one stays open.
  std::optional<vxlan::NetfilterSocket> socket_;
  std::map<NetworkId, uint32_t> numbers_;
  std::map<vxlan::MapElement, uint32_t> desired_;  // with the number of members that need each
  std::set<vxlan::MapElement> missing_;            // desired, but not in the kernel
  std::set<vxlan::MapElement> stale_;              // in the kernel, but not desired
  enum class Found { kUnknown, kAbsent, kDifferent, kInPlace } table_ = Found::kUnknown;
  uint32_t generation_ = 0;  // of the namespace's rules, if only this object has changed them
  int failures_ = 0;         // in a row
  int skipped_looks_ = 0;
  health::Source warning_;
};

// The frames that the kernel has dropped since it got the tables.
struct GuardDrops {
  struct Port {
    uint64_t spoofed = 0;
    uint64_t over_rate = 0;
  };
  std::map<NetworkId, std::map<std::string_view, uint64_t>> networks;  // by vxlan::kGuardReasons
  std::map<std::string, Port> ports;                                   // only those that have drops
};

// Reads the counters of all Guards of this process from the kernel. It waits for no transaction.
GuardDrops read_guard_drops();

}  // namespace shoal::worker
