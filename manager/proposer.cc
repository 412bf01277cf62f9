#include "manager/proposer.h"

#include <string>
#include <utility>

#include "manager/recovery/verdict.h"
#include "manager/store/cluster_version.h"
#include "manager/wire/store_wire.h"

namespace shoal::manager {
namespace {

constexpr Duration kHeartbeatInterval = std::chrono::milliseconds(100);
// This is the shortest election timeout. The longest is twice as long.
constexpr Duration kElectionTimeout = std::chrono::milliseconds(500);
// Stalls that recur within this time keep the election timeout long. A minute of calm restores it.
constexpr Duration kCalmPeriod = std::chrono::seconds(30);
// While one append is on its way to a follower, proposals gather and then share one message and one
// fsync. With two smaller appends under way, the median latency at 3,000 changes a second was half
// as long again, and the throughput was no higher (docs/adr/0005).
constexpr size_t kMaxInflight = 1;
// An append is large, so that a link with a long round trip still carries much.
constexpr size_t kMaxAppendBytes = 256U << 10;
// Followers mostly learn of a commit with the next append, and otherwise after this time.
constexpr Duration kCommitNotice = std::chrono::milliseconds(5);

}  // namespace

raft::DriverConfig driver_config(raft::RaftId id, std::vector<raft::Member> peers) {
  raft::DriverConfig config;
  config.core.id = id;
  config.core.heartbeat_interval = kHeartbeatInterval;
  config.core.election_timeout_min = kElectionTimeout;
  config.core.election_timeout_max = kElectionTimeout * 2;
  config.core.calm_period = kCalmPeriod;
  config.core.max_inflight = kMaxInflight;
  config.core.max_append_bytes = kMaxAppendBytes;
  config.core.commit_notice = kCommitNotice;
  config.core.gather_proposals = true;
  config.initial_peers = std::move(peers);
  return config;
}

void Proposer::propose(Command command, AnswerDone done) {
  const Store& store = replica_.store();
  if (!is_status_report(command.operation)) {
    if (const Status writable = replica_.check_writable(); !writable) return done(writable.error());
  }
  const auto* raise = std::get_if<RaiseClusterVersion>(&command.operation);
  command.version = raise != nullptr ? raise->version : cluster_version(store);
  command.avoided = store.addresses_to_avoid(command.operation);
  command.reuse_quarantined =
      store.needs_address_reuse(command.operation, pending_addresses_ + command.avoided.size());
  std::string bytes = wire::encode_command(command);
  // A command that cannot be read would stop every manager.
  if (const auto readable = wire::decode_command(bytes); !readable) return done(readable.error());
  if (!std::exchange(flush_due_, true)) {
    // The flush follows the calls that arrived together with this one.
    strand_.post(lifetime_.guard([this] {
      flush_due_ = false;
      driver_.flush();
    }));
  }
  const uint64_t addresses = Store::addresses_needed(command.operation);
  pending_addresses_ += addresses;
  driver_.propose(std::move(bytes),
                  [this, addresses, done = std::move(done)](const Result<std::string>& result) {
                    pending_addresses_ -= addresses;
                    // The driver calls this right after it has applied the command.
                    done(result ? last_answer_() : Result<Answer>(result.error()));
                  });
}

}  // namespace shoal::manager
