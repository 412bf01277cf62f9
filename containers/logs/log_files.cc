#include "containers/logs/log_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <compare>
#include <cstdio>
#include <utility>

#include "base/runtime/thread_start.h"

namespace shoal::worker {
namespace {

constexpr size_t kPiece = 64U << 10;
constexpr size_t kMostLines = 512;  // of one read
constexpr uint32_t kMostFiles = 1000;

std::string rotated_path(const std::string& path, uint32_t age) {
  return age == 0 ? path : path + "." + std::to_string(age);
}

// Replaces a file with PATH.gz, which gets its modification time. On a full disk the file stays.
void compress_log(const std::string& path) {
  const std::string partial = path + ".tmp";
  const UniqueFd in(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat found {};
  if (fstat(in.get(), &found) != 0) return;
  gzFile out = gzdopen(open(partial.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640), "w1");
  std::array<char, kPiece> chunk{};
  ssize_t size = 0;
  while ((size = read(in.get(), chunk.data(), chunk.size())) > 0 &&
         gzwrite(out, chunk.data(), static_cast<unsigned>(size)) > 0) {
  }
  const std::array<timespec, 2> times = {found.st_mtim, found.st_mtim};
  const bool done = gzclose(out) == Z_OK && size == 0 &&
                    utimensat(AT_FDCWD, partial.c_str(), times.data(), 0) == 0 &&
                    rename(partial.c_str(), (path + ".gz").c_str()) == 0;
  unlink((done ? path : partial).c_str());
}

}  // namespace

LogWriter::LogWriter(std::string path, LogBounds bounds) : path_(std::move(path)), bounds_(bounds) {
  open();
}

void LogWriter::open() {
  file_ = UniqueFd(::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640));
  struct stat found {};
  size_ = fstat(file_.get(), &found) == 0 ? static_cast<uint64_t>(found.st_size) : 0;
}

// An administrator may truncate, rename or delete the file while the container runs.
void LogWriter::follow_path() {
  struct stat own{};
  struct stat named{};
  const bool is_open = fstat(file_.get(), &own) == 0;
  if (stat(path_.c_str(), &named) != 0 ? errno == ENOENT : !is_open || named.st_ino != own.st_ino) {
    return open();
  }
  size_ = static_cast<uint64_t>(own.st_size);
}

void LogWriter::rotate() {
  if (compressor_.joinable()) compressor_.join();
  if (bounds_.compress) {
    // Readers recognize the compressed copy by this time, and the kernel's own is too coarse.
    std::array<timespec, 2> times{{{0, UTIME_OMIT}, {}}};
    clock_gettime(CLOCK_REALTIME, &times[1]);
    futimens(file_.get(), times.data());
  }
  const uint32_t oldest = std::clamp(bounds_.files, 1U, kMostFiles) - 1;
  for (const char* suffix : {".gz", ""}) {
    const auto path = [&](uint32_t age) { return rotated_path(path_, age) + suffix; };
    // ext4 writes a file to the disk immediately when it is renamed over another one.
    unlink(path(oldest).c_str());
    for (uint32_t age = oldest; age > 0; --age) rename(path(age - 1).c_str(), path(age).c_str());
  }
  open();
  if (!bounds_.compress) return;
  const std::string rotated = rotated_path(path_, 1);
  const auto start = [&] { compressor_ = std::jthread(compress_log, rotated); };
  if (!try_start_thread(start)) compress_log(rotated);
}

bool LogWriter::write(std::string_view lines) {
  if (!lines.empty()) follow_path();
  while (!lines.empty()) {
    const uint64_t room = bounds_.bytes - std::min(size_, bounds_.bytes);
    size_t count = lines.size() <= room ? lines.size() : lines.substr(0, room).rfind('\n') + 1;
    if (count == 0) {
      if (size_ > 0) rotate();
      count = std::min(lines.find('\n'), lines.size() - 1) + 1;
    }
    while (count > 0) {
      const ssize_t written = ::write(file_.get(), lines.data(), count);
      if (written < 0 && errno == EINTR) continue;
      if (written < 0) return false;
      size_ += static_cast<size_t>(written);
      count -= static_cast<size_t>(written);
      lines.remove_prefix(static_cast<size_t>(written));
    }
  }
  return true;
}

LogReader::LogReader(std::string path, std::optional<uint64_t> tail) : path_(std::move(path)) {
  if (tail) skip_to_tail(*tail);
}

bool LogReader::advance() {
  // How old the file is that was read. If it is gone, the next one is the oldest that is newer.
  uint32_t age = 0;
  uint32_t first_older = kMostFiles;
  struct stat own {};
  struct stat found {};
  fstat(file_.get(), &own);
  for (; age < kMostFiles; ++age) {
    const std::string path = rotated_path(path_, age);
    const bool plain = stat(path.c_str(), &found) == 0;
    if (!plain && stat((path + ".gz").c_str(), &found) != 0) {
      age = std::min(age, first_older);
      break;
    }
    const auto order = std::pair(found.st_mtim.tv_sec, found.st_mtim.tv_nsec) <=>
                       std::pair(own.st_mtim.tv_sec, own.st_mtim.tv_nsec);
    if (inode_ != 0 && (found.st_ino == inode_ || (!plain && std::is_eq(order)))) break;
    if (age > 0 && std::is_lt(order)) first_older = std::min(first_older, age);
  }
  if (age == 0) return false;
  // Written to until it was put aside: what came after the last look is still to be read.
  drained_ = inode_ != 0 && !drained_;
  if (drained_) return true;
  const std::string next = rotated_path(path_, age - 1);
  UniqueFd file(open(next.c_str(), O_RDONLY | O_CLOEXEC));
  const bool plain = file.valid();
  if (!plain) file = UniqueFd(open((next + ".gz").c_str(), O_RDONLY | O_CLOEXEC));
  if (fstat(file.get(), &found) != 0) return false;
  file_ = std::move(file);
  compressed_.reset();
  if (!plain) compressed_.reset(gzdopen(fcntl(file_.get(), F_DUPFD_CLOEXEC, 0), "r"), gzclose);
  inode_ = found.st_ino;
  first_line_.clear();
  return true;
}

// The size would not show it, because the file may have grown again since.
bool LogReader::was_truncated() const {
  if (first_line_.empty()) return false;
  std::string start(first_line_.size(), '\0');
  const ssize_t size = pread(file_.get(), start.data(), start.size(), 0);
  return size >= 0 && start != first_line_;
}

bool LogReader::fill() {
  std::array<char, kPiece> piece{};
  while (true) {
    const ssize_t size = compressed_     ? gzread(compressed_.get(), piece.data(), kPiece)
                         : file_.valid() ? ::read(file_.get(), piece.data(), piece.size())
                                         : 0;
    if (size < 0 && errno == EINTR && !compressed_) continue;
    if (was_truncated()) {
      lseek(file_.get(), 0, SEEK_SET);
      first_line_.clear();
      buffer_.clear();
      continue;
    }
    if (size > 0) {
      const std::string_view text(piece.data(), static_cast<size_t>(size));
      // `echo >FILE` leaves an empty line at the start, which does not count.
      if (!compressed_ && first_line_.find('\n', 1) == std::string::npos) {
        const size_t end = first_line_.append(text).find('\n', 1);
        if (end != std::string::npos) first_line_.resize(end + 1);
      }
      buffer_.append(text);
      return true;
    }
    // The file may also have been cut to a part of its size.
    if (struct stat own{}; !compressed_ && fstat(file_.get(), &own) == 0 &&
                           own.st_size < lseek(file_.get(), 0, SEEK_CUR)) {
      lseek(file_.get(), own.st_size, SEEK_SET);
    }
    if (!advance()) return false;
  }
}

std::vector<LogReader::Line> LogReader::read() {
  std::vector<Line> out;
  const bool is_json = path_.ends_with("-json.log");
  std::string text;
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
    const std::string_view record = std::string_view(buffer_).substr(begin, end - begin);
    const auto line = is_json ? parse_json_log_line(record, text) : parse_log_line(record);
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
  LogReader counting(path_, std::nullopt);
  while (counting.fill()) {
    lines +=
        static_cast<uint64_t>(std::count(counting.buffer_.begin(), counting.buffer_.end(), '\n'));
    counting.buffer_.clear();
  }
  for (uint64_t skip = lines > tail ? lines - tail : 0; skip > 0;) {
    if (buffer_.empty() && !fill()) return;
    size_t end = 0;
    for (; skip > 0 && end < buffer_.size(); ++end) skip -= buffer_[end] == '\n' ? 1U : 0U;
    buffer_.erase(0, end);
  }
}

}  // namespace shoal::worker
