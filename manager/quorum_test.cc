#include "manager/quorum.h"

#include <gtest/gtest.h>

namespace shoal::manager {
namespace {

TEST(Quorum, LostWhenFewerThanAMajorityAnswer) {
  EXPECT_FALSE((QuorumView{1, {}}.lost()));
  EXPECT_FALSE((QuorumView{3, {"a"}}.lost()));
  EXPECT_TRUE((QuorumView{3, {"a", "b"}}.lost()));
  EXPECT_TRUE((QuorumView{2, {"a"}}.lost()));
  EXPECT_TRUE((QuorumView{4, {"a", "b"}}.lost()));
  EXPECT_FALSE((QuorumView{5, {"a", "b"}}.lost()));
}

TEST(Quorum, TheRefusalNamesWhoIsMissingAndTheWayOut) {
  const Error error = quorum_error({3, {"h2 at 10.0.0.2:2377", "h3 at 10.0.0.3:2377"}});
  EXPECT_EQ(error.code, ErrorClass::kUnavailable);
  EXPECT_NE(error.message.find("2 of 3 are unreachable (h2 at 10.0.0.2:2377, h3 at 10.0.0.3:2377)"),
            std::string::npos)
      << error.message;
  EXPECT_NE(error.message.find("`shoal init --force-new-cluster`"), std::string::npos);
  EXPECT_NE(quorum_error({2, {"h2"}}).message.find("1 of 2 is unreachable"), std::string::npos);
}

TEST(Quorum, APeerWithALeaderProvesTheQuorum) {
  const QuorumView view{5, {"a", "b", "c"}, {}, {}, "d", "a"};
  EXPECT_FALSE(view.lost());
  EXPECT_EQ(quorum_error(view).message.find("force-new-cluster"), std::string::npos);
  EXPECT_EQ(check_may_force(view).error().code, ErrorClass::kConflict);
}

TEST(Quorum, AManagerThatAnswersIsNeverCalledUnreachable) {
  for (const QuorumView& view : {QuorumView{2, {}, {"b"}}, QuorumView{2, {}, {}, {"b"}}}) {
    EXPECT_TRUE(view.lost());
    EXPECT_EQ(quorum_error(view).message.find("unreachable"), std::string::npos);
  }
}

TEST(Quorum, ForcingNeedsALostQuorumAndNoManagerThatHasMovedOn) {
  EXPECT_TRUE(check_may_force({1, {}}).ok());
  EXPECT_TRUE(check_may_force({3, {"b", "c"}}).ok());
  EXPECT_TRUE(check_may_force({3, {"b"}, {"c"}}).ok());
  EXPECT_FALSE(check_may_force({3, {"b"}}).ok());
  EXPECT_FALSE(check_may_force({3, {"b"}, {}, {"c"}}).ok());
}

TEST(Quorum, ALongListIsCut) {
  EXPECT_EQ(listed({"1", "2", "3", "4", "5", "6", "7"}), "1, 2, 3, 4, 5 and 2 more");
}

}  // namespace
}  // namespace shoal::manager
