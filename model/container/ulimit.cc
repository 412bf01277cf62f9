#include "model/container/ulimit.h"

#include <algorithm>
#include <array>

namespace shoal {
namespace {

constexpr std::array kUlimits = {"core",    "cpu",      "data",   "fsize",      "locks",
                                 "memlock", "msgqueue", "nice",   "nofile",     "nproc",
                                 "rss",     "rtprio",   "rttime", "sigpending", "stack"};

}  // namespace

Status check_ulimit(const std::string& name, int64_t soft, int64_t hard) {
  if (std::ranges::count(kUlimits, name) == 0) {
    return invalid_argument(
        "invalid ulimit type: " + name.substr(0, 64) +
        ": expected a resource from getrlimit(2), such as nofile, nproc or memlock");
  }
  if (static_cast<uint64_t>(soft) <= static_cast<uint64_t>(hard)) return ok_status();
  return invalid_argument("ulimit soft limit must be less than or equal to hard limit: " +
                          std::to_string(soft) + " > " + std::to_string(hard));
}

}  // namespace shoal
