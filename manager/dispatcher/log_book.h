// LogBook: who reads what which tasks wrote, and the nodes that are sent for it. The leader's, as a
// function of (store, input, now).
//
// A reader names a service or a task. A node that has such tasks gets one subscription for all of
// them, and answers piece by piece: the next one when the reader has taken the last. So a reader
// who does not read costs one piece for each node. Who follows is told of tasks that start later,
// too. A node that says nothing for kLogPatience is named as missing; for who follows it is sent
// again until it answers, from where its logs were read to.
//
// Contract with the shell: after each input carry out take_effects(): send the subscriptions,
// saying unsent() of those whose node has no session, and tell the readers; tick() at
// next_deadline(). Pure; one owner.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ports/ports.h"
#include "manager/store/store.h"
#include "model/session_messages.h"

namespace shoal::manager {

// A node that has nothing to send says so every 2 s (worker/tasks/task_logs.h).
inline constexpr Duration kLogPatience = std::chrono::seconds(8);
inline constexpr Duration kLogAgain = std::chrono::seconds(2);
// After a change of leader nodes have a session again soon.
inline constexpr Duration kSessionAgain = std::chrono::milliseconds(200);
// People with a terminal each; a program that leaves its readers behind ends here.
inline constexpr size_t kMaxLogReaders = 256;

class LogBook {
 public:
  using ReaderId = uint64_t;

  struct Wanted {
    std::string target;  // a service by name, a service or a task by id or unique prefix of it
    bool follow = false;
    std::optional<uint64_t> tail;  // lines from the end, of each task
    WallTime since;
    std::vector<LogPosition> read;  // what was told before
  };
  struct Subscription {
    NodeId node;
    ReadLogs read;
  };
  // For one reader, before the lines of these tasks.
  struct News {
    ReaderId reader = 0;
    std::vector<TaskId> tasks;
    std::string notice;  // a sentence, or empty
  };
  struct End {
    ReaderId reader = 0;
    Status status;
  };
  struct Effects {
    std::vector<Subscription> subscriptions;
    std::vector<News> news;
    std::vector<End> ended;
    bool empty() const { return subscriptions.empty() && news.empty() && ended.empty(); }
  };

  // `rng` draws the numbers of subscriptions: those of a former leader are not taken for its own.
  LogBook(const Store& store, Rng& rng) : store_(store), rng_(rng) {}

  // kNotFound, kConflict (ambiguous), kResourceExhausted.
  Result<ReaderId> open(Wanted wanted, Instant now);
  // He went away. What nodes still send is refused.
  void close(ReaderId reader);

  // A node sends a piece, which reads its tasks up to there; answers for whom it is. kNotFound:
  // nobody reads it any more. kPermissionDenied: it was not asked for.
  Result<ReaderId> take(uint64_t subscription, const NodeId& node,
                        const std::vector<LogPosition>& read, bool last);
  // The reader has it: the node may send the next.
  void taken(uint64_t subscription, Instant now);
  // The node cannot read what it was sent for, and says why.
  void failed(uint64_t subscription, const std::string& why, Instant now);
  // The node has no session.
  void unsent(uint64_t subscription, Instant now);

  // After the store applied them.
  void applied(const std::vector<Change>& changes, Instant now);
  void store_replaced(Instant now);
  // Ends all readers.
  void clear(const Error& reason);

  void tick(Instant now);
  Instant next_deadline() const;
  Effects take_effects() { return std::exchange(effects_, {}); }

 private:
  struct Reader {
    Wanted wanted;
    ServiceId service;
    TaskId task;  // the only one; none: all of the service
    std::map<TaskId, LogPosition> read;
    std::set<TaskId> asked;
    std::set<NodeId> missing;  // and told so
    bool looked = false;
  };
  struct Sent {
    ReaderId reader = 0;
    Subscription subscription;
    Instant give_up;    // without a session
    Instant deadline;   // for the node's next word, or when it is sent again
    bool held = false;  // the reader has not taken its last piece
    bool last = false;
    bool waits = false;  // to be sent again
  };

  void look(ReaderId id, Instant now);
  void send(ReaderId id, Subscription subscription, Instant give_up, Instant now);
  void send_again(Sent sent, Instant now);
  void miss(uint64_t subscription, const std::string& why, Instant now);
  void end_if_done(ReaderId id);
  std::vector<const Task*> tasks_of(const Reader& reader) const;

  const Store& store_;
  Rng& rng_;
  std::map<ReaderId, Reader> readers_;
  ReaderId next_reader_ = 1;
  std::map<uint64_t, Sent> sent_;  // by the subscription's number
  Effects effects_;
};

}  // namespace shoal::manager
