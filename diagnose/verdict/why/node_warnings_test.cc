#include "diagnose/verdict/why/node_warnings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::diagnose::why {
namespace {

Finding cause_beside(Code cause, Code warning) {
  Report report;
  add_hop(report, failed_hop("connection", make_finding(cause, {"It fails."})));
  weigh_node_warnings({make_finding(warning, {.summary = "On h2, it warns.", .nodes = {"h2"}})},
                      report);
  return report.cause();
}

TEST(NodeWarnings, OnlyAWarningThatDropsTrafficReplacesAGuess) {
  EXPECT_EQ(cause_beside(Code::kConnectionFailed, Code::kNeighborTableFull).code(),
            "neighbor-table-full");
  EXPECT_EQ(cause_beside(Code::kNothingListening, Code::kNeighborTableFull).code(),
            "nothing-listening");
  const Finding guess = cause_beside(Code::kConnectionFailed, Code::kOverlayNetwork);
  EXPECT_EQ(guess.code(), "connection-failed");
  EXPECT_THAT(guess.evidence(),
              testing::ElementsAre(testing::HasSubstr("[overlay-network]: On h2")));
}

TEST(NodeWarnings, ARemovedNodeCallsNoOtherDown) {
  EXPECT_EQ(cause_beside(Code::kNodeDown, Code::kNodeRejected).code(), "node-rejected");
  EXPECT_EQ(cause_beside(Code::kUnknownName, Code::kNodeRejected).code(), "unknown-name");
}

}  // namespace
}  // namespace shoal::diagnose::why
