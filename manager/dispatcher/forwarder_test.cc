// Forwarder with nodes that never read. manager/forwarding_test.cc uses real connections.
#include "manager/dispatcher/forwarder.h"

#include "manager/store/store_fixture.h"

namespace shoal::manager {
namespace {

class UnreadStream final : public SessionStream {
 public:
  explicit UnreadStream(Clock& clock) : SessionStream(clock, {}) {}
  bool canceled = false;

 private:
  void start_read(grpc::ByteBuffer&) override {}
  void start_write(const grpc::ByteBuffer&) override {}
  void name_leader(const std::string&) override {}
  void cancel() override { canceled = true; }
  void send_status(const grpc::Status&) override {}
};

class AcceptingLeader final : public LeaderStream {
 public:
  AcceptingLeader() : LeaderStream([](const std::function<void()>& job) { job(); }) {}
  void accept() { on_read(true); }

 private:
  void start() override {}
  void start_read(dispatch::ManagerMessage& in) override { in.mutable_registered(); }
  void start_write(const dispatch::WorkerMessage&) override {}
  void release() override { on_done(grpc::Status::CANCELLED); }
  void cancel() override {}
};

class SessionForwarderTest : public StoreTest, public Replica, public Clock {
 protected:
  void TearDown() override { forwarder_.end_all(unavailable("the test has ended")); }

  std::shared_ptr<UnreadStream> connect(const std::string& node) {
    auto stream = std::make_shared<UnreadStream>(*this);
    to_leader_ = std::make_shared<AcceptingLeader>();
    const Caller caller{true, id_of<NodeId>(node), store_.cluster()->id, Role::kWorker};
    EXPECT_TRUE(forwarder_.open(++last_stream_, caller, std::nullopt, HostPort(), stream));
    to_leader_->accept();
    return stream;
  }

 private:
  const Store& store() const override { return store_; }
  const NodeId& self() const override { return self_; }
  bool is_leader() const override { return false; }
  std::optional<HostPort> leader_address() const override { return HostPort(); }
  void propose(Command, AnswerDone) override {}
  void read(StatusDone) override {}
  Instant now() const override { return {}; }
  WallTime wall() const override { return {}; }
  Rng& rng() override { return rng_; }
  NodeState state_of(const Node& node) const override { return node.status.state; }
  bool reachable(uint64_t) const override { return false; }
  uint64_t leader_raft_id() const override { return 1; }
  std::optional<Error> quorum_lost() const override { return std::nullopt; }
  std::vector<Peer> peers() const override { return {}; }
  void describe_raft(shoal::control::GetRaftStatusResponse&) const override {}

  NodeId self_;
  SeededRng rng_{1};
  StreamId last_stream_ = 0;
  std::shared_ptr<AcceptingLeader> to_leader_;
  Forwarder forwarder_{
      *this, {.make_stream = [this](const HostPort&, const ForwardedNode&) { return to_leader_; }}};
};

TEST_F(SessionForwarderTest, ANewSessionEndsTheStuckOneOfTheSameNode) {
  const auto stuck = connect("h2");
  const auto other = connect("h3");
  EXPECT_FALSE(stuck->canceled);
  const auto latest = connect("h2");
  EXPECT_TRUE(stuck->canceled);
  EXPECT_FALSE(other->canceled);
  EXPECT_FALSE(latest->canceled);
}

}  // namespace
}  // namespace shoal::manager
