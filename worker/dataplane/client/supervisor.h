// Supervisor: shoald's end of shoal-dataplane (docs/protocol/dataplane.md).
//
// It adopts the process that an earlier daemon left, unless the program has changed. Otherwise the
// first message of any client starts the process. It kills a process that stops answering, and
// stops one whose parts are all idle. A client must therefore send nothing while it has no work for
// the process. Destroying the supervisor leaves the process running for the hold time.
//
// Thread rule: any thread may call. Callbacks run on the supervisor's thread. They must only hand
// values over, and must not use call() or destroy a client.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "base/types/result.h"
#include "base/types/time.h"
#include "worker/dataplane/wire/payload.h"

namespace shoal::worker::dataplane {

inline constexpr std::chrono::seconds kDefaultHold = std::chrono::minutes(15);

// What the process has of a client's earlier messages.
enum class Sync : uint8_t {
  kCurrent,  // It has all of them.
  kFresh,    // It has nothing, or does not run: send everything.
  kAdopted,  // It has what an earlier daemon sent, or its hold time expired: ask it, then correct
             // it.
};

class PartClient;

class Supervisor {
 public:
  struct Options {
    std::string run_dir;
    std::string program;  // The path of shoal-dataplane.
    Duration hold = kDefaultHold;
    // start() calls it before it kills the process of an earlier daemon.
    std::function<void()> before_replacing{};
  };
  struct Callbacks {
    // The client's next sync() will not return kCurrent. It is not called for the first sync().
    std::function<void()> on_lost{};
    std::function<void(Payload)> on_event{};
  };

  // Blocks while it adopts or stops a running process. A missing program is no error here: the
  // clients' requests fail with that reason.
  static Result<std::unique_ptr<Supervisor>> start(Options options);
  // Stops the process of this run directory, if there is one, and waits for its exit. For use
  // without a Supervisor.
  static Status stop_process(const std::string& run_dir);
  ~Supervisor();

  // A part has one client at a time, which must not outlive the supervisor. The part's hold time
  // runs while it has none.
  std::unique_ptr<PartClient> connect(PartId part, Callbacks callbacks);
  // Returns once the process has ended, if all its parts are idle. Blocks for some seconds at most.
  void stop_if_idle();
  void set_hold(Duration hold);
  Duration hold() const;

  class Impl;

 private:
  explicit Supervisor(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

class PartClient {
 public:
  using Done = std::function<void(Result<Payload>)>;

  PartClient(Supervisor::Impl& supervisor, PartId part) : supervisor_(supervisor), part_(part) {}
  // No callback runs after this returns.
  ~PartClient();
  PartClient(const PartClient&) = delete;
  PartClient& operator=(const PartClient&) = delete;

  // Reports what has happened since the last sync(). Before the first call, and between a loss and
  // the next call, all requests fail with kUnavailable. A new process thus never gets a change
  // without the table that it applies to.
  Sync sync();
  // Sends a request, and never blocks. Requests are handled in order. `done` is called once, and
  // never from within post(). If it is empty, an error of the part is logged.
  void post(Payload request, Done done = {});
  // Waits for the reply, or until the process is replaced as stuck, which takes ten seconds. After
  // kDeadlineExceeded the request may still be handled.
  Result<Payload> call(Payload request);
  // Makes the process keep CAP_NET_ADMIN from now on. A process without it is replaced, so call
  // sync() next.
  void need_net_admin();

 private:
  Supervisor::Impl& supervisor_;
  const PartId part_;
};

}  // namespace shoal::worker::dataplane
