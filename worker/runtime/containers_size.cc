// The disk space of containers, as containerd's snapshotter counts it; see containers.h.
#include <algorithm>
#include <map>

#include "worker/runtime/container.h"
#include "worker/runtime/containers.h"

namespace shoal::worker {
namespace {

// Measures snapshots. Containers share their images' layers, so each layer is measured once.
class SnapshotSizes {
 public:
  explicit SnapshotSizes(Containerd& containerd) : containerd_(containerd) {}

  Result<containers::ContainerSize> measure(const std::string& key) {
    containerd::StatSnapshotRequest request;
    request.set_snapshotter(kSnapshotter);
    request.set_key(key);
    const int64_t usage = SHOAL_TRY(containerd_.call(kSnapshotUsage, request)).size();
    const std::string parent = SHOAL_TRY(containerd_.call(kStatSnapshot, request)).info().parent();
    if (!parent.empty() && !totals_.contains(parent)) {
      const uint64_t total = SHOAL_TRY(measure(parent)).total_bytes();  // at most 128 levels
      totals_[parent] = total;
    }
    containers::ContainerSize size;
    size.set_written_bytes(static_cast<uint64_t>(std::max<int64_t>(0, usage)));
    size.set_total_bytes(size.written_bytes() + totals_[parent]);
    return size;
  }

 private:
  Containerd& containerd_;
  std::map<std::string, uint64_t> totals_;  // of a layer together with those below it
};

}  // namespace

Result<containers::MeasureResponse> Containers::measure(const containers::MeasureRequest& request) {
  SHOAL_TRY(ready());
  containers::MeasureResponse response;
  SnapshotSizes sizes(containerd_);
  for (const std::string& id : request.ids()) {
    {
      const std::lock_guard lock(mutex_);
      if (!containers_.contains(id)) continue;
    }
    Result<containers::ContainerSize> size = sizes.measure(id);
    if (!size && size.error().code == ErrorClass::kNotFound) continue;  // It was just removed.
    if (!size) return size.error().wrap("cannot measure container " + id);
    (*response.mutable_sizes())[id] = std::move(*size);
  }
  return response;
}

}  // namespace shoal::worker
