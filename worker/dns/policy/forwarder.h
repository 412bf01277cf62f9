// Forwarder: foreign names, asked of upstreams for our clients. Pure: receive a query, an answer or
// a failure with the time, take the effects, come back at next_deadline().
//
//   query -> cache -> reply
//          | bounds -> REFUSED
//          | first upstream; no answer in kHedgeDelay -> the next one as well, and so on; then all
//            of them again every kRetryInterval (UDP may be lost); kQueryDeadline -> SERVFAIL
//
// The first upstream decides, because later ones may not know its names. A useful answer, NOERROR
// or NXDOMAIN, is held until every earlier upstream has failed or is dead, or until the deadline.
// SERVFAIL, REFUSED and the like end that upstream's part, and the query when it was the last. An
// answer counts only with the random id of its attempt, our question, and from the address asked;
// others are counted and ignored.
//
// An upstream is dead after kTimeoutsToDie timeouts without any reply in between. It is still
// asked, but not awaited. One query at a time stays open for its late reply, which revives it.
//
// Old servers are tolerated (parse_upstream_response). A response without the question can end an
// attempt or report truncation, but never supplies records. After FORMERR or NOTIMP the upstream is
// asked without EDNS, and so is every second retransmission, for servers that drop EDNS queries. A
// TCP client's query is also sent over UDP if TCP fails or stays silent.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <variant>
#include <vector>

#include "base/ports/ports.h"
#include "worker/dns/codec/message.h"
#include "worker/dns/policy/cache.h"
#include "worker/dns/policy/upstream_address.h"

namespace shoal::worker::dns {

// Where a reply goes. The forwarder only carries it.
struct Client {
  uint64_t sandbox = 0;
  Transport transport = Transport::kUdp;
  uint64_t connection = 0;  // TCP: which
  Ip ip;                    // UDP: where to
  uint16_t port = 0;

  friend bool operator==(const Client&, const Client&) = default;
};

// Sends `packet` to `upstream`. The first send of an attempt opens a socket of its own (its source
// port adds to the id against forged answers); a later one, over UDP only, uses it again.
struct SendToUpstream {
  uint64_t attempt = 0;
  HostPort upstream;
  Transport transport = Transport::kUdp;
  Bytes packet;
  std::string zone;  // as in UpstreamAddress
};
struct CloseAttempt {
  uint64_t attempt = 0;
};
struct ReplyToClient {
  Client client;
  Bytes packet;
};
using ForwarderEffect = std::variant<SendToUpstream, CloseAttempt, ReplyToClient>;

struct ForwarderCounters {
  uint64_t queries = 0;
  uint64_t cache_hits = 0;
  uint64_t hedged = 0;                 // second and later upstreams asked
  uint64_t answered = 0;               // by an upstream, also NXDOMAIN
  uint64_t failed = 0;                 // SERVFAIL told: no upstream, all failed, or the deadline
  uint64_t runtime_failed = 0;         // the same for the resolver of another runtime
  uint64_t refused_total_bound = 0;    // kMaxInFlight
  uint64_t refused_sandbox_bound = 0;  // kMaxInFlightPerSandbox
  uint64_t answers_mismatched = 0;     // wrong source, id or question
  uint64_t answers_malformed = 0;
};

// Of all forwarders of a host together.
struct ForwarderTotals {
  ForwarderCounters counters;
  size_t in_flight = 0;
};

class Forwarder {
 public:
  static constexpr size_t kMaxInFlight = 1024;  // as Docker; each costs up to kMaxUpstreams sockets
  // One namespace may hold an eighth, and a few are let in however many others ask: nobody's flood
  // or dead upstream keeps another namespace out.
  static constexpr size_t kMaxInFlightPerSandbox = 128;
  static constexpr size_t kAlwaysAdmitted = 8;
  static constexpr size_t kMaxUpstreams = 3;  // MAXNS of resolv.conf(5)
  static constexpr Duration kHedgeDelay = std::chrono::milliseconds(250);
  static constexpr Duration kRetryInterval = std::chrono::seconds(1);
  // The last upstream gets more than Docker's 4 s, and the SERVFAIL still reaches a stub resolver,
  // which gives up after 5 s.
  static constexpr Duration kQueryDeadline = std::chrono::milliseconds(4750);
  // How long an upstream that does not know EDNS is asked without it.
  static constexpr Duration kWithoutEdnsFor = std::chrono::minutes(1);
  static constexpr int kTimeoutsToDie = 3;
  // Two clients that ask for the same name can have the same 16-bit ID by chance, so one apparent
  // return proves nothing.
  static constexpr int kMaxReturns = 3;

  // `rng` draws the ids of attempts; both outlive this.
  Forwarder(Rng& rng, ForwarderTotals& totals, size_t cache_bytes = Cache::kMaxBytes)
      : rng_(rng), totals_(totals), cache_(cache_bytes) {}
  ~Forwarder() { totals_.in_flight -= queries_.size(); }
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  // The first kMaxUpstreams are used, in this order of preference. A changed list drops the cache;
  // queries in flight go on with the upstreams they have asked.
  void set_upstreams(std::vector<UpstreamAddress> upstreams);

