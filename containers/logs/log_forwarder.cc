#include "containers/logs/log_forwarder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstring>
#include <ctime>
#include <thread>

#include "base/runtime/namespaces.h"
#include "containers/logs/log_collector.h"
#include "containers/logs/log_messages.h"

namespace shoal::worker {
namespace {

constexpr int64_t kMaxDiskBacklog = 64 << 20;
constexpr int64_t kMaxMemoryBacklog = 8 << 20;
constexpr size_t kBacklogReadBytes = 64U << 10;  // more than the longest line
constexpr uint64_t kBacklogFreeBytes = 256U << 10;
constexpr unsigned kLingerSeconds = 10;
constexpr int64_t kMinRetryMs = 10;
constexpr int64_t kMaxRetryMs = 4000;

volatile std::sig_atomic_t logger_has_exited = 0;

// SIGALRM ends the child.
void start_lingering(int /*signal*/) {
  logger_has_exited = 1;
  alarm(kLingerSeconds);
}

WallTime wall_time() { return WallTime{} + std::chrono::system_clock::now().time_since_epoch(); }

LogOrigin own_origin(const LoggerConfig& config) {
  std::array<char, 256> name{};
  gethostname(name.data(), name.size() - 1);
  const std::string epoch = config["id"].substr(0, 12) + std::to_string(wall_time().nanoseconds);
  return {name.data(), getpid(), epoch};
}

}  // namespace

struct LogForwarder::Counters {
  std::atomic<uint64_t> written{0};  // offsets in the backlog
  std::atomic<uint64_t> sent{0};
  std::atomic<int64_t> waiting_lines{0};
  std::atomic<int64_t> dropped_lines{0};
};

class LogForwarder::Child {
 public:
  explicit Child(LogForwarder& owner) : owner_(owner), config_(owner.config_) {}

  // Returns when shoal-log has exited and the backlog is empty.
  void run(int wake) {
    std::array<char, 4096> ignored{};
    for (bool more = true; more;) {
      more = read(wake, ignored.data(), ignored.size()) > 0;
      do {
        send_drop_notice();
      } while (send_some());
    }
    collector_.finish();
  }

  // shoald turns this file into a health warning, as long as the file is locked.
  void report(const std::string& error) {
    if (error == reported_) return;
    reported_ = error;
    const std::string path = config_["error-directory"] + "/" + std::to_string(getpid());
    unlink(path.c_str());
    if (error.empty()) return;
    mkdir(config_["error-directory"].c_str(), 0700);
    report_ = UniqueFd(open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    flock(report_.get(), LOCK_EX);
    dprintf(report_.get(), "container \"%s\" to %s (%s)", config_["name"].c_str(),
            config_["address"].c_str(), error.c_str());
  }

 private:
  void send_drop_notice() {
    const int64_t count = owner_.counters_->dropped_lines.exchange(0);
    if (count == 0) return;
    const std::string text = "shoal-log dropped " + std::to_string(count) +
                             " lines, because its buffer or the host's disk was full";
    send({wall_time(), true, true, text});
  }

  bool send_some() {
    Counters& counters = *owner_.counters_;
    const uint64_t start = counters.sent;
    buffer_.resize(std::min<uint64_t>(counters.written - start, kBacklogReadBytes));
    const int file = owner_.backlog_.get();
    if (pread(file, buffer_.data(), buffer_.size(), static_cast<off_t>(start)) <= 0) return false;
    std::string_view rest = buffer_;
    for (size_t end = 0; (end = rest.find('\n')) != rest.npos; rest.remove_prefix(end + 1)) {
      if (const auto line = parse_log_line(rest.substr(0, end))) send(*line);
      counters.sent += end + 1;
      --counters.waiting_lines;
    }
    if (const uint64_t unused = counters.sent / kBacklogFreeBytes * kBacklogFreeBytes;
        unused > start) {
      fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(unused));
    }
    return counters.sent > start;
  }

