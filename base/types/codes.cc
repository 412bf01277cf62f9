#include "base/types/codes.h"

#include <algorithm>
#include <iterator>

namespace shoal {
namespace {

constexpr CodeInfo kCodeTable[] = {
#define SHOAL_CODE_ROW(id, name, category, severity, traits) \
  {name, Category::category, Severity::severity, traits},
    SHOAL_CODES(SHOAL_CODE_ROW)
#undef SHOAL_CODE_ROW
};

}  // namespace

const CodeInfo& info_of(Code code) { return kCodeTable[static_cast<size_t>(code)]; }

CodeInfo info_of(std::string_view name) {
  const auto* const found = std::ranges::find(kCodeTable, name, &CodeInfo::name);
  return found == std::end(kCodeTable) ? CodeInfo() : *found;
}

std::string_view checklist_line(Category category) {
  constexpr std::string_view kNames[] = {"kernel",   "limits",      "containerd",
                                         "firewall", "forwarding",  "clock",
                                         "disk",     "certificate", "health"};
  return kNames[static_cast<size_t>(category)];
}

}  // namespace shoal
