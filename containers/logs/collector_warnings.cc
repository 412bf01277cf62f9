#include "containers/logs/collector_warnings.h"

#include <fcntl.h>
#include <sys/file.h>

#include <filesystem>
#include <set>

#include "base/codec/unicode.h"
#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "containers/logs/logger_config.h"

namespace shoal::worker {
namespace {

// Every node reports its warnings to the managers, so their size must not grow with the host.
constexpr size_t kMaxLogErrorsInWarning = 3;
constexpr size_t kMaxLogErrorBytes = 400;

}  // namespace

std::vector<HealthWarning> log_collector_warnings(const std::string& run_dir) {
  std::set<std::string> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator it(run_dir + kLogErrorDirectory, error), end;
       !error && it != end; it.increment(error)) {
    const UniqueFd file(open(it->path().c_str(), O_RDONLY | O_CLOEXEC));
    // A forwarder locks its file before it writes.
    if (lseek(file.get(), 0, SEEK_END) <= 0) continue;
    if (flock(file.get(), LOCK_SH | LOCK_NB) == 0) {
      unlink(it->path().c_str());
    } else {
      paths.insert(it->path());
    }
  }
  std::string cause;
  size_t listed = 0;
  for (auto it = paths.begin(); it != paths.end() && listed < kMaxLogErrorsInWarning; ++it) {
    const auto text = read_file(*it);
    if (!text) continue;
    cause += (listed++ == 0 ? "" : "; ") + escape_line(utf8_prefix(*text, kMaxLogErrorBytes));
  }
  if (listed == 0) return {};
  if (paths.size() > listed) cause += "; and " + std::to_string(paths.size() - listed) + " more";
  return {{Code::kLogCollectorUnreachable, "cannot send the logs of " + cause,
           "start the collector, or correct its address; the lines wait until the buffer is full"}};
}

}  // namespace shoal::worker