  void send(const LogLine& line) {
    const std::time_t seconds = line.time.nanoseconds / 1'000'000'000;
    std::tm local{};
    localtime_r(&seconds, &local);
    const std::string message = encoder_.encode(line, local.tm_gmtoff);
    if (message.empty()) return;
    int64_t retries =
        config_.number("fluentd-max-retries", config_.number("gelf-tcp-max-reconnect", INT64_MAX));
    int64_t delay_ms = std::max(
        config_.number("fluentd-retry-wait", config_.number("gelf-tcp-reconnect-delay", 1) * 1000),
        kMinRetryMs);
    while (true) {
      const Status sent = collector_.send(message, encoder_.message_id());
      report(sent ? "" : sent.error().message);
      if (sent && logger_has_exited != 0) alarm(kLingerSeconds);
      if (sent || sent.error().code == ErrorClass::kInvalidArgument || retries-- <= 0) return;
      std::this_thread::sleep_for(std::chrono::milliseconds(delay_ms));
      if (delay_ms < kMaxRetryMs) delay_ms = std::min(delay_ms * 3 / 2, kMaxRetryMs);
    }
  }

  LogForwarder& owner_;
  const LoggerConfig& config_;
  LogEncoder encoder_{config_, own_origin(config_)};
  LogCollector collector_{config_, [this] { report("the collector accepts no more data"); }};
  std::string buffer_;
  std::string reported_;
  UniqueFd report_;
};

LogForwarder::LogForwarder(const std::string& directory, LoggerConfig config)
    : config_(std::move(config)) {
  for (const std::string kind : {"/ns/net", "/ns/uts", "/ns/mnt"}) {
    UniqueFd theirs(open(("/proc/" + config_["daemon-pid"] + kind).c_str(), O_RDONLY | O_CLOEXEC));
    struct stat wanted{};
    struct stat own{};
    const bool known =
        fstat(theirs.get(), &wanted) == 0 && stat(("/proc/self" + kind).c_str(), &own) == 0;
    if (!known || wanted.st_ino != own.st_ino) namespaces_.push_back(std::move(theirs));
  }
  if (config_.number("cache-disabled") == 0) {
    backlog_ = UniqueFd(open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  }
  const int64_t limit = backlog_.valid() ? kMaxDiskBacklog : kMaxMemoryBacklog;
  max_bytes_ = static_cast<uint64_t>(config_.number("max-buffer-size", limit));
  if (!backlog_.valid()) backlog_ = UniqueFd(memfd_create("backlog", MFD_CLOEXEC));
}

void LogForwarder::start() {
  void* const shared =
      mmap(nullptr, sizeof(Counters), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  std::array<int, 2> ends{};
  if (shared == MAP_FAILED || pipe2(ends.data(), O_CLOEXEC) != 0) return;
  counters_ = new (shared) Counters;
  const UniqueFd woken(ends[0]);
  wake_ = UniqueFd(ends[1]);
  fcntl(wake_.get(), F_SETFL, O_NONBLOCK);
  const pid_t logger = getpid();
  if (fork() != 0) return;

  // From another namespace, the lines could reach a server that the user did not mean.
  const bool joined = std::ranges::all_of(namespaces_, [](const UniqueFd& each) {
    return enter_namespace(each.get(), NamespaceType::kAny);
  });
  // Others learn from the container's pipes and the control pipe that shoal-log has exited.
  const int last_kept = std::max(backlog_.get(), woken.get());
  closefrom(last_kept + 1);
  for (int file = 3; file < last_kept; ++file) {
    if (file != backlog_.get() && file != woken.get()) close(file);
  }
  std::signal(SIGUSR1, start_lingering);
  prctl(PR_SET_PDEATHSIG, SIGUSR1);
  if (getppid() != logger) start_lingering(0);
  Child child(*this);
  if (joined) {
    child.run(woken.get());
  } else {
    child.report("cannot enter the namespaces of shoald: restart the container");
    while (logger_has_exited == 0) pause();
  }
  child.report("");
  _exit(0);
}

void LogForwarder::add(std::string_view lines) {
  if (counters_ == nullptr) return;
  const int64_t count = std::ranges::count(lines, '\n');
  const uint64_t end = counters_->written;
  const uint64_t waiting = end - counters_->sent;
  const int64_t max_lines = config_.number("fluentd-buffer-limit");
  const bool is_full = waiting > 0 && (waiting + lines.size() > max_bytes_ ||
                                       (max_lines > 0 && counters_->waiting_lines >= max_lines));
  if (is_full ||
      !std::cmp_equal(pwrite(backlog_.get(), lines.data(), lines.size(), static_cast<off_t>(end)),
                      lines.size())) {
    counters_->dropped_lines += count;
  } else {
    counters_->waiting_lines += count;
    counters_->written += lines.size();
  }
  // If the pipe is full, the child wakes up anyway.
  [[maybe_unused]] const ssize_t woken = write(wake_.get(), "w", 1);
}

}  // namespace shoal::worker
