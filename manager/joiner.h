// Joiner: asks managers, one after the other and the leader they name, to take this node into the
// raft group, until one does or time is up.
//
// Thread rule: strand.
#pragma once

#include <grpcpp/grpcpp.h>

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/runtime/strand.h"
#include "base/types/backoff.h"
#include "base/types/lifetime.h"
#include "manager/raft_member_file.h"
#include "model/security/credentials.h"
#include "proto/ca.grpc.pb.h"

namespace shoal::manager {

class Joiner {
 public:
  struct Admitted {
    RaftMemberFile member;
    std::string unlock_key;  // It is empty without autolock.
    uint64_t version = 0;    // of the cluster object with that key
  };
  using Done = std::function<void(Result<Admitted>)>;

  Joiner(Strand& strand, IdentityFiles identity, HostPort self)
      : strand_(strand), identity_(std::move(identity)), self_(self), timer_(strand.make_timer()) {}
  ~Joiner() { cancel(); }

  // One at a time. The error of the last refusal when time is up.
  void start(const std::vector<HostPort>& managers, Instant now, Instant deadline, Done done);
  void cancel();

 private:
  struct Attempt {
    grpc::ClientContext context;
    ca::JoinRaftRequest request;
    ca::JoinRaftResponse response;
    std::unique_ptr<ca::Membership::Stub> stub;
    std::shared_ptr<grpc::Channel> channel;
  };
  std::shared_ptr<Attempt> begin_attempt(std::shared_ptr<grpc::Channel> channel);
  void ask(Instant now);
  void retry(const Attempt& attempt, const grpc::Status& status);
  template <typename Request, typename Response>
  void read(const std::shared_ptr<grpc::Channel>& channel, const char* method,
            std::function<void(const Response&)> then);
  void ask_for_unlock_key(const std::shared_ptr<grpc::Channel>& channel,
                          const RaftMemberFile& member);
  void answered(const std::shared_ptr<Attempt>& attempt, const grpc::Status& status);
  void finish(Result<Admitted> result);

  Strand& strand_;
  IdentityFiles identity_;
  HostPort self_;
  std::unique_ptr<Timer> timer_;
  Backoff backoff_{std::chrono::milliseconds(200), std::chrono::seconds(2)};
  std::vector<HostPort> managers_;
  size_t next_ = 0;
  std::string leader_;  // named by a follower; asked next
  Instant deadline_;
  Error last_ = unavailable("no manager answered");
  Done done_;
  std::shared_ptr<Attempt> attempt_;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
