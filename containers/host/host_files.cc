#include "containers/host/host_files.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstring>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "base/types/time.h"

namespace shoal::worker {
namespace {

constexpr size_t kMostAccounts = 1U << 20;  // bytes of an image's passwd or group
constexpr int kStartTimeField = 22;         // of /proc/PID/stat

int64_t since_boot() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return now.tv_sec * 1'000'000'000 + now.tv_nsec;
}

}  // namespace

int64_t wall_now() {
  return std::chrono::duration_cast<Duration>(std::chrono::system_clock::now().time_since_epoch())
      .count();
}

int64_t boot_time() { return wall_now() - since_boot(); }

int64_t start_of_process(uint32_t pid) {
  const auto stat = read_file("/proc/" + std::to_string(pid) + "/stat");
  if (!stat) return 0;
  // The second field is a name, which may hold anything but ends at the last parenthesis.
  const auto fields = split_words(std::string_view(*stat).substr(stat->rfind(')') + 1));
  if (std::ssize(fields) <= kStartTimeField - 3) return 0;
  const int64_t ticks = parse_number<int64_t>(fields[kStartTimeField - 3]).value_or(0);
  return boot_time() + ticks * (1'000'000'000 / sysconf(_SC_CLK_TCK));
}

bool runs_systemd() { return access("/run/systemd/system", F_OK) == 0; }

uint64_t bounding_capabilities() {
  const auto status = read_file("/proc/1/status");
  constexpr std::string_view kLine = "CapBnd:";
  const size_t at = status ? status->find(kLine) : std::string::npos;
  if (at == std::string::npos) return UINT64_MAX;
  return leading_number<uint64_t>(trim(status->substr(at + kLine.size())), 16).value_or(0);
}

bool has_unified_cgroups() { return access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0; }

bool counts_swap() {
  if (access("/sys/fs/cgroup/memory/memory.memsw.limit_in_bytes", F_OK) == 0) return true;
  const auto own = read_file("/proc/self/cgroup");
  constexpr std::string_view kUnified = "0::";
  if (!own || !own->starts_with(kUnified)) return false;
  const std::string path = own->substr(kUnified.size(), own->find('\n') - kUnified.size());
  return access(("/sys/fs/cgroup" + path + "/memory.swap.max").c_str(), F_OK) == 0;
}

std::vector<OciDevice> host_devices() {
  std::vector<OciDevice> out;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at("/dev", error), end; at != end;
       at.increment(error)) {
    const std::string path = at->path();
    const bool is_own = path == "/dev/pts" || path == "/dev/shm" || path == "/dev/mqueue" ||
                        path == "/dev/console" || path == "/dev/ptmx";
    struct stat found {};
    if (is_own || lstat(path.c_str(), &found) != 0) {
      at.disable_recursion_pending();
    } else if (S_ISCHR(found.st_mode) || S_ISBLK(found.st_mode)) {
      out.push_back({path, S_ISBLK(found.st_mode), major(found.st_rdev), minor(found.st_rdev),
                     found.st_mode & 0777, found.st_uid, found.st_gid});
    }
  }
  return out;
}

bool has_all_groups() {
  const auto map = read_file("/proc/self/gid_map");
  return !map || map->ends_with(" 4294967295\n");  // how many are mapped
}

Status make_container_directory(const std::string& directory) {
  SHOAL_TRY(make_directories(directory));
  for (const char* each : {"/names", "/log", "/io"}) {
    if (mkdir((directory + each).c_str(), 0700) == 0 || errno == EEXIST) continue;
    return internal_error("cannot create " + directory + each + ": " + std::strerror(errno));
  }
  // Programs of any user read these, by mounts.
  for (const char* each : {"", "/names"}) chmod((directory + each).c_str(), 0755);
  return ok_status();
}

UniqueFd open_inside(const UniqueFd& root, const std::string& path, int flags, uint64_t resolve) {
  open_how how{};
  how.flags = static_cast<unsigned>(flags | O_CLOEXEC);
  how.resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS | resolve;
  return UniqueFd(
      static_cast<int>(syscall(SYS_openat2, root.get(), path.c_str(), &how, sizeof how)));
}

std::string read_in_root(const std::string& root, const std::string& path) {
  return read_in_root(UniqueFd(open(root.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)), path);
}

std::string read_in_root(const UniqueFd& root, const std::string& path) {
  const UniqueFd file = open_inside(root, path, O_RDONLY | O_NONBLOCK);
  struct stat found {};
  if (!file.valid() || fstat(file.get(), &found) != 0 || !S_ISREG(found.st_mode)) return "";
  std::string out;
  std::array<char, 16384> piece{};
  while (out.size() < kMostAccounts) {
    const ssize_t size = read(file.get(), piece.data(), piece.size());
    if (size <= 0) break;
    out.append(piece.data(), static_cast<size_t>(size));
  }
  return out;
}

Status make_pipe(const std::string& path) {
  if (mkfifo(path.c_str(), 0600) == 0 || errno == EEXIST) return ok_status();
  return internal_error("cannot create " + path + ": " + std::strerror(errno));
}

}  // namespace shoal::worker
