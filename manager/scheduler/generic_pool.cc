#include "manager/scheduler/generic_pool.h"

#include <algorithm>

#include "model/generic_resources.h"

namespace shoal::manager {
namespace {

// Whether `claim` is for the same name as `other`, or both are numbers of one kind.
auto same_unit_as(const GenericResource& other) {
  return [&other](const GenericResource& claim) {
    return claim.kind == other.kind && claim.name == other.name;
  };
}

}  // namespace

void GenericPool::add(const GenericResources& claims) {
  for (const GenericResource& claim : claims) {
    if (claim.name.empty()) {
      numbers_[claim.kind] += claim.count;
    } else {
      names_.emplace(claim.kind, claim.name);
    }
  }
}

void GenericPool::remove(const GenericResources& claims) {
  for (const GenericResource& claim : claims) {
    if (claim.name.empty()) {
      if ((numbers_[claim.kind] -= claim.count) == 0) numbers_.erase(claim.kind);
    } else if (const auto held = names_.find({claim.kind, claim.name}); held != names_.end()) {
      names_.erase(held);
    }
  }
}

int64_t GenericPool::free_units(const GenericResources& offered, const std::string& kind) const {
  int64_t units = units_of(offered, kind);
  for (const GenericResource& unit : offered) {
    if (unit.kind == kind && names_.contains({kind, unit.name})) --units;
  }
  const auto number = numbers_.find(kind);
  return number == numbers_.end() ? units : units - number->second;
}

std::optional<GenericResources> GenericPool::choose(const GenericResources& offered,
                                                    const GenericResources& wanted) const {
  GenericResources out;
  for (const GenericResource& request : wanted) {
    int64_t missing = request.count;
    if (missing > 0 && free_units(offered, request.kind) < missing) return std::nullopt;
    for (const GenericResource& unit : offered) {
      if (missing <= 0 || unit.kind != request.kind) continue;
      if (unit.name.empty()) {
        out.push_back({request.kind, std::exchange(missing, 0), {}});
      } else if (!names_.contains({unit.kind, unit.name})) {
        out.push_back(unit);
        --missing;
      }
    }
  }
  return out;
}

GenericResources claims_of_either(GenericResources one, const GenericResources& other) {
  for (const GenericResource& claim : other) {
    const auto same = std::ranges::find_if(one, same_unit_as(claim));
    if (same == one.end()) {
      one.push_back(claim);
    } else {
      same->count = std::max(same->count, claim.count);
    }
  }
  return one;
}

bool share_a_unit(const GenericResources& one, const GenericResources& other) {
  return std::ranges::any_of(one, [&other](const GenericResource& claim) {
    return !claim.name.empty() && std::ranges::any_of(other, same_unit_as(claim));
  });
}

bool offers_all(const GenericResources& offered, const GenericResources& assigned) {
  return std::ranges::all_of(assigned, [&offered](const GenericResource& claim) {
    const auto same = std::ranges::find_if(offered, same_unit_as(claim));
    return same != offered.end() && same->count >= claim.count;
  });
}

}  // namespace shoal::manager
