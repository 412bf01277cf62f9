// FlowBook accumulates one node's flow records by name, so that they outlive tasks and addresses.
//
// A subject is a service or a container that has a policy. Memory is bounded in two steps. Many
// addresses on one port are folded into ranges, which loses no flow. Beyond that, the oldest flow
// of the largest list is dropped, and its subject is marked as incomplete. Denials have lists of
// their own, so that a port scan cannot displace the flows that a suggestion needs.
//
// It does no I/O, and is not thread-safe.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/types/ip.h"
#include "base/types/time.h"
#include "model/objects.h"
#include "proto/agent_flows.pb.h"

namespace shoal::diagnose::flows {

using Direction = agent::Flow::Direction;
using Verdict = agent::Flow::Verdict;

// IP protocol numbers.
inline constexpr uint8_t kIcmp = 1;
inline constexpr uint8_t kIgmp = 2;
inline constexpr uint8_t kTcp = 6;
inline constexpr uint8_t kUdp = 17;
inline constexpr uint8_t kIcmpV6 = 58;

// The value type of agent::FlowPeer.
struct End {
  agent::FlowPeer::Kind kind = agent::FlowPeer::UNKNOWN;
  std::string name;
  std::string stack;
  bool internet = false;

  static End of(const agent::FlowPeer& peer);
  agent::FlowPeer message() const;
  // `reference` is a service, a stack, NAME or container:NAME. An empty one matches every end.
  bool is_named(const std::string& reference) const;

  friend auto operator<=>(const End&, const End&) = default;
};

struct Subject {
  manager::PolicyText policy;
  std::set<Direction> recorded;  // empty: This node enforces nothing for it at present.
};

// New connections of one flow.
struct Sighting {
  End subject;
  Direction direction = agent::Flow::IN;
  End peer;
  uint8_t protocol = 0;
  uint16_t port = 0;
  Verdict verdict = agent::Flow::ALLOWED;
  uint64_t count = 0;
  WallTime last;
  std::string client_endpoint;  // its ID, unless the client is only an address
  bool may_be_known = false;    // The book may have counted these connections already.
  bool from_socket = false;     // It comes from an open socket, and not from a kernel record.
};

// Turns the cumulative counters of one kernel table into increases.
class RecordCounters {
 public:
  // A counter that is lower than at the previous read belongs to a new record.
  uint64_t increase(const std::string& record, uint64_t count);
  // Forgets the records that the read did not have.
  void finish_read() { previous_ = std::exchange(current_, {}); }
  bool is_new(const std::string& record) const { return !previous_.contains(record); }

 private:
  std::map<std::string, uint64_t> previous_;
  std::map<std::string, uint64_t> current_;
};

struct FlowLimits {
  size_t addresses = 32;  // for one port and verdict, before they are folded
  size_t list = 2048;     // flows in one list of one subject
  size_t flows = 16'384;  // about 5 MB
  size_t subjects = 4096;
  // A subject that has no policy any more, or no longer exists, is kept for this long.
  Duration retention = std::chrono::hours(1);
};

// The connections of one subject since this node began to record it.
struct SubjectTotals {
  End subject;
  WallTime since;
  std::set<Direction> recorded;
  std::map<std::pair<Direction, Verdict>, uint64_t> connections;
};

class FlowBook {
 public:
  explicit FlowBook(FlowLimits limits = {}) : limits_(limits) {}

  // Fills an empty book with what list() returned. With `interrupted`, later flows are lost.
  void restore(const agent::ListFlowsResponse& saved, WallTime now, bool interrupted);
  // Tells the book which services and containers have a policy now.
  void set_subjects(const std::map<End, Subject>& subjects, WallTime now);
  // A sighting of an unknown subject counts as dropped.
  void add(Sighting sighting, Instant now);
  // The kernel could not record all flows of this subject.
  void mark_incomplete(const End& subject);
  void ignore_probes(const agent::IgnoreProbesRequest& request, Instant now);

  bool empty() const { return subjects_.empty(); }
  size_t size() const { return size_; }
  uint64_t dropped() const { return dropped_; }
  std::vector<SubjectTotals> totals() const;
  // Sets the flows, the subjects and `truncated`.
  agent::ListFlowsResponse list(const agent::ListFlowsRequest& request) const;

 private:
  // The peer comes last, so that the peers of one port are adjacent.
  struct Key {
    Direction direction;
    uint8_t protocol;
    uint16_t port;
    Verdict verdict;
    End peer;

    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Tally {
    uint64_t count = 0;
    WallTime last;
  };
  using List = std::map<Key, Tally>;
  struct Page {
    manager::PolicyText policy;
    SubjectTotals totals;
    std::optional<WallTime> gone_since;
    bool incomplete = false;
    bool interrupted = false;
    std::array<List, 2> lists;  // the flows that passed, and the denied ones
  };
  struct Probes {
    agent::IgnoreProbesRequest request;
    Instant until;
    bool ended = false;  // Only the server's sockets may be left.
  };

  bool is_probe(const Sighting& sighting, Instant now) const;
  End folded(const List& list, Key key) const;
  void drop_oldest(Page& page, List& list);
  void make_room(Page& page, List& list);
  void forget_gone(WallTime now);

  FlowLimits limits_;
  std::map<End, Page> subjects_;
  std::map<uint64_t, Probes> probes_;
  size_t size_ = 0;
  uint64_t dropped_ = 0;
};

// Returns the /24 or /64 of an address, or with `wide` its whole private range.
Prefix enclosing_range(const Prefix& prefix, bool wide);
// Parses the name of an end of the kind ADDRESS.
std::optional<Prefix> prefix_of(const std::string& name);

// The end whose label judges the flow, and the other one.
const agent::FlowPeer& subject_of(const agent::Flow& flow);
const agent::FlowPeer& peer_of(const agent::Flow& flow);

manager::PolicyText policy_of(const agent::FlowSubject& subject);
void set_policy_labels(const manager::PolicyText& policy, agent::FlowSubject& out);
// Keeps the denials and then the most recent flows. Returns true if it removed any.
bool keep_most_relevant(google::protobuf::RepeatedPtrField<agent::Flow>& flows, size_t limit);

}  // namespace shoal::diagnose::flows
