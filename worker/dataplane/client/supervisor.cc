#include "worker/dataplane/client/supervisor.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <condition_variable>
#include <future>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "base/runtime/health.h"
#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "vxlan/netlink/errno_error.h"
#include "vxlan/netlink/floating_ip.h"
#include "worker/dataplane/client/adoption.h"
#include "worker/dataplane/wire/codec.h"
#include "worker/service/floating_ip/election.h"

namespace shoal::worker::dataplane {
namespace {

constexpr char kSupervisorLog[] = "dataplane_process";
// A new process may have to be read from a slow disk, and may make the kernel load modules.
constexpr int kStartTicks = 30;
// Calls end when a stuck process is killed. This bounds those that a process skips.
constexpr std::chrono::seconds kCallTime{45};
// A process that has just lost its last job often gets another, as when a container is replaced.
constexpr int kIdlePongs = 3;
// A process that has answered this many pings works. One failure is no warning, but several are.
constexpr int kHealthyPongs = 5;
constexpr int kFailuresToWarn = 3;

HealthWarning failure_warning(const Error& why) {
  return {Code::kDataPlaneFailing,
          "DNS and encrypted networks do not work on this host: " + why.message,
          "check that shoal-dataplane is installed beside shoald, read the daemon's log, and "
          "restart shoald"};
}

uint8_t current_log_level() {
  uint8_t level = 0;
  while (level < static_cast<uint8_t>(log::Level::kError) &&
         !log::enabled(static_cast<log::Level>(level))) {
    ++level;
  }
  return level;
}

}  // namespace

// Its thread starts, watches and stops the process. Other threads only send.
class Supervisor::Impl {
 public:
  struct Client {
    bool exists = false;
    Callbacks callbacks;
    std::optional<Sync> news = Sync::kFresh;  // What the next sync() returns, if not kCurrent.
    bool synced = false;                      // This client has called sync().
  };
  struct Pending {
    PartId part{};
    PartClient::Done done;
    std::optional<Error> refusal{};  // The request was not sent.
  };
  // What is known about one process, from the first request to its end.
  struct Run {
    std::shared_ptr<Connection> connection;
    UniqueFd child_end{};  // Valid until the process is started.
    bool net_admin = false;
    int unanswered_ticks = 0;
    int pongs = 0;
    int idle_pongs = 0;
    uint32_t first_quiet_ping = 0;  // No client has been active since this ping was sent.
  };

  Options options;
  Result<UniqueFd> program = UniqueFd();
  UniqueFd wake;
  health::Source warning;
  // These three belong to the thread.
  std::optional<Child> child;
  Instant not_before;
  int failures = 0;  // in a row

  std::recursive_mutex callback_mutex;  // Held while callbacks run, and taken before `mutex`.
  std::mutex mutex;                     // guards what follows, and `options.hold`
  std::condition_variable changed;
  std::array<Client, kParts> clients;
  std::optional<Run> run;
  std::map<uint32_t, Pending> pending;
  uint32_t last_id = 0;
  uint64_t ended_runs = 0;
  uint32_t last_pong = 0;
  std::optional<uint32_t> stop_ping;  // stop_if_idle() waits for the answer to this ping.
  bool wants_net_admin = false;
  bool stopping = false;
  std::thread thread;

  Client& client(PartId part) { return clients.at(static_cast<size_t>(part)); }
  void poke() const { eventfd_write(wake.get(), 1); }

  // These four need `mutex`.
  void ping();
  void note_activity();
  Status open_run();
  Status send(PartId part, uint32_t id, Payload request);

  void work();
  // Returns why the process must end, or nothing.
  std::optional<Error> turn(bool tick);
  Status start_child();
  Status handle(Frame frame);
  void finish(uint32_t id, Result<Payload> result);
  void report_loss(PartId part, Sync news);
  // Without a failure, it ends only a process that is idle or that lacks a capability.
  void end_run(const std::optional<Error>& failure);
};

void Supervisor::Impl::ping() {
  if (!run) return;
  Ping ping{.hold = options.hold, .log_level = current_log_level()};
  for (size_t i = 0; i < clients.size(); ++i) ping.clients |= clients[i].synced ? 1U << i : 0U;
  run->connection->send({FrameKind::kPing, {}, ++last_id, {encode(ping)}});
}

void Supervisor::Impl::note_activity() {
  if (!run) return;
  run->idle_pongs = 0;
  run->first_quiet_ping = last_id + 1;
}

// The socket queues requests until the thread has started the process.
Status Supervisor::Impl::open_run() {
  if (!program) return program.error();
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return vxlan::errno_error(errno, "create the data plane's socket");
  }
  run = Run{std::make_shared<Connection>(UniqueFd(ends[0]), wake.get()), UniqueFd(ends[1])};
  run->unanswered_ticks = kStuckTicks - kStartTicks;
  run->connection->send({.payload = {encode(Hello{})}});
  ping();
  poke();
  return ok_status();
}

