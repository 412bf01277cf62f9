#include "model/data_copy.h"

#include <algorithm>
#include <tuple>

namespace shoal::manager {

std::string_view copy_state_name(CopyState state) {
  if (state == CopyState::kLive) return "live";
  return state == CopyState::kOutdated ? "outdated" : "set aside";
}

const DataCopy* NodeCopies::find(std::string_view name) const {
  const auto found = std::ranges::partition_point(
      copies, [name](const DataCopy& copy) { return copy.name < name; });
  return found != copies.end() && found->name == name ? &*found : nullptr;
}

std::vector<DataCopy> reportable_copies(std::vector<DataCopy> copies) {
  constexpr size_t kBytesOfFields = 48;
  std::ranges::sort(copies, {}, [](const DataCopy& copy) {
    return std::tuple<bool, bool, std::string_view>(copy.only_mark, copy.state == CopyState::kLive,
                                                    copy.name);
  });
  size_t count = 0;
  for (size_t bytes = 0; count < std::min(copies.size(), kMaxReportedCopies); ++count) {
    bytes += copies[count].name.size() + copies[count].original.size() + kBytesOfFields;
    if (bytes > kMaxCopyReportBytes) break;
  }
  copies.resize(count);
  std::ranges::stable_sort(copies, {}, &DataCopy::name);
  const auto repeated = std::ranges::unique(copies, {}, &DataCopy::name);
  copies.erase(repeated.begin(), repeated.end());
  return copies;
}

}  // namespace shoal::manager
