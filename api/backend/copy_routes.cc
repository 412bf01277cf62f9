// Serves agent_copies.proto.
#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <filesystem>

#include "api/backend/routes.h"
#include "api/backend/runtime_calls.h"
#include "containers/engine/containers.h"
#include "model/wire/copy_wire.h"
#include "proto/agent_copies.pb.h"

namespace shoal::api {
namespace {

constexpr Duration kCopySearchTime = std::chrono::seconds(3);

// A move keeps the times of modification, so those of two copies can be compared.
void find_last_change(const std::string& path, std::chrono::steady_clock::time_point deadline,
                      agent::ListCopiesResponse::Item& item) {
  namespace fs = std::filesystem;
  struct stat root{};
  if (stat(path.c_str(), &root) != 0) return;
  time_t newest = S_ISDIR(root.st_mode) ? 0 : root.st_mtime;
  std::error_code error;
  for (fs::recursive_directory_iterator entry(path, error), end; !error && entry != end;
       entry.increment(error)) {
    struct stat file{};
    if (lstat(entry->path().c_str(), &file) != 0 || file.st_dev != root.st_dev) {
      entry.disable_recursion_pending();
    } else {
      newest = std::max(newest, file.st_mtime);
    }
    if (std::chrono::steady_clock::now() > deadline) {
      item.set_partial(true);
      break;
    }
  }
  if (error && S_ISDIR(root.st_mode)) item.set_partial(true);
  constexpr int64_t kPerSecond = 1'000'000'000;
  item.set_changed_at(std::clamp<int64_t>(newest, 0, INT64_MAX / kPerSecond) * kPerSecond);
}

Result<agent::ListCopiesResponse> list_node_copies(worker::Containers& runtime,
                                                   const agent::ListCopiesRequest& /*request*/) {
  worker::CopyMarks& marks = runtime.volumes().copies();
  std::vector<manager::DataCopy> all = SHOAL_TRY(marks.list());
  std::erase_if(all, [](const manager::DataCopy& copy) { return copy.only_mark; });
  const std::vector<manager::DataCopy> listed = manager::reportable_copies(all);
  agent::ListCopiesResponse out;
  out.set_omitted(static_cast<uint32_t>(all.size() - listed.size()));
  const auto end = std::chrono::steady_clock::now() + kCopySearchTime;
  for (const manager::DataCopy& copy : listed) {
    const int64_t left = std::ssize(listed) - out.items_size();
    agent::ListCopiesResponse::Item& item = *out.add_items();
    *item.mutable_copy() = manager::wire::to_wire(copy);
    if (marks.is_shared(copy.name)) continue;  // A file server may never answer.
    const auto now = std::chrono::steady_clock::now();
    find_last_change(marks.place_of(copy.name), now + (end - now) / left, item);
  }
  return out;
}

}  // namespace

void add_copy_routes(Routes& routes, worker::Containers& runtime) {
  RuntimeCalls(routes, runtime).add(rpc::kListCopies, list_node_copies);
}

}  // namespace shoal::api