Status Supervisor::Impl::send(PartId part, uint32_t id, Payload request) {
  if (client(part).news) return unavailable("shoal-dataplane is restarting");
  if (request.bytes.size() > kMaxPayloadBytes || request.fds.size() > kMaxDescriptors) {
    return resource_exhausted("a message to shoal-dataplane is too large");
  }
  if (!run) SHOAL_TRY(open_run());
  note_activity();
  run->connection->send({FrameKind::kRequest, part, id, std::move(request)});
  return ok_status();
}

void Supervisor::Impl::work() {
  pthread_setname_np(pthread_self(), "shoal-supervise");
  const SystemClock clock;
  Instant next_tick = clock.now() + kTick;
  for (;;) {
    std::array<pollfd, 2> polled = {pollfd{wake.get(), POLLIN, 0}, pollfd{-1, 0, 0}};
    Instant until = Instant::max();
    std::vector<std::pair<uint32_t, Error>> refused;
    {
      const std::lock_guard lock(mutex);
      if (stopping) return;
      if (run) polled[1] = run->connection->to_poll();
      if (run) until = run->child_end.valid() ? not_before : next_tick;
      for (auto& [id, request] : pending) {
        if (request.refusal) refused.emplace_back(id, *request.refusal);
      }
    }
    for (auto& [id, error] : refused) finish(id, std::move(error));
    const auto left = std::clamp<Duration>(until - clock.now(), {}, std::chrono::hours(1));
    poll(polled.data(), polled.size(),
         static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count()));
    eventfd_t count = 0;
    if (polled[0].revents != 0) eventfd_read(wake.get(), &count);
    const bool tick = clock.now() >= next_tick;
    if (tick) next_tick = clock.now() + kTick;
    if (const std::optional<Error> failure = turn(tick)) {
      end_run(failure);
    } else if (child) {
      end_run(std::nullopt);
    }
  }
}

std::optional<Error> Supervisor::Impl::turn(bool tick) {
  std::shared_ptr<Connection> connection;
  {
    const std::lock_guard lock(mutex);
    if (!run) return {};
    connection = run->connection;
  }
  if (!child && SystemClock().now() >= not_before) {
    if (const Status started = start_child(); !started) return started.error();
  }
  std::vector<Frame> frames;
  const Status open = connection->exchange(frames);
  for (Frame& frame : frames) {
    if (const Status handled = handle(std::move(frame)); !handled) return handled.error();
  }
  if (!open) return unavailable("shoal-dataplane has stopped: " + open.error().message);
  if (!tick) return {};
  const std::lock_guard lock(mutex);
  if (++run->unanswered_ticks > kStuckTicks) return unavailable("shoal-dataplane does not answer");
  ping();
  return {};
}

Status Supervisor::Impl::start_child() {
  // A program that fails immediately is tried once per tick.
  not_before = SystemClock().now() + kTick;
  if (const auto other = SHOAL_TRY(Child::find(options.run_dir))) {
    return conflict("another shoald uses the run directory " + options.run_dir +
                    ": give each daemon its own");
  }
  std::unique_lock lock(mutex);
  const UniqueFd socket = std::move(run->child_end);
  const bool net_admin = run->net_admin = wants_net_admin;
  lock.unlock();
  child = SHOAL_TRY(
      Child::start(program->get(), options.program, options.run_dir, socket.get(), net_admin));
  log::info(kSupervisorLog, "started shoal-dataplane pid={}", child->pid());
  return ok_status();
}

