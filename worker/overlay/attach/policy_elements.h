// PolicyElements keeps "table bridge shoal-policy" (vxlan/filter/policy_table.h) in one overlay's
// namespace, and knows the elements that each port has in it. Every change is one transaction, and
// leaves the flows and records that the rules have added.
//
// Only the data plane's thread uses this class.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "vxlan/filter/elements.h"
#include "vxlan/filter/policy_table.h"

namespace shoal::worker {

class PolicyElements {
 public:
  using Elements = std::vector<vxlan::MapElement>;
  using PortElements = SharedList<vxlan::MapElement>;  // sorted
  using ByPort = std::map<std::string, PortElements>;

  // Reads the table unless it is known to be unchanged. Without `thorough`, it trusts the elements
  // of a table whose rules are intact. Returns true if held() or intact() has changed. `space` is
  // always the same namespace.
  Result<bool> refresh(const vxlan::NamespaceFd& space, bool thorough);
  bool known() const { return state_ != State::kUnknown; }
  bool intact() const { return state_ == State::kIntact; }
  // The elements that the daemon wrote, also in an earlier process or into a damaged table.
  const ByPort& held() const { return held_; }

  // These need refresh() first.
  // Replaces the elements of these ports, and adds `timed` to the sets with timeouts. The table is
  // created or restored as needed, and is removed with the last port's elements.
  Status write(ByPort&& ports, const Elements& timed);
  Result<Elements> list(std::string_view set);

  // Closes the socket, which keeps the namespace alive and may block for some milliseconds.
  void close() { socket_.reset(); }

 private:
  Status write_table(const ByPort& ports, const Elements& timed);

  std::optional<vxlan::NetfilterSocket> socket_;
  enum class State { kUnknown, kAbsent, kDamaged, kIntact } state_ = State::kUnknown;
  ByPort held_;
  // The namespace's generations at which the rules, and the elements too, were as believed.
  uint32_t rules_generation_ = 0;
  uint32_t elements_generation_ = 0;
};

}  // namespace shoal::worker
