// Fills a Survey by calling its nodes. The functions block.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "api/backend/caller.h"
#include "diagnose/verdict/doctor/survey.h"

namespace shoal::diagnose::doctor {

// Calls `start(i)`, which returns a Pending, for each i below `count`, and passes each answer to
// `take(i, answer)` in order. The calls overlap, but stay well below the leader's limit.
template <typename Start, typename Take>
void call_each(size_t count, Start start, Take take) {
  constexpr size_t kMaxInFlight = 128;
  std::deque<decltype(start(0))> pending;
  for (size_t started = 0, taken = 0; taken < count; ++taken) {
    while (started < count && pending.size() < kMaxInFlight) pending.push_back(start(started++));
    take(taken, pending.front().get());
    pending.pop_front();
  }
}

int64_t unix_microseconds();

class Prober {
 public:
  // `caller` and `survey` outlive this.
  Prober(api::Caller& caller, Survey& survey);
  // Tells the nodes to stop listening.
  ~Prober();
  Prober(const Prober&) = delete;
  Prober& operator=(const Prober&) = delete;

  // Makes these nodes listen, and records which of them answer.
  void listen(const std::vector<size_t>& nodes, Duration timeout);
  // Probes the survey's flows, and retries those that fail or lose packets.
  void probe();
  // Asks both ends of the flows that failed for firewall rules that explain it, and all nodes
  // for address conflicts.
  void find_rules();
  // Tries once more, with a long timeout, between live nodes where every connection has timed out
  // and no rule explains that. Call it after find_rules().
  void probe_slow_links();
  // Tests whether full-size segments reach the silent nodes from the managers.
  void probe_full_segments();

 private:
  // Returns the flows that were sent.
  std::vector<Flow*> send(const std::vector<Flow*>& flows, Duration timeout);
  void collect(const std::vector<Flow*>& flows);

  api::Caller& caller_;
  Survey& survey_;
  const uint64_t nonce_;
};

}  // namespace shoal::diagnose::doctor
