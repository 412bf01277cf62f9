// GenericPool counts the generic resources that the tasks of one node hold. A claim with a name
// holds that unit. A claim with a number holds so many units of its kind, without saying which.
// Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "model/objects.h"

namespace shoal::manager {

class GenericPool {
 public:
  void add(const GenericResources& claims);
  void remove(const GenericResources& claims);

  // Returns the number of free units among those that the node offers.
  int64_t free_units(const GenericResources& offered, const std::string& kind) const;
  // Returns what a task gets for `wanted`, with names where the node offers names. Returns nothing
  // if too few units are free.
  std::optional<GenericResources> choose(const GenericResources& offered,
                                         const GenericResources& wanted) const;

 private:
  std::map<std::string, int64_t> numbers_;                    // by kind
  std::multiset<std::pair<std::string, std::string>> names_;  // the kind and the name
};

// Returns the claims of two tasks that never run at the same time.
GenericResources claims_of_either(GenericResources one, const GenericResources& other);
// Whether both hold a unit of the same name.
bool share_a_unit(const GenericResources& one, const GenericResources& other);
// Whether a node still offers everything that one of its tasks was given.
bool offers_all(const GenericResources& offered, const GenericResources& assigned);

}  // namespace shoal::manager
