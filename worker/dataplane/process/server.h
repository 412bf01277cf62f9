// Server: the main loop of shoal-dataplane. It serves one daemon at a time, hands requests to the
// parts' threads, and counts their hold times.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <mutex>

#include "base/runtime/strand.h"
#include "worker/dataplane/process/part.h"
#include "worker/dataplane/process/run_files.h"
#include "worker/dataplane/wire/connection.h"

namespace shoal::worker::dataplane {

class Server {
 public:
  Server(RunFiles files, bool net_admin);

  SendEvent events_of(PartId id);
  void add(PartId id, const std::string& thread_name, std::unique_ptr<Part> part);
  // Returns why the process should exit. The parts may still be running then, so the caller exits
  // without destroying anything.
  const char* run(UniqueFd first_connection);

 private:
  struct Slot {
    std::unique_ptr<Part> part;
    std::unique_ptr<WorkThread> thread;
    bool has_client = false;
    Instant until = Instant::max();  // The end of the hold time.
    // The part's thread has not finished the last tick's job, which sets `idle`.
    std::atomic<bool> checking = false;
    int checking_ticks = 0;
    std::atomic<bool> idle = false;
  };

  void admit(UniqueFd socket);
  void exchange();
  Status handle(Frame frame);
  void handle_request(Frame frame);
  void handle_ping(uint32_t id, const Ping& ping);
  void set_client(Slot& slot, bool has_client);
  void expire_parts(Instant now);
  // Returns a reason to exit, or null.
  const char* tick();
  void send(Frame frame);

  RunFiles files_;
  const bool net_admin_;
  const UniqueFd wake_;
  std::array<Slot, kParts> slots_;
  std::mutex mutex_;  // Other threads read `daemon_` under it. Only the main thread writes.
  std::shared_ptr<Connection> daemon_;
  bool greeted_ = false;
  int silent_ticks_ = 0;  // since the last frame
};

}  // namespace shoal::worker::dataplane
