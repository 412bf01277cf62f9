// An LD_PRELOAD library that shifts the wall clock of a lab host's shoald; see clocks.py.
//
// The offset is a 64-bit number of seconds in the file $SHOAL_CLOCK_DIR/$SHOAL_LAB_HOST. The file
// is mapped, so a change acts immediately, like a step of the clock. The kernel's clock is not
// changed, and absolute timeouts are therefore shifted back before they reach the kernel.
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdarg>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <utility>

namespace {

const std::atomic<int64_t>* mapped_offset = nullptr;

[[gnu::constructor]] void map_offset() {
  const char* const directory = getenv("SHOAL_CLOCK_DIR");
  const char* const host = getenv("SHOAL_LAB_HOST");
  if (directory == nullptr || host == nullptr) return;
  if (std::strcmp(program_invocation_short_name, "shoald") != 0) return;
  const int parent = open(directory, O_PATH | O_CLOEXEC);
  const int file = openat(parent, host, O_RDONLY | O_CLOEXEC);
  void* const memory = mmap(nullptr, sizeof(int64_t), PROT_READ, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED) abort();
  mapped_offset = static_cast<const std::atomic<int64_t>*>(memory);
  close(file);
  close(parent);
}

int64_t offset() { return mapped_offset == nullptr ? 0 : mapped_offset->load(); }

// The kernel ends a wait when the clock reaches its deadline, so a step lengthens or shortens it.
// To imitate that, a wait is cut into slices, and each slice reads the offset again.
timespec end_of_slice(const timespec& deadline) {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  timespec end = deadline.tv_sec <= now.tv_sec ? deadline : timespec{now.tv_sec + 1, 0};
  end.tv_sec = std::max<int64_t>(end.tv_sec - offset(), 0);
  return end;
}

bool has_passed(const timespec& deadline) {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  return std::pair(now.tv_sec, now.tv_nsec) >= std::pair(deadline.tv_sec, deadline.tv_nsec);
}

// The guard of a static variable would call syscall(), which is replaced below.
template <typename Function>
Function* original(std::atomic<Function*>& cache, const char* name) {
  if (cache == nullptr) cache = reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
  return cache;
}

std::atomic<int (*)(clockid_t, timespec*)> real_clock_gettime;
std::atomic<long (*)(long, ...)> real_syscall;

}  // namespace

#pragma GCC visibility push(default)
extern "C" {

int clock_gettime(clockid_t clock, timespec* now) noexcept {
  const int result = original(real_clock_gettime, "clock_gettime")(clock, now);
  if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
    now->tv_sec += offset();
  }
  return result;
}

int gettimeofday(timeval* now, void*) noexcept {
  timespec exact{};
  clock_gettime(CLOCK_REALTIME, &exact);
  *now = {exact.tv_sec, exact.tv_nsec / 1000};
  return 0;
}

time_t time(time_t* out) noexcept {
  timespec exact{};
  clock_gettime(CLOCK_REALTIME, &exact);
  if (out != nullptr) *out = exact.tv_sec;
  return exact.tv_sec;
}

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex,
                           const timespec* deadline) {
  // glibc keeps the clock of a condition variable in this bit, and has no getter for it.
  constexpr unsigned kMonotonic = 2;
  if ((__atomic_load_n(&condition->__data.__wrefs, __ATOMIC_RELAXED) & kMonotonic) != 0) {
    return pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, deadline);
  }
  const timespec end = end_of_slice(*deadline);
  const int result = pthread_cond_clockwait(condition, mutex, CLOCK_REALTIME, &end);
  // Callers expect spurious wake-ups.
  return result == ETIMEDOUT && !has_passed(*deadline) ? 0 : result;
}

// Abseil and libstdc++ wait on a futex until a time of the wall clock.
long syscall(long number, ...) noexcept {
  std::array<long, 6> arguments{};
  va_list list;
  va_start(list, number);
  for (long& argument : arguments) argument = va_arg(list, long);
  va_end(list);
  const auto call = [&](auto timeout) {
    return original(real_syscall, "syscall")(number, arguments[0], arguments[1], arguments[2],
                                             timeout, arguments[4], arguments[5]);
  };
  if (number != SYS_futex || (arguments[1] & FUTEX_CLOCK_REALTIME) == 0 || arguments[3] == 0) {
    return call(arguments[3]);
  }
  // NOLINTNEXTLINE(performance-no-int-to-ptr): system calls pass pointers as numbers.
  const timespec& deadline = *reinterpret_cast<const timespec*>(arguments[3]);
  while (true) {
    const timespec end = end_of_slice(deadline);
    const long result = call(&end);
    if (result != -1 || errno != ETIMEDOUT || has_passed(deadline)) return result;
  }
}

}  // extern "C"
#pragma GCC visibility pop
