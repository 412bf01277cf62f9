#include "worker/dns/policy/failed_lookups.h"

#include <gmock/gmock.h>

#include "tests/fakes/virtual_time.h"
#include "worker/dns/policy/test_packets.h"

namespace shoal::worker::dns {
namespace {

class FailedLookupsTest : public testing::Test {
 protected:
  // Fails a query now, and lets ten seconds pass.
  void fail(const Query& query) {
    lookups_.note(upstream_answer(query, Rcode::kNxDomain, {}), clock_);
    time_.run_until(time_.now() + std::chrono::seconds(10));
  }
  std::vector<std::string> failing() const { return lookups_.failing(time_.now()); }

  shoal::fakes::VirtualTime time_;
  shoal::fakes::VirtualClock clock_{time_};
  FailedLookups lookups_;
};

TEST_F(FailedLookupsTest, ANameCountsWhileItKeepsFailing) {
  fail(make_query("db"));
  EXPECT_THAT(failing(), testing::IsEmpty());
  fail(make_query("DB"));
  EXPECT_THAT(failing(), testing::ElementsAre("db"));
  EXPECT_THAT(lookups_.failing(time_.now() + std::chrono::minutes(1)), testing::IsEmpty());
  lookups_.note(upstream_answer(make_query("db.corp.example"), Rcode::kNoError, {"192.0.2.1"}),
                clock_);
  EXPECT_THAT(failing(), testing::IsEmpty());
}

TEST_F(FailedLookupsTest, ExternalNamesAndProbesAreNotStored) {
  Query probe = make_query("db");
  probe.id = kDiagnosisQueryId;
  for (const Query& query :
       {probe, make_query("www.example"), make_query("db", rr::kAaaa), make_query("a`b")}) {
    fail(query);
    fail(query);
    EXPECT_THAT(failing(), testing::IsEmpty());
  }
}

TEST_F(FailedLookupsTest, TheOldestNameMakesRoom) {
  fail(make_query("db"));
  for (size_t i = 0; i < FailedLookups::kMaxNames; ++i) fail(make_query(std::to_string(i)));
  fail(make_query("db"));
  EXPECT_THAT(failing(), testing::IsEmpty());
}

}  // namespace
}  // namespace shoal::worker::dns
