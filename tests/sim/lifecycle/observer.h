// Observer checks a lifecycle core from outside. It sees the requests, the effects and the fake
// host, and keeps its own account of what clients were promised. A violation throws Violation.
#pragma once

#include <map>
#include <optional>
#include <stdexcept>

#include "tests/sim/lifecycle/fake_host.h"

namespace shoal::worker::lifecycle {

struct Violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};

class Observer {
 public:
  Observer(const Settings& settings, const FakeHost& host) : settings_(settings), host_(host) {}

  void requested(const Request& request, Moment at);
  void hung_up(ClientId client);
  void step_begins(const Step& step, Moment at);
  void step_ends(const Step& step, const StepDone& done, Moment at);
  void published(const Publish& change, Moment at);
  void probe_begins();
  void probe_ends(uint64_t run);
  void replied(const Reply& reply);
  void owner_restarted(ClientId last_client);
  void host_resumed(Moment at);
  void policy_changed();
  void daemon_died(bool rebooted);

  // Call these after the faults have ended, and after the final removal.
  void check_at_rest() const;
  void check_removed() const;

  const State& state() const { return state_; }
  bool is_gone() const { return gone_; }

 private:
  struct Pending {
    Request::Command command;
    Instant since;
    bool hung_up = false;
    bool launched = false;
  };

  void check_restart(Moment at);
  void check_pending_restart(Moment at);
  void begin_account();
  void check_signal(const Step& step, Moment at) const;
  void check_released() const;
  void note_exit(Moment at);
  bool is_stop(const Request::Command& command) const;

  const Settings& settings_;
  const FakeHost& host_;
  State state_;
  bool gone_ = false;
  std::map<ClientId, Pending> pending_;
  int crashes_ = 0;

  bool stop_requested_ = false;  // at any time
  bool stop_promised_ = false;   // A stop has succeeded, and no client has started it since.
  bool restart_requested_ = false;
  ClientId last_restart_ = kNoClient;  // the last request at or before which a restart was wanted
  ClientId last_stop_ = kNoClient;     // the last one that stopped it for good
  bool stops_itself_ = false;          // The core may signal this run without a client.
  bool removal_refused_ = false;
  bool save_failed_ = false;
  bool policy_changed_ = false;
  bool has_run_ = false;  // The last start by a client succeeded.
  std::optional<uint64_t> probed_run_;

  // The account of the restart policy. It is exact only while one daemon sees every exit.
  bool exact_ = true;
  uint32_t restarts_ = 0;
  Duration delay_{};
  std::optional<Instant> restart_due_;
  Instant busy_until_;  // A restart may be late for a step, or for a shutdown of the host.
};

}  // namespace shoal::worker::lifecycle
