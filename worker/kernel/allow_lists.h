// AllowLists turns the labels shoal.allow.out and shoal.allow.published into numbered lists of set
// elements (vxlan/filter/edge_table.h). Workloads with equal rules share a list. No I/O.
//
// A list never changes: other rules get another number. The number is a checksum of the rules, so
// a restarted daemon finds its lists in the kernel.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "vxlan/filter/edge_table.h"

namespace shoal::worker {

// A published range of the host's ports, and the workload's port to which its first one leads.
struct PortTranslation {
  uint8_t protocol = 0;
  uint16_t first = 0;
  uint16_t last = 0;
  uint16_t target = 0;

  friend auto operator<=>(const PortTranslation&, const PortTranslation&) = default;
};

struct AllowListSpec {
  bool outgoing = false;
  std::optional<std::string> text;  // absent: everything passes, and is only recorded
  bool audit = false;
  // These DNS servers are allowed too, because Shoal's resolver asks them from the workload's
  // namespace.
  std::vector<Ip> name_servers{};
  // If set, the list has the workload's ports instead of the published ones.
  std::optional<std::vector<PortTranslation>> translations{};
  // The routing mesh relays a client of [::1] through 127.0.0.1, so a rule for the first address
  // allows the second too.
  bool relayed = false;

  friend auto operator<=>(const AllowListSpec&, const AllowListSpec&) = default;
};

// A text that cannot be parsed allows nothing.
std::vector<vxlan::EdgeRule> rules_of(const AllowListSpec& spec);

class AllowLists {
 public:
  // Returns the number of the list.
  uint32_t use(const AllowListSpec& spec);
  // Appends the elements of the lists that were used since the last call, and forgets the others.
  void collect(std::vector<vxlan::MapElement>& out);
  // Returns why some lists are empty although they have rules.
  std::vector<Error> problems() const;

 private:
  struct List {
    uint32_t number = 0;
    std::vector<vxlan::MapElement> elements;
    std::optional<Error> problem;
    bool used = true;
  };

  std::map<AllowListSpec, List> lists_;
};

}  // namespace shoal::worker
