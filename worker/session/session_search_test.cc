// How a Session finds a manager when the leader is out of reach, or unknown.
#include <gtest/gtest.h>

#include <set>

#include "worker/session/session.h"

namespace shoal::worker {
namespace {

using std::chrono::seconds;

// The session knows three managers, of which the first leads.
class SessionSearch : public testing::Test {
 protected:
  SessionSearch() { session_.start(now_); }

  static HostPort at(uint32_t number) { return {Ip::v4(0xC0000200U + number), 2377}; }

  void pass(Duration time) {
    for (const Instant end = now_ + time; now_ < end; now_ = now_ + std::chrono::milliseconds(50)) {
      session_.tick(now_);
      for (const Session::Effect& effect : session_.take_effects()) answer(effect);
    }
  }
  void answer(const Session::Effect& effect) {
    if (const auto* open = std::get_if<Session::OpenStream>(&effect)) {
      ++opened_;
      if (silent_.contains(open->manager)) return;
      const bool forwards =
          open->manager != leader_ && open->unreachable == leader_ && !old_.contains(open->manager);
      if (forwards || open->manager == leader_) {
        return session_.receive(open->stream, Registered{"s", seconds(5), forwards}, now_);
      }
      session_.receive(open->stream, Session::Closed{unavailable("a follower"), leader_}, now_);
    } else if (const auto* beat = std::get_if<Session::SendHeartbeat>(&effect)) {
      if (beat->quiet || silent_.contains(manager())) return;
      session_.receive(beat->stream, Session::HeartbeatAck{}, now_);
    } else if (const auto* probe = std::get_if<Session::ProbeLeader>(&effect)) {
      if (!silent_.contains(probe->leader)) session_.leader_answered(probe->leader, now_);
    }
  }
  HostPort manager() const { return session_.active() ? session_.leader().value_or(at(0)) : at(0); }

  SeededRng rng_{7};
  Session session_{{at(2), at(1), at(3)}, rng_};
  Instant now_{0};
  HostPort leader_ = at(1);
  std::set<HostPort> silent_;
  std::set<HostPort> old_;  // They cannot forward.
  int opened_ = 0;
};

TEST_F(SessionSearch, AFollowerForwardsUntilTheLeaderAnswers) {
  silent_ = {leader_};
  pass(seconds(4));
  EXPECT_EQ(manager(), at(2));
  EXPECT_EQ(session_.forwarded_to(), leader_);
  pass(seconds(600));
  EXPECT_EQ(opened_, 3);
  silent_.clear();
  pass(Session::kProbeMin + seconds(6));
  EXPECT_EQ(manager(), leader_);
  EXPECT_FALSE(session_.forwarded_to());
}

TEST_F(SessionSearch, AnOldFollowerDoesNotHideANewOne) {
  silent_ = {leader_};
  old_ = {at(2)};
  pass(seconds(10));
  EXPECT_EQ(manager(), at(3));
}

TEST_F(SessionSearch, ADeadLeadersSuccessorIsDialedDirectly) {
  silent_ = {leader_};
  pass(seconds(1));
  leader_ = at(3);
  pass(seconds(3));
  EXPECT_EQ(manager(), leader_);
}

TEST_F(SessionSearch, AnInvitationEndsADeposedLeadersSession) {
  pass(seconds(1));
  silent_ = {leader_};
  session_.invite({leader_}, true, now_);
  pass(seconds(3));
  ASSERT_EQ(manager(), at(1)) << "that invitation has crossed the registration";
  leader_ = at(3);
  session_.invite({leader_}, false, now_);
  pass(seconds(3));
  EXPECT_EQ(manager(), leader_);
}

TEST(SessionDelay, ALargeClusterSpreadsItsTries) {
  SeededRng rng{1};
  std::set<int64_t> tenths;
  for (int node = 0; node < 100; ++node) {
    Session session({HostPort{Ip::v4(1), 2377}}, rng);
    session.set_node_count(1000);
    session.start({});
    session.tick({});
    session.receive(1, Registered{"s", seconds(5)}, {});
    session.receive(1, Session::Closed{unavailable("no leader"), {}}, {});
    tenths.insert((session.next_deadline() - Instant()) / std::chrono::milliseconds(100));
  }
  EXPECT_GE(tenths.size(), 15U);
  EXPECT_LT(*tenths.rbegin(), 20);
}

TEST(SessionDelay, ALargeClusterGivesEachUnansweredTryMoreTime) {
  SeededRng rng{1};
  Session session({HostPort{Ip::v4(1), 2377}}, rng);
  session.set_node_count(1000);
  session.start({});
  for (const int timeout : {3, 6, 12, 24, 48, 50, 50}) {
    const Instant opened = session.next_deadline();
    session.tick(opened);
    EXPECT_EQ(session.next_deadline() - opened, seconds(timeout));
    session.tick(session.next_deadline());
  }
}

TEST(SessionDelay, AnInvitationEndsALongWait) {
  SeededRng rng{1};
  Session session({HostPort{Ip::v4(1), 2377}}, rng);
  Instant now;
  session.start(now);
  for (uint64_t stream = 1; stream < 12; ++stream) {
    now = session.next_deadline();
    session.tick(now);
    session.receive(stream, Session::Closed{unavailable("no leader"), {}}, now);
  }
  ASSERT_GE(session.next_deadline() - now, Session::kBackoffMax / 2);
  session.invite(session.managers(), false, now);
  EXPECT_LE(session.next_deadline() - now, Session::kQuickRetry);
}

TEST_F(SessionSearch, AnInvitationNamesANewManager) {
  silent_ = {at(1), at(2), at(3)};
  leader_ = at(4);
  pass(seconds(100));
  session_.invite({leader_, at(1)}, false, now_);
  pass(seconds(6));
  EXPECT_EQ(manager(), leader_);
}

TEST_F(SessionSearch, WrongInvitationsDisplaceNoManagerAndEndNoSession) {
  for (uint32_t i = 10; i < 110; ++i) {
    silent_.insert(at(i));
    session_.invite({at(i)}, false, now_);
    pass(seconds(1));
  }
  EXPECT_EQ(manager(), leader_);
  EXPECT_EQ(opened_, 3);
  EXPECT_EQ(session_.managers().size(), 3U);
}

}  // namespace
}  // namespace shoal::worker
