#include "worker/dataplane/process/server.h"

#include <sys/eventfd.h>
#include <sys/socket.h>

#include <algorithm>

#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "worker/dataplane/wire/codec.h"

namespace shoal::worker::dataplane {
namespace {

constexpr char kServerLog[] = "dataplane_process";

// Collects the parts' answers to one ping.
struct PingRound {
  std::atomic<size_t> waiting = 0;
  std::atomic<bool> idle = true;
};

}  // namespace

Server::Server(RunFiles files, bool net_admin)
    : files_(std::move(files)),
      net_admin_(net_admin),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

SendEvent Server::events_of(PartId id) {
  return [this, id](Payload event) { send({FrameKind::kEvent, id, 0, std::move(event)}); };
}

void Server::add(PartId id, const std::string& thread_name, std::unique_ptr<Part> part) {
  Slot& slot = slots_.at(static_cast<size_t>(id));
  slot.part = std::move(part);
  slot.thread = std::make_unique<WorkThread>(thread_name);
}

void Server::send(Frame frame) {
  const std::lock_guard lock(mutex_);
  if (daemon_) daemon_->send(std::move(frame));
}

const char* Server::run(UniqueFd first_connection) {
  admit(std::move(first_connection));
  const SystemClock clock;
  Instant next_tick = clock.now() + kTick;
  for (;;) {
    std::array<pollfd, 3> polled = {pollfd{wake_.get(), POLLIN, 0},
                                    pollfd{files_.listener(), POLLIN, 0},
                                    daemon_ ? daemon_->to_poll() : pollfd{-1, 0, 0}};
    Instant until = next_tick;
    for (const Slot& slot : slots_) until = std::min(until, slot.until);
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - clock.now());
    poll(polled.data(), polled.size(), static_cast<int>(std::max<int64_t>(left.count(), 0)));
    eventfd_t count = 0;
    if (polled[0].revents != 0) eventfd_read(wake_.get(), &count);
    // This comes first, so that a daemon that has exited does not keep its successor out.
    if (daemon_) exchange();
    if (polled[1].revents != 0) admit(files_.accept());
    const Instant now = clock.now();
    expire_parts(now);
    if (now < next_tick) continue;
    next_tick = now + kTick;
    if (const char* const reason = tick()) return reason;
  }
}

void Server::admit(UniqueFd socket) {
  if (!socket.valid()) return;
  auto connection = std::make_shared<Connection>(std::move(socket), wake_.get());
  const bool busy = daemon_ != nullptr;
  connection->send({.payload = {encode(Hello{.net_admin = net_admin_, .busy = busy})}});
  if (busy) return;
  greeted_ = false;
  silent_ticks_ = 0;
  const std::lock_guard lock(mutex_);
  daemon_ = std::move(connection);
}

void Server::exchange() {
  std::vector<Frame> frames;
  Status open = daemon_->exchange(frames);
  for (Frame& frame : frames) {
    silent_ticks_ = 0;
    Status handled = handle(std::move(frame));
    if (handled) continue;
    open = std::move(handled);
    break;
  }
  if (open) return;
  log::info(kServerLog, "continuing without shoald reason={}", open.error().message);
  for (Slot& slot : slots_) set_client(slot, false);
  const std::lock_guard lock(mutex_);
  daemon_.reset();
}

Status Server::handle(Frame frame) {
  if (!greeted_ && frame.kind == FrameKind::kHello) {
    greeted_ = SHOAL_TRY(decode<Hello>(frame.payload.bytes)).version == kProtocolVersion;
    if (!greeted_) return unimplemented("shoald uses another protocol version");
  } else if (greeted_ && frame.kind == FrameKind::kPing) {
    handle_ping(frame.id, SHOAL_TRY(decode<Ping>(frame.payload.bytes)));
  } else if (greeted_ && frame.kind == FrameKind::kRequest) {
    handle_request(std::move(frame));
  } else {
    return data_loss("unexpected frame on the data plane's socket");
  }
  return ok_status();
}

void Server::handle_request(Frame frame) {
  Slot& slot = slots_.at(static_cast<size_t>(frame.part));
  if (!slot.part) {
    const Refusal missing{unimplemented("shoal-dataplane lacks the requested part")};
    return send({FrameKind::kError, frame.part, frame.id, {encode(missing)}});
  }
  const auto request = std::make_shared<Frame>(std::move(frame));
  slot.thread->post([&slot, request, daemon = daemon_] {
    Result<Payload> reply = slot.part->handle(std::move(request->payload));
    daemon->send({reply ? FrameKind::kReply : FrameKind::kError, request->part, request->id,
                  reply ? *std::move(reply) : Payload{encode(Refusal{reply.error()})}});
  });
}

void Server::handle_ping(uint32_t id, const Ping& ping) {
  log::set_level(std::min(static_cast<log::Level>(ping.log_level), log::Level::kError));
  const Instant until = SystemClock().now() + ping.hold;
  const auto round = std::make_shared<PingRound>();
  for (const Slot& slot : slots_) round->waiting += slot.part ? 1 : 0;
  for (size_t i = 0; i < slots_.size(); ++i) {
    Slot& slot = slots_[i];
    if (!slot.part) continue;
    const bool renewed = (ping.clients >> i & 1U) != 0;
    set_client(slot, renewed);
    if (renewed) slot.until = until;
    slot.thread->post([&slot, renewed, until, round, id, daemon = daemon_] {
      if (renewed) slot.part->renew(until);
      if (!slot.part->idle()) round->idle = false;
      if (--round->waiting > 0) return;
      daemon->send({FrameKind::kPong, {}, id, {encode(round->idle.load())}});
    });
  }
}

void Server::set_client(Slot& slot, bool has_client) {
  if (slot.has_client && !has_client) slot.thread->post([&slot] { slot.part->release(); });
  slot.has_client = has_client;
}

void Server::expire_parts(Instant now) {
  for (size_t i = 0; i < slots_.size(); ++i) {
    Slot& slot = slots_[i];
    if (now < slot.until) continue;
    slot.until = Instant::max();
    set_client(slot, false);
    slot.thread->post([this, &slot, part = static_cast<PartId>(i)] {
      if (!slot.part->idle()) {
        log::warn(kServerLog, "the hold time has passed without shoald part={}", to_string(part));
      }
      slot.part->expire();
      send({FrameKind::kExpired, part});
    });
  }
}

const char* Server::tick() {
  if (files_.removed()) return "the run directory was removed";
  // The first check after the daemon's last request ends one tick later. A suspended daemon counts
  // as gone.
  const bool alone = ++silent_ticks_ >= (daemon_ ? kStuckTicks : 2);
  bool idle = true;
  for (Slot& slot : slots_) {
    if (!slot.part) continue;
    if (slot.checking) {
      // Exiting fails closed, which a stuck part would not do when its hold time ends.
      if (++slot.checking_ticks >= kStuckTicks) return "a part is stuck";
      idle = false;
      continue;
    }
    idle = idle && slot.idle;
    slot.checking = true;
    slot.checking_ticks = 0;
    slot.thread->post([&slot] {
      slot.part->tick();
      slot.idle = slot.part->idle();
      slot.checking = false;
    });
  }
  return alone && idle ? "nothing is left to serve" : nullptr;
}

}  // namespace shoal::worker::dataplane
