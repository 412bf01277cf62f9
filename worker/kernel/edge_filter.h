// EdgeFilter keeps tables of vxlan/filter/edge_table.h in the host's namespace.
//
// A reconcile pass calls extend() before it creates ports and DNAT rules, and prune() after it has
// removed them, so nothing is ever without its limit. It adopts the tables that an earlier process
// left and changes only elements, which keeps the flow records. Only a repair and the removal of a
// very long list replace the tables. Without elements, there are no tables.
//
// One thread at a time.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "vxlan/filter/elements.h"

namespace shoal::worker {

class EdgeFilter {
 public:
  // What the kernel holds may be newer than what a restarted daemon knows.
  enum class Trust : uint8_t {
    kAll,
    kNotNodes,  // The kernel keeps its addresses of nodes.
    kNothing,   // The kernel keeps all elements, and only gets those that it lacks.
  };

  explicit EdgeFilter(std::vector<vxlan::nft::Table> tables) : tables_(std::move(tables)) {}

  void want(std::vector<vxlan::MapElement> elements, Trust trust);
  // Adds and replaces elements. It always restores a missing table; `look` also finds other changes
  // by another process. Returns whether it repaired anything. `host` is always the same.
  Result<bool> extend(const vxlan::NamespaceFd& host, bool look);
  // Removes what is no longer wanted, with its flow records. It does nothing unless extend() has
  // succeeded since want().
  Status prune();
  // The sender in the notifications of this object's changes, or 0 before the first.
  uint32_t port_id() const { return socket_ ? socket_->port_id() : 0; }

 private:
  using Elements = std::vector<vxlan::MapElement>;  // sorted
  enum class Phase : uint8_t { kWanted, kExtended, kPruned };

  // Returns whether the kernel differs from held_.
  Result<bool> check(bool look);
  Status observe();
  Status add_missing();
  Status replace();
  Status change(const Elements& removed, const Elements& added);
  Status remove_records(const Elements& removed);

  const std::vector<vxlan::nft::Table> tables_;
  std::optional<vxlan::NetfilterSocket> socket_;
  Elements wanted_;
  Trust trust_ = Trust::kAll;
  Phase phase_ = Phase::kWanted;
  bool observed_ = false;  // The next three members describe the kernel.
  bool exists_ = false;    // at least one of the tables
  bool intact_ = false;    // All tables have their rules.
  Elements held_;
  uint32_t generation_ = 0;  // of the ruleset, when it was last observed
};

}  // namespace shoal::worker
