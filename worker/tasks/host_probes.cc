#include "worker/tasks/host_probes.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <mutex>
#include <set>
#include <stop_token>
#include <utility>

#include "base/runtime/strand.h"
#include "base/runtime/unique_fd.h"
#include "containers/containerd/containerd.h"
#include "containers/lifecycle/rules.h"

namespace shoal::worker {
namespace {

// A listener whose backlog is full counts as listening.
bool has_listener(const UniqueFd& client, const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return false;
  std::ranges::copy(path, address.sun_path);
  return connect(client.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ||
         errno == EAGAIN;
}

// Deleting a lease takes the write lock of containerd's database, as creating a container does. So
// the call also hangs behind a write that hangs. The lease does not exist, so nothing is written.
ProbeAnswer probe_containerd(const std::string& path, const std::stop_token& stop) {
  {
    const UniqueFd client(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!client.valid()) return ProbeAnswer::kAnswered;  // This is not containerd's fault.
    if (!has_listener(client, path)) return ProbeAnswer::kAbsent;
  }
  // A new connection has no reconnect delay left over from an earlier outage.
  Containerd client(path, "shoal-probe");
  const std::stop_callback cancel(stop, [&client] { client.stop(); });
  containerd::DeleteLeaseRequest request;
  request.set_id("shoal-probe");
  const auto deleted = client.call(kDeleteLease, request, Containerd::kTaskTime);
  const bool failed = !deleted && lifecycle::is_transient(deleted.error());
  return failed ? ProbeAnswer::kFailed : ProbeAnswer::kAnswered;
}

UniqueFd open_unnamed_file(const std::string& directory) {
  UniqueFd file(open(directory.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
  if (file.valid() || errno != EOPNOTSUPP) return file;
  const std::string path = directory + "/.disk-probe";
  file = UniqueFd(open(path.c_str(), O_CREAT | O_WRONLY | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (file.valid()) unlink(path.c_str());
  return file;
}

// Only an I/O error counts, because a full or read-only disk has a warning of its own.
bool completes_a_write(const std::string& directory) {
  const UniqueFd file = open_unnamed_file(directory);
  return (file.valid() && write(file.get(), "", 1) == 1 && fsync(file.get()) == 0) || errno != EIO;
}

class SystemProbes final : public HostProbes {
 public:
  SystemProbes(std::string socket, std::vector<std::string> directories)
      : socket_(std::move(socket)), directories_(std::move(directories)) {}
  ~SystemProbes() override {
    stop_.request_stop();
    const std::lock_guard lock(disk_->mutex);
    // A write cannot be canceled, so its thread is left behind.
    if (std::exchange(disk_->done, nullptr)) static_cast<void>(disk_thread_.release());
  }
  SystemProbes(const SystemProbes&) = delete;
  SystemProbes& operator=(const SystemProbes&) = delete;

  void probe_runtime(Done done) override {
    runtime_thread_.post([this, done = std::move(done)] {
      const ProbeAnswer answer = probe_containerd(socket_, stop_.get_token());
      if (!stop_.stop_requested()) done(answer);
    });
  }

  void probe_disk(Done done) override {
    const std::lock_guard lock(disk_->mutex);
    disk_->done = std::move(done);
    disk_thread_->post([disk = disk_, directories = directories_] {
      const bool passed = disk->write_to(directories);
      const std::lock_guard lock(disk->mutex);
      if (const Done done = std::exchange(disk->done, nullptr)) {
        done(passed ? ProbeAnswer::kAnswered : ProbeAnswer::kFailed);
      }
    });
  }

  void echo(std::function<void()> done) override { echo_thread_.post(std::move(done)); }
  std::string socket() const override { return socket_; }
  std::string directory() const override {
    const std::lock_guard lock(disk_->mutex);
    return disk_->directory;
  }

 private:
  // The disk's thread uses only this state, which may outlive the probes.
  struct DiskState {
    bool write_to(const std::vector<std::string>& directories) {
      std::set<dev_t> devices;
      return std::ranges::all_of(directories, [&](const std::string& each) {
        std::unique_lock lock(mutex);
        directory = each;
        lock.unlock();
        struct stat status{};
        if (stat(each.c_str(), &status) != 0) return errno != EIO;
        return !devices.insert(status.st_dev).second || completes_a_write(each);
      });
    }

    std::mutex mutex;  // guards all below, and is never held during I/O
    Done done;         // It is set while a probe is in flight.
    std::string directory;
  };

  const std::string socket_;
  const std::vector<std::string> directories_;
  const std::shared_ptr<DiskState> disk_ = std::make_shared<DiskState>();
  std::stop_source stop_;
  // The threads start now, because a host in trouble may be unable to start one later.
  std::unique_ptr<WorkThread> disk_thread_ = std::make_unique<WorkThread>("shoal-diskprobe");
  WorkThread runtime_thread_{"shoal-ctrdprobe"};
  WorkThread echo_thread_{"shoal-echo"};
};

}  // namespace

std::unique_ptr<HostProbes> make_host_probes(std::string socket,
                                             std::vector<std::string> directories) {
  return std::make_unique<SystemProbes>(std::move(socket), std::move(directories));
}

}  // namespace shoal::worker