  // Declares that the upstream is another runtime's resolver. Its failures are counted separately.
  // It may send a query back with the ID unchanged, as Docker does with `--dns 127.0.0.11`; such a
  // query is answered SERVFAIL after kMaxReturns rounds.
  void set_runtime_upstream() { runtime_upstream_ = true; }

  void receive(const Client& client, const Query& query, Instant now);
  void receive_answer(uint64_t attempt, const HostPort& from, ByteView packet, Instant now);
  // The socket of an attempt failed (unreachable, refused, closed).
  void receive_failure(uint64_t attempt, Instant now);
  // Forgets what clients of the sandbox (or of its one connection) have asked.
  void cancel_sandbox(uint64_t sandbox);
  void cancel_connection(uint64_t sandbox, uint64_t connection);

  void tick(Instant now);
  Instant next_deadline() const;  // max() when idle
  std::vector<ForwarderEffect> take_effects();

  size_t in_flight() const { return queries_.size(); }

 private:
  struct Upstream {
    UpstreamAddress address;
    int timeouts = 0;  // since its last reply, up to kTimeoutsToDie
    Instant last_reply{INT64_MIN};
    Instant without_edns_until{};
    bool has_answered = false;
  };
  struct Target {
    UpstreamAddress upstream;
    Transport transport = Transport::kUdp;
    size_t rank = 0;  // the upstream's position in the list
  };
  enum class AttemptState : uint8_t { kWaiting, kClosed };
  struct Attempt {
    uint64_t id = 0;
    uint16_t message_id = 0;
    Target target;
    bool with_edns = true;
    int sent = 0;
    int edns_unanswered = 0;  // each may still be answered with FORMERR
    AttemptState state = AttemptState::kWaiting;
  };
  struct Pending {
    Client client;
    Query query;
    std::vector<Target> order;  // best first; the first attempts.size() have been asked
    std::vector<Attempt> attempts;
    Instant deadline;
    Instant next_step;                    // the key in timeline_
    Rcode last_rcode = Rcode::kServFail;  // told when every upstream has refused
    int returns = 0;      // how often the query seems to have come back from the upstream
    Bytes partial_reply;  // for a TCP client, from a truncated UDP answer; better than an error
    Bytes held_reply;     // It waits for the upstreams before `held_rank`.
    size_t held_rank = kMaxUpstreams;
  };
  using Queries = std::unordered_map<uint64_t, Pending>;

  std::vector<Target> preferred(Transport transport) const;
  Upstream* upstream(const UpstreamAddress& address);
  bool is_dead(const Target& target) const;
  bool awaits_upstream_before(const Pending& pending, size_t rank) const;
  void count_failure();
  int count_returns(const Client& client, const Query& query) const;
  bool admit(const Client& client, Instant now);
  bool displace_slow_query(uint64_t sandbox, Instant now);
  void reply(const Client& client, const Query& query, Rcode rcode);
  void reply_relayed(const Client& client, const Query& query, ByteView packet,
                     const Response& response, uint32_t age);
  void send(const Pending& pending, Attempt& attempt);
  void ask_next(uint64_t id, Pending& pending, Instant now);
  void schedule(uint64_t id, Pending& pending, Instant when);
  void step(uint64_t id, Pending& pending, Instant now);
  void close(Attempt& attempt);
  void end_attempt(uint64_t id, Pending& pending, Attempt& attempt, Instant now);
  bool release_held(uint64_t id, Pending& pending);
  void answer(uint64_t id, Pending& pending, Bytes packet);
  void settle(uint64_t id, Pending& pending, Attempt& attempt, ByteView packet,
              ResponseVerdict verdict, Instant now);
  void ask_without_edns(uint64_t id, const Pending& pending, Attempt& attempt);
  void fail(uint64_t id, const Pending& pending, Rcode rcode);
  void finish(uint64_t id);
  void cancel_if(const std::function<bool(const Client&)>& matches);
  void count_timeout(const Pending& pending, const Attempt& attempt);

  Rng& rng_;
  ForwarderTotals& totals_;
  std::vector<Upstream> upstreams_;
  Cache cache_;
  bool runtime_upstream_ = false;
  Queries queries_;                                  // by query number
  std::unordered_map<uint64_t, uint64_t> attempts_;  // attempt -> query
  // By sandbox: when each of its queries was received.
  std::unordered_map<uint64_t, std::map<uint64_t, Instant>> per_sandbox_;
  std::set<std::pair<Instant, uint64_t>> timeline_;  // next step of each query
  uint64_t next_number_ = 1;                         // of queries and attempts
  uint64_t probe_ = 0;  // This query has its reply, and only listens to dead upstreams.
  Response scratch_;    // kept for its capacity
  std::vector<ForwarderEffect> effects_;
};

}  // namespace shoal::worker::dns