Status Supervisor::Impl::handle(Frame frame) {
  const Bytes& body = frame.payload.bytes;
  if (frame.kind == FrameKind::kHello) {
    if (SHOAL_TRY(decode<Hello>(body)).version == kProtocolVersion) return ok_status();
    return unimplemented(options.program + " belongs to another version of Shoal than shoald");
  }
  if (frame.kind == FrameKind::kPong) {
    const bool idle = SHOAL_TRY(decode<bool>(body));
    const std::lock_guard lock(mutex);
    run->unanswered_ticks = 0;
    if (++run->pongs == kHealthyPongs) {
      failures = 0;
      warning.clear();
    }
    run->idle_pongs = idle && frame.id >= run->first_quiet_ping ? run->idle_pongs + 1 : 0;
    if (frame.id == stop_ping && run->idle_pongs > 0) {
      run->idle_pongs = kIdlePongs;
    } else {
      last_pong = frame.id;
      changed.notify_all();
    }
  } else if (frame.kind == FrameKind::kReply) {
    finish(frame.id, std::move(frame.payload));
  } else if (frame.kind == FrameKind::kError) {
    finish(frame.id, SHOAL_TRY(decode<Refusal>(body)).error);
  } else if (frame.kind == FrameKind::kEvent) {
    const std::lock_guard lock(callback_mutex);
    const auto& on_event = client(frame.part).callbacks.on_event;
    if (on_event) on_event(std::move(frame.payload));
  } else if (frame.kind == FrameKind::kExpired) {
    report_loss(frame.part, Sync::kAdopted);
  } else {
    return data_loss("unexpected frame on the data plane's socket");
  }
  return ok_status();
}

void Supervisor::Impl::finish(uint32_t id, Result<Payload> result) {
  const std::lock_guard callbacks(callback_mutex);
  std::unique_lock lock(mutex);
  const auto found = pending.extract(id);
  lock.unlock();
  if (!found) return;
  const Pending& request = found.mapped();
  if (request.done) return request.done(std::move(result));
  // The client learns of a loss through on_lost.
  if (result || result.error().code == ErrorClass::kUnavailable) return;
  log::warn(kSupervisorLog, "request failed part={} error={}", to_string(request.part),
            result.error().message);
}

void Supervisor::Impl::report_loss(PartId part, Sync news) {
  const std::lock_guard callbacks(callback_mutex);
  Client& lost = client(part);
  std::unique_lock lock(mutex);
  const bool tell = lost.synced && !lost.news;
  if (lost.news != Sync::kFresh) lost.news = news;
  lock.unlock();
  if (tell && lost.callbacks.on_lost) lost.callbacks.on_lost();
}

void Supervisor::Impl::end_run(const std::optional<Error>& failure) {
  const std::lock_guard callbacks(callback_mutex);
  std::vector<uint32_t> failed;
  std::vector<const Client*> lost;
  {
    // From here on, requests go to the next process, which this thread starts after the kill.
    const std::lock_guard lock(mutex);
    const bool unwanted = run->idle_pongs >= kIdlePongs || (wants_net_admin && !run->net_admin);
    if (!failure && !unwanted) return;
    run.reset();
    for (const auto& [id, request] : pending) failed.push_back(id);
    for (Client& each : clients) {
      if (each.synced && !each.news) lost.push_back(&each);
      each.news = Sync::kFresh;
    }
  }
  const Error why = failure.value_or(unavailable("shoal-dataplane is restarting"));
  failures = failure ? failures + 1 : 0;
  if (failures == 0) warning.clear();
  if (failures == kFailuresToWarn) warning.raise(failure_warning(why));
  if (child) {
    const Result<std::string> status = child->kill();
    if (!failure && status) {
      log::info(kSupervisorLog, "stopped shoal-dataplane pid={}", child->pid());
      not_before = {};
    } else {
      log::warn(kSupervisorLog, "lost shoal-dataplane pid={} status={} error={}", child->pid(),
                status ? *status : status.error().message, why.message);
    }
    child.reset();
    Child::remove_files(options.run_dir);
  }
  for (const uint32_t id : failed) finish(id, why);
  for (const Client* each : lost) {
    if (each->callbacks.on_lost) each->callbacks.on_lost();
  }
  const std::lock_guard lock(mutex);
  ++ended_runs;
  changed.notify_all();
}

