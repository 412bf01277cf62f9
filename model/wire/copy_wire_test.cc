#include "model/wire/copy_wire.h"

#include <gtest/gtest.h>

namespace shoal::manager {
namespace {

TEST(CopyWire, AReportSurvivesTheWire) {
  const NodeId node(std::string(kIdLength, 'a'));
  const NodeCopies report{node,
                          {{"/srv/\xff", CopyState::kOutdated, {7}, node, "", true},
                           {"data.set-aside", CopyState::kSetAside, {8}, {}, "data"}},
                          9};
  copies::NodeCopies message;
  ASSERT_TRUE(message.ParseFromString(wire::to_wire(report).SerializeAsString()));
  EXPECT_TRUE(wire::from_wire(message).value() == report);
  message.mutable_copies(0)->set_moved_to("no ID");
  EXPECT_FALSE(wire::from_wire(message).ok());
}

TEST(CopyWire, AReportThatIsTooLongKeepsTheOutdatedCopies) {
  std::vector<DataCopy> all{{.name = "a", .state = CopyState::kOutdated, .only_mark = true}};
  for (size_t i = 0; i < kMaxReportedCopies; ++i) all.push_back({"v" + std::to_string(i)});
  all.push_back({"z", CopyState::kOutdated});
  const NodeCopies report{NodeId(), reportable_copies(all)};
  EXPECT_EQ(report.copies.size(), kMaxReportedCopies);
  EXPECT_EQ(report.find("a"), nullptr);
  EXPECT_NE(report.find("v0"), nullptr);
  EXPECT_NE(report.find("z"), nullptr);

  for (DataCopy& copy : all) copy.name.resize(255, 'x');
  EXPECT_LE(wire::to_wire(NodeCopies{NodeId(), reportable_copies(all)}).ByteSizeLong(),
            kMaxCopyReportBytes);
}

}  // namespace
}  // namespace shoal::manager
