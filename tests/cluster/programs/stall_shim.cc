// An LD_PRELOAD library that makes the disk of a lab host's shoald hang; see stress/hang_faults.py.
//
// fsync() and fdatasync() wait for as long as the file $SHOAL_STALL_DIR/$SHOAL_LAB_HOST exists.
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

namespace {

void wait_for_disk() {
  const char* const directory = getenv("SHOAL_STALL_DIR");
  const char* const host = getenv("SHOAL_LAB_HOST");
  if (directory == nullptr || host == nullptr) return;
  if (std::strcmp(program_invocation_short_name, "shoald") != 0) return;
  constexpr useconds_t kPoll = 100'000;
  const int parent = open(directory, O_PATH | O_CLOEXEC);
  if (parent < 0) return;
  while (faccessat(parent, host, F_OK, 0) == 0) usleep(kPoll);
  close(parent);
}

}  // namespace

#pragma GCC visibility push(default)
extern "C" {

int fsync(int fd) {
  wait_for_disk();
  return static_cast<int>(syscall(SYS_fsync, fd));
}

int fdatasync(int fildes) {
  wait_for_disk();
  return static_cast<int>(syscall(SYS_fdatasync, fildes));
}

}  // extern "C"
#pragma GCC visibility pop
