#include "api/docker/http/server.h"

#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <condition_variable>
#include <filesystem>
#include <mutex>

#include "api/docker/http/exchange_state.h"
#include "api/docker/http/serve.h"
#include "base/rpc/listener.h"
#include "base/runtime/allocation_cache.h"
#include "base/runtime/files.h"

namespace shoal::api::docker {
namespace {

// The thread of an evicted connection needs a moment to end.
constexpr size_t kMaxConnectionThreads = Server::kMaxConnections + 256;
constexpr std::chrono::seconds kThreadTimeout{1};
// Only the pages that a handler touches take memory.
constexpr size_t kConnectionStackBytes = 1U << 20;
// The control socket keeps most spare descriptors, because the operator repairs the daemon there.
constexpr size_t kSpareDescriptors = ConnectionBudget::kSparesPerConnection;
// A thread's allocation cache makes long lists faster, but it is most of a waiting thread's memory.
constexpr size_t kMaxThreadsWithCache = 32;

}  // namespace

Status remove_stale_socket(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) {
    return invalid_argument(path + " is longer than " +
                            std::to_string(sizeof address.sun_path - 1) +
                            " characters: choose a shorter --run-dir");
  }
  struct stat found{};
  if (lstat(path.c_str(), &found) != 0) return ok_status();
  path.copy(address.sun_path, path.size());
  const UniqueFd probe(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!S_ISSOCK(found.st_mode) ||
      connect(probe.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 ||
      errno != ECONNREFUSED) {
    return already_exists(path + " belongs to another program: choose another --run-dir");
  }
  return remove_file(path);
}

class Server::Impl {
 public:
  Impl(std::string path, std::unique_ptr<Listener> listener, ServerContext context, Router router)
      : path_(std::move(path)),
        context_(std::move(context)),
        router_(std::move(router)),
        listener_(std::move(listener)) {}

  ~Impl() {
    unlink(path_.c_str());
    listener_->stop();
    eventfd_write(context_.stopping.get(), 1);
    std::unique_lock lock(mutex_);
    const auto all_ended = [this] { return threads_ == 0; };
    // The handlers get a moment to tell their clients why they end.
    if (!ended_.wait_for(lock, std::chrono::seconds(1), all_ended)) listener_->disconnect_all();
    ended_.wait(lock, all_ended);
    for (const pthread_t thread : unjoined_) pthread_join(thread, nullptr);
  }

  void start(rpc::Handler& backend) {
    context_.backend = &backend;
    listener_->start([this](UniqueFd socket) { start_thread(std::move(socket)); });
  }

 private:
  struct Job {
    Impl* server;
    UniqueFd socket;
  };

  // A burst of connections waits in the kernel's queue while the threads catch up.
  bool reserve_thread() {
    std::unique_lock lock(mutex_);
    const auto has_room = [this] { return threads_ < kMaxConnectionThreads; };
    if (!ended_.wait_for(lock, kThreadTimeout, has_room)) return false;
    ++threads_;
    return true;
  }

  // std::thread cannot choose the size of its stack.
  void start_thread(UniqueFd socket) {
    if (!reserve_thread()) return refuse_connection(socket);
    auto job = std::make_unique<Job>(Job{this, std::move(socket)});
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, kConnectionStackBytes);
    pthread_t thread{};
    if (pthread_create(&thread, &attributes, run_thread, job.get()) == 0) {
      [[maybe_unused]] const Job* const owned_by_thread = job.release();
    } else {
      refuse_connection(job->socket);
      const std::lock_guard lock(mutex_);
      --threads_;
    }
    pthread_attr_destroy(&attributes);
  }

  static void* run_thread(void* argument) {
    const std::unique_ptr<Job> job(static_cast<Job*>(argument));
    pthread_setname_np(pthread_self(), "shoal-docker");
    use_allocation_cache(!job->server->is_crowded());
    serve_connection(job->server->context_, job->server->router_, std::move(job->socket));
    job->server->end_thread();
    return nullptr;
  }

  bool is_crowded() {
    const std::lock_guard lock(mutex_);
    return threads_ > kMaxThreadsWithCache;
  }

  // Each thread joins those that ended before it, and the destructor joins the last ones. A thread
  // is listed only when it has nothing left to wait for, so no chain of waiting threads forms.
  void end_thread() {
    std::unique_lock lock(mutex_);
    const std::vector<pthread_t> earlier = std::exchange(unjoined_, {});
    lock.unlock();
    for (const pthread_t thread : earlier) pthread_join(thread, nullptr);
    lock.lock();
    unjoined_.push_back(pthread_self());
    --threads_;
    ended_.notify_all();
  }

  const std::string path_;
  ServerContext context_;
  const Router router_;
  const std::unique_ptr<Listener> listener_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable ended_;
  size_t threads_ = 0;
  std::vector<pthread_t> unjoined_;
};

void remove_spooled_bodies(const std::string& spool_dir) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(spool_dir, error), end; !error && at != end;
       at.increment(error)) {
    if (at->path().filename().string().starts_with("body-")) (void)remove_file(at->path());
  }
  rmdir(spool_dir.c_str());
}

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Server::~Server() = default;

Result<std::unique_ptr<Server>> Server::open(const std::string& socket,
                                             const std::string& spool_dir, Router router,
                                             size_t max_connections) {
  ServerContext context;
  context.spool_dir = spool_dir;
  context.stopping = UniqueFd(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!context.stopping.valid()) {
    return resource_exhausted("cannot create an eventfd: too many open files");
  }
  remove_spooled_bodies(spool_dir);
  SHOAL_TRY(remove_stale_socket(socket));
  auto listener = SHOAL_TRY(Listener::open_unix(socket, max_connections, kSpareDescriptors));
  return std::unique_ptr<Server>(new Server(
      std::make_unique<Impl>(socket, std::move(listener), std::move(context), std::move(router))));
}

void Server::start(rpc::Handler& backend) { impl_->start(backend); }

}  // namespace shoal::api::docker
