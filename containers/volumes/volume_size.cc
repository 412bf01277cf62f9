#include "containers/volumes/volume_size.h"

#include <fts.h>
#include <sys/stat.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <unordered_set>

namespace shoal::worker {

Result<uint64_t> directory_bytes(const std::string& path, const std::stop_token& stop) {
  std::string root = path;
  const std::array<char*, 2> roots = {root.data(), nullptr};
  const std::unique_ptr<FTS, int (*)(FTS*)> tree(
      fts_open(roots.data(), FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, nullptr), fts_close);
  if (!tree) return internal_error("cannot read " + path + ": " + std::strerror(errno));
  uint64_t total = 0;
  std::unordered_set<ino_t> linked;
  while (const FTSENT* const entry = fts_read(tree.get())) {
    if (stop.stop_requested()) return unavailable("shoald is stopping: try again when it runs");
    if (entry->fts_info != FTS_F && entry->fts_info != FTS_SL) continue;
    const struct stat& file = *entry->fts_statp;
    if (file.st_nlink <= 1 || linked.insert(file.st_ino).second) {
      total += static_cast<uint64_t>(file.st_size);
    }
  }
  return total;
}

}  // namespace shoal::worker
