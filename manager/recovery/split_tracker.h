// SplitTracker remembers that another generation of the cluster runs beside this one, and warns.
//
// Silence proves nothing, so the record outlasts partitions and restarts. It ends when the other
// side yields or leaves, when that side's manager becomes a worker here, or with `shoal raft
// forget`. A manager that hears from the other side passes the record on to its peers. Former
// managers that hold their state keep that verdict with their successor instead (succession.h).
//
// Thread rule: strand.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/runtime/health.h"
#include "manager/api/replica.h"
#include "proto/ca.pb.h"

namespace shoal::manager {

class SplitTracker {
 public:
  // Sends a record to the manager at an address.
  using Tell = std::function<void(const std::string&, const ca::Split&)>;

  SplitTracker(Clock& clock, Replica& replica, std::string path, Tell tell);

  // Returns null unless this generation is part of a split.
  const ca::Split* current() const;
  bool is(ca::Split::State state) const { return current() != nullptr && record_.state() == state; }
  // Returns whether these managers go on, whatever the cluster of that generation says.
  bool outlives(uint64_t generation) const;
  // Refuses on a restored cluster whose former managers go on.
  Status check_writable() const;

  // Keeps `split`, unless the present record ranks as high.
  void begin(ca::Split split);
  // The other side still exists.
  void heard() { heard_at_ = clock_.now(); }
  // `superseded` says that a baseline lists the caller as a manager.
  void receive(const Caller& caller, const ca::CompareGenerationsRequest& request, bool superseded);
  // Serves `shoal raft forget`.
  Status forget();
  // Returns whether it needs another tick.
  bool tick();
  void stop() { health_.clear(); }

 private:
  bool is_recent(const std::optional<Instant>& time) const;
  void end(bool tells_peers);
  void tell_peers(const ca::Split& split);
  HealthWarning warning() const;

  Clock& clock_;
  Replica& replica_;
  const std::string path_;
  const Tell tell_;
  ca::Split record_;
  std::optional<Instant> heard_at_;
  // Reports that were on their way when a split ended must not begin it again.
  std::optional<Instant> ended_at_;
  uint64_t outlived_ = 0;  // the other side's generation, if these managers went on until then
  health::Source health_;
};

}  // namespace shoal::manager
