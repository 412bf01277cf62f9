// Listeners tracks the multicast groups that the endpoints of one overlay listen to on this host.
// It is a pure core.
//
// A report adds its groups immediately. Only a check removes groups: the endpoint is queried twice,
// and keeps the groups that it confirms. A check runs at the start, because listeners do not repeat
// their reports, and after a leave. It repeats only for listeners with old protocol versions, which
// may leave silently. An idle network has no deadline.
//
// Reports name their sender by MAC. All MACs that no endpoint has, such as those of macvlan
// interfaces inside containers, count as one more endpoint with the all-zero MAC.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/types/time.h"
#include "worker/overlay/groups/group_wire.h"
#include "worker/types/reports.h"

namespace shoal::worker {

class Listeners {
 public:
  // Several leaves in a row share one check.
  static constexpr Duration kCheckDelay = std::chrono::milliseconds(50);
  // Hosts must answer within 100 ms. The rest is for a busy machine.
  static constexpr Duration kAnswerTime = std::chrono::milliseconds(300);
  // IGMPv1 hosts ignore a query's time limit, and take up to 10 seconds (RFC 1112, appendix I).
  static constexpr Duration kIgmpV1AnswerTime = std::chrono::seconds(11);
  static constexpr Duration kRecheckInterval = std::chrono::seconds(10);
  // A check must wait until the flood that caused a loss of reports has ended.
  static constexpr Duration kLossDelay = std::chrono::seconds(5);

  struct Query {
    Mac endpoint;
    bool first = true;          // of its check
    bool to_everybody = false;  // The query goes to all ports instead of the endpoint's.
  };

  Listeners(const std::set<Mac>& endpoints, Instant now);

  void add_endpoint(const Mac& mac, Instant now);
  void remove_endpoint(const Mac& mac, Instant now);
  void receive(const GroupReport& report, Instant now);
  // Checks every endpoint, because reports could not be received for a while.
  void check_all(Instant now);
  // The socket overflowed. This host asks for all groups until every endpoint has been checked.
  void lose_reports(Instant now);

  // Pass all pending reports to receive() first.
  std::vector<Query> tick(Instant now);
  Instant next_deadline() const;
  // Returns the groups if they have changed. The first result waits for the first answers, so that
  // a restart never withdraws a group.
  std::optional<GroupSet> take_change();

 private:
  struct Host {
    // Each holds at most GroupSet::kMaxGroups + 1 values of reported_mac(), which means "all".
    std::set<Mac> groups;
    std::set<Mac> confirmed;  // since the first query of the running check
    LeaveSignal signal = LeaveSignal::kAlways;
    Instant deadline = Instant::max();
    int queries = 0;  // 0: no check is running
    bool check_again = false;
    bool lost_reports = false;
  };

  static void check(Host& host, Instant at);
  void finish_check(Host& host, Instant now);

  std::map<Mac, Host> hosts_;
  bool started_ = false;  // The first queries have had time for an answer.
  bool changed_ = true;
  std::optional<GroupSet> taken_;
};

}  // namespace shoal::worker