Supervisor::Supervisor(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Result<std::unique_ptr<Supervisor>> Supervisor::start(Options options) {
  auto impl = std::make_unique<Impl>();
  impl->options = std::move(options);
  impl->wake = UniqueFd(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!impl->wake.valid()) return vxlan::errno_error(errno, "create an eventfd");
  impl->program = open_program(impl->options.program);
  if (!impl->program) impl->warning.raise(failure_warning(impl->program.error()));
  const int program = impl->program ? impl->program->get() : -1;
  if (std::optional<Adopted> adopted =
          adopt(impl->options.run_dir, program, impl->wake.get(), impl->options.before_replacing)) {
    impl->child = std::move(adopted->child);
    impl->run = Impl::Run{std::move(adopted->connection)};
    impl->run->net_admin = adopted->net_admin;
    for (Impl::Client& client : impl->clients) client.news = Sync::kAdopted;
  } else if (auto socket = vxlan::NetlinkSocket::open_here()) {
    // Nothing renews them until the worker runs. If this fails, they move to other nodes.
    (void)vxlan::renew_floating_ips(*socket, FloatingIpElection::kStartupLifetime);
  }
  impl->thread = std::thread([raw = impl.get()] { raw->work(); });
  return std::unique_ptr<Supervisor>(new Supervisor(std::move(impl)));
}

Status Supervisor::stop_process(const std::string& run_dir) {
  if (std::optional<Child> child = SHOAL_TRY(Child::find(run_dir))) SHOAL_TRY(child->kill());
  Child::remove_files(run_dir);
  return ok_status();
}

Supervisor::~Supervisor() {
  stop_if_idle();
  {
    const std::lock_guard lock(impl_->mutex);
    impl_->stopping = true;
  }
  impl_->poke();
  impl_->thread.join();
}

std::unique_ptr<PartClient> Supervisor::connect(PartId part, Callbacks callbacks) {
  const std::scoped_lock lock(impl_->callback_mutex, impl_->mutex);
  Impl::Client& client = impl_->client(part);
  SHOAL_CHECK(!client.exists, "a part has one client at a time");
  client.exists = true;
  client.callbacks = std::move(callbacks);
  return std::make_unique<PartClient>(*impl_, part);
}

void Supervisor::stop_if_idle() {
  std::unique_lock lock(impl_->mutex);
  if (!impl_->run) return;
  impl_->ping();
  const uint32_t ping = impl_->last_id;
  const uint64_t ended = impl_->ended_runs;
  impl_->stop_ping = ping;
  impl_->changed.wait_for(lock, 2 * kTick,
                          [&] { return impl_->ended_runs != ended || impl_->last_pong >= ping; });
}

void Supervisor::set_hold(Duration hold) {
  const std::lock_guard lock(impl_->mutex);
  impl_->options.hold = hold;
  impl_->ping();
}

Duration Supervisor::hold() const {
  const std::lock_guard lock(impl_->mutex);
  return impl_->options.hold;
}

PartClient::~PartClient() {
  const std::scoped_lock lock(supervisor_.callback_mutex, supervisor_.mutex);
  Supervisor::Impl::Client& client = supervisor_.client(part_);
  const Sync news = client.news.value_or(supervisor_.run ? Sync::kAdopted : Sync::kFresh);
  client = {.callbacks = {}, .news = news};
  std::erase_if(supervisor_.pending, [&](const auto& each) { return each.second.part == part_; });
  supervisor_.ping();
}

Sync PartClient::sync() {
  const std::lock_guard lock(supervisor_.mutex);
  Supervisor::Impl::Client& client = supervisor_.client(part_);
  supervisor_.note_activity();
  if (!std::exchange(client.synced, true)) supervisor_.ping();
  return std::exchange(client.news, std::nullopt).value_or(Sync::kCurrent);
}

void PartClient::post(Payload request, Done done) {
  const std::lock_guard lock(supervisor_.mutex);
  const uint32_t id = ++supervisor_.last_id;
  auto& pending = supervisor_.pending[id] = {part_, std::move(done)};
  if (const Status sent = supervisor_.send(part_, id, std::move(request)); !sent) {
    pending.refusal = sent.error();
    supervisor_.poke();
  }
}

Result<Payload> PartClient::call(Payload request) {
  const auto reply = std::make_shared<std::promise<Result<Payload>>>();
  auto result = reply->get_future();
  std::unique_lock lock(supervisor_.mutex);
  const uint32_t id = ++supervisor_.last_id;
  SHOAL_TRY(supervisor_.send(part_, id, std::move(request)));
  supervisor_.pending[id] = {part_, [reply](Result<Payload> r) { reply->set_value(std::move(r)); }};
  lock.unlock();
  if (result.wait_for(kCallTime) == std::future_status::ready) return result.get();
  return deadline_exceeded("shoal-dataplane does not answer");
}

void PartClient::need_net_admin() {
  std::unique_lock lock(supervisor_.mutex);
  if (std::exchange(supervisor_.wants_net_admin, true)) return;
  const auto& run = supervisor_.run;
  if (!run || run->child_end.valid() || run->net_admin) return;
  const uint64_t ended = supervisor_.ended_runs;
  supervisor_.poke();
  supervisor_.changed.wait_for(lock, kCallTime, [&] { return supervisor_.ended_runs != ended; });
}

}  // namespace shoal::worker::dataplane
