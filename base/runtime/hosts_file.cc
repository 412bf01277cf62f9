#include "base/runtime/hosts_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <thread>
#include <vector>

#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/types/format.h"
#include "base/types/ip.h"
#include "base/types/strings.h"

namespace shoal {
namespace {

constexpr std::string_view kHostsMark = " # managed by Shoal: ";
constexpr size_t kMaxHostsFileBytes = 256U << 20;  // Block lists make some files very large.
constexpr int kHostsAttempts = 100;
constexpr std::chrono::milliseconds kHostsRetryDelay{10};

// Returns "" if the line is not marked.
std::string_view marked_domain(std::string_view line) {
  const size_t mark = line.find(kHostsMark);
  if (mark == std::string_view::npos) return {};
  const std::string_view domain = trim(line.substr(mark + kHostsMark.size()));
  const std::vector<std::string_view> words = split_words(line.substr(0, mark));
  const bool is_marked = words.size() == 2 && words[1].ends_with(format(".{}", domain));
  return is_marked ? domain : std::string_view();
}

// Returns the first line with its newline, and removes it from `text`.
std::string_view take_hosts_line(std::string_view& text) {
  const std::string_view line = text.substr(0, std::min(text.find('\n'), text.size() - 1) + 1);
  text.remove_prefix(line.size());
  return line;
}

Error hosts_error(const std::string& path) {
  return internal_error(format("cannot write {}: {}", path, std::strerror(errno)));
}

// Writes a file that can take the place of `path`, with the same owner, mode and SELinux label.
Status write_hosts_copy(const std::string& copy, const std::string& path, std::string_view text) {
  struct stat old{};
  if (stat(path.c_str(), &old) != 0) old.st_mode = 0644;
  const UniqueFd file(open(copy.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (!file.valid()) return hosts_error(path);
  constexpr char kLabel[] = "security.selinux";
  std::array<char, 256> label{};
  const ssize_t size = getxattr(path.c_str(), kLabel, label.data(), label.size());
  if (size > 0) fsetxattr(file.get(), kLabel, label.data(), static_cast<size_t>(size), 0);
  SHOAL_TRY(write_all(file.get(), text, path));
  const bool written = (old.st_nlink == 0 || fchown(file.get(), old.st_uid, old.st_gid) == 0) &&
                       fchmod(file.get(), old.st_mode & 07777) == 0 && fsync(file.get()) == 0;
  return written ? ok_status() : Status(hosts_error(path));
}

// Starts at the first difference, and allocates the space first, to spare the other lines.
Status overwrite_hosts(const std::string& path, std::string_view before, std::string_view after) {
  const UniqueFd file(open(path.c_str(), O_WRONLY | O_CLOEXEC));
  if (!file.valid()) return hosts_error(path);
  if (after.size() > before.size() &&
      fallocate(file.get(), FALLOC_FL_KEEP_SIZE, 0, std::ssize(after)) != 0 &&
      errno != EOPNOTSUPP) {
    return hosts_error(path);
  }
  const off_t same = std::ranges::mismatch(before, after).in1 - before.begin();
  if (lseek(file.get(), same, SEEK_SET) != same) return hosts_error(path);
  SHOAL_TRY(write_all(file.get(), after.substr(static_cast<size_t>(same)), path));
  return ftruncate(file.get(), std::ssize(after)) == 0 ? ok_status() : Status(hosts_error(path));
}

// Returns false if another program has changed the file meanwhile.
Result<bool> try_hosts_edit(const std::string& path,
                            const std::function<std::string(std::string_view)>& edit) {
  const std::string stamp = file_stamp(path);
  std::string before;
  if (!stamp.empty()) before = SHOAL_TRY(read_file(path, kMaxHostsFileBytes));
  const std::string after = edit(before);
  if (after == before) return true;
  const std::string copy = path + ".shoal-new";
  const bool copied = write_hosts_copy(copy, path, after).ok();
  const bool current = file_stamp(path) == stamp;
  if (copied && current && rename(copy.c_str(), path.c_str()) == 0) return true;
  unlink(copy.c_str());
  // A mount point cannot be replaced, and its directory may be read-only.
  if (current) SHOAL_TRY(overwrite_hosts(path, before, after));
  return current;
}

}  // namespace

bool is_hosts_name(std::string_view name) {
  constexpr size_t kMaxName = 253;  // RFC 1035 section 2.3.4
  constexpr size_t kMaxLabel = 63;
  const auto is_label = [](std::string_view label) {
    return !label.empty() && label.size() <= kMaxLabel &&
           label.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") ==
               std::string_view::npos;
  };
  return name.size() <= kMaxName && std::ranges::all_of(split(name, '.'), is_label);
}

std::string without_hosts_lines(std::string_view text,
                                const std::function<bool(std::string_view domain)>& matches) {
  std::string out;
  while (!text.empty()) {
    const std::string_view line = take_hosts_line(text);
    const std::string_view domain = marked_domain(line);
    if (domain.empty() || !matches(domain)) out += line;
  }
  return out;
}

std::string with_hosts_lines(std::string_view text, std::string_view domain,
                             std::string_view records) {
  std::string block;
  for (const std::string_view record : split(records, '\n')) {
    const std::vector<std::string_view> words = split_words(record);
    if (words.size() != 2) continue;
    const Result<Ip> ip = Ip::parse(words[0]);
    const std::string name = format("{}.{}", words[1], domain);
    if (ip && is_hosts_name(name)) {
      block += format("{} {}{}{}\n", ip->str(), name, kHostsMark, domain);
    }
  }
  // The block keeps its place, or two blocks would keep moving each other. A new one follows the
  // last complete line.
  size_t place = 0;
  for (std::string_view rest = text; !rest.empty();) {
    const std::string_view line = take_hosts_line(rest);
    if (marked_domain(line) == domain || !line.ends_with('\n')) break;
    place += line.size();
  }
  return without_hosts_lines(text, [domain](std::string_view each) { return each == domain; })
      .insert(place, block);
}

Status edit_hosts_file(const std::string& path,
                       const std::function<std::string(std::string_view)>& edit) {
  std::error_code error;
  const std::filesystem::path real = std::filesystem::weakly_canonical(path, error);
  if (error) return internal_error(format("cannot find {}: {}", path, error.message()));
  // Shoal's processes take turns. Any user can hold this lock, so the wait has an end.
  const UniqueFd directory(open(real.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  for (int i = 0; i < kHostsAttempts; ++i) {
    if (flock(directory.get(), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) break;
    std::this_thread::sleep_for(kHostsRetryDelay);
  }
  for (int i = 0; i < kHostsAttempts; ++i) {
    if (SHOAL_TRY(try_hosts_edit(real.string(), edit))) return ok_status();
    std::this_thread::sleep_for(kHostsRetryDelay);
  }
  return unavailable(format("cannot write {}: another program keeps changing it", path));
}

Status set_hosts_lines(const std::string& path, std::string_view domain, std::string_view records) {
  return edit_hosts_file(
      path, [&](std::string_view text) { return with_hosts_lines(text, domain, records); });
}

std::string file_stamp(const std::string& path) {
  struct stat found{};
  if (stat(path.c_str(), &found) != 0) return "";
  return format("{}:{}:{}:{}.{}", found.st_dev, found.st_ino, found.st_size, found.st_ctim.tv_sec,
                found.st_ctim.tv_nsec);
}

}  // namespace shoal
