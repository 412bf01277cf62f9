#include "containers/exec/health_output.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace shoal::worker {
namespace {

constexpr size_t kReadBytes = 64U << 10;  // the default capacity of a pipe
constexpr int kMaxReads = 64;             // per drain, so that endless output cannot hold a thread

}  // namespace

Status HealthOutput::open(const std::string& stdout_path, const std::string& stderr_path) {
  for (size_t i = 0; i < pipes_.size(); ++i) {
    const std::string& path = i == 0 ? stdout_path : stderr_path;
    pipes_[i] = UniqueFd(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    if (!pipes_[i].valid()) {
      return internal_error("cannot open " + path + ": " + std::strerror(errno));
    }
  }
  return ok_status();
}

void HealthOutput::drain() {
  const std::lock_guard lock(mutex_);
  std::array<char, kReadBytes> buffer;
  for (const UniqueFd& pipe : pipes_) {
    for (int i = 0; pipe.valid() && i < kMaxReads; ++i) {
      const ssize_t size = read(pipe.get(), buffer.data(), buffer.size());
      if (size <= 0) break;
      const size_t kept = std::min(static_cast<size_t>(size), kMaxBytes - text_.size());
      text_.append(buffer.data(), kept);
      truncated_ = truncated_ || kept < static_cast<size_t>(size);
    }
  }
}

std::string HealthOutput::text() const {
  const std::lock_guard lock(mutex_);
  return truncated_ ? text_ + "..." : text_;
}

}  // namespace shoal::worker
