#include "worker/runtime/logs/log_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>

namespace shoal::worker {
namespace {

constexpr size_t kPiece = 64U << 10;
constexpr size_t kMostLines = 512;  // of one read
constexpr uint32_t kMostFiles = 1000;

}  // namespace

LogWriter::LogWriter(std::string directory, LogBounds bounds)
    : directory_(std::move(directory)), bounds_(bounds) {
  open();
}

void LogWriter::open() {
  const std::string path = directory_ + "/log";
  file_ = UniqueFd(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640));
  struct stat found {};
  size_ = fstat(file_.get(), &found) == 0 ? static_cast<uint64_t>(found.st_size) : 0;
}

void LogWriter::rotate() {
  const auto path = [&](uint32_t age) {
    return directory_ + "/log" + (age == 0 ? "" : "." + std::to_string(age));
  };
  const uint32_t oldest = std::max(bounds_.files, 1U) - 1;
  // ext4 writes a file to the disk immediately when it is renamed over another one.
  unlink(path(oldest).c_str());
  for (uint32_t age = oldest; age > 0; --age) rename(path(age - 1).c_str(), path(age).c_str());
  open();
}

bool LogWriter::write(const std::string& lines) {
  if (size_ > 0 && size_ + lines.size() > bounds_.bytes) rotate();
  size_t written = 0;
  while (written < lines.size()) {
    const ssize_t some = ::write(file_.get(), lines.data() + written, lines.size() - written);
    if (some < 0 && errno == EINTR) continue;
    if (some < 0) break;
    written += static_cast<size_t>(some);
  }
  size_ += written;
  return written == lines.size();
}

LogReader::LogReader(std::string directory, std::optional<uint64_t> tail)
    : directory_(std::move(directory)) {
  if (tail) skip_to_tail(*tail);
}

std::string LogReader::path_of(uint32_t age) const {
  return directory_ + "/log" + (age == 0 ? "" : "." + std::to_string(age));
}

bool LogReader::advance() {
  // How old the file is that was read; when it is gone, all that are there are newer.
  uint32_t age = 0;
  struct stat found {};
  while (age < kMostFiles && stat(path_of(age).c_str(), &found) == 0 &&
         (inode_ == 0 || found.st_ino != inode_)) {
    ++age;
  }
  if (age == 0) return false;
  // Written to until it was put aside: what came after the last look is still to be read.
  drained_ = inode_ != 0 && !drained_;
  if (drained_) return true;
  file_ = UniqueFd(open(path_of(age - 1).c_str(), O_RDONLY | O_CLOEXEC));
  if (fstat(file_.get(), &found) != 0) return false;
  inode_ = found.st_ino;
  return true;
}

bool LogReader::fill() {
  std::array<char, kPiece> piece{};
  while (true) {
    const ssize_t size = file_.valid() ? ::read(file_.get(), piece.data(), piece.size()) : 0;
    if (size < 0 && errno == EINTR) continue;
    if (size > 0) {
      buffer_.append(piece.data(), static_cast<size_t>(size));
      return true;
    }
    if (!advance()) return false;
  }
}

std::vector<LogReader::Line> LogReader::read() {
  std::vector<Line> out;
  size_t begin = 0;
  size_t bytes = 0;
  while (out.size() < kMostLines && bytes < kPiece) {
    const size_t end = buffer_.find('\n', begin);
    if (end == buffer_.npos) {
      buffer_.erase(0, begin);
      begin = 0;
      if (!fill()) break;
      continue;
    }
    const auto line = parse_log_line(std::string_view(buffer_).substr(begin, end - begin));
    begin = end + 1;
    if (!line) continue;  // half of one, of when the disk was full
    out.push_back({line->time, line->from_stderr, std::string(line->text)});
    if (line->whole) out.back().text += '\n';
    bytes += line->text.size();
  }
  buffer_.erase(0, begin);
  return out;
}

void LogReader::skip_to_tail(uint64_t tail) {
  uint64_t lines = 0;
  LogReader counting(directory_, std::nullopt);
  while (counting.fill()) {
    lines +=
        static_cast<uint64_t>(std::count(counting.buffer_.begin(), counting.buffer_.end(), '\n'));
    counting.buffer_.clear();
  }
  for (uint64_t skip = lines > tail ? lines - tail : 0; skip > 0;) {
    if (buffer_.empty() && !fill()) return;
    const size_t end = buffer_.find('\n');
    buffer_.erase(0, end == buffer_.npos ? end : end + 1);
    if (end != buffer_.npos) --skip;
  }
}

}  // namespace shoal::worker
