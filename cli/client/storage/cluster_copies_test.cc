#include "cli/client/storage/cluster_copies.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::cli {
namespace {

TEST(ClusterCopies, ListsEachCopyAndNamesTheSilentNodes) {
  const WallTime now = WallTime() + std::chrono::hours(1);
  agent::ListCopiesResponse old;
  agent::ListCopiesResponse::Item& item = *old.add_items();
  item.mutable_copy()->set_name("data");
  item.mutable_copy()->set_state(copies::DataCopy::OUTDATED);
  item.mutable_copy()->set_moved_to("id3");
  item.set_changed_at((WallTime() + std::chrono::minutes(55)).nanoseconds);
  agent::ListCopiesResponse other;
  other.add_items()->mutable_copy()->set_name("cache");
  const std::vector<NodeCopyList> nodes = {
      {"id1", "h1", old}, {"id2", "h2", other}, {"id3", "h3", unavailable("the node is down")}};
  const std::string row = "{{.Name}},{{.Node}},{{.State}},{{.LastChange}},{{.MovedTo}}";

  std::string out;
  const Status listed = print_copies(nodes, {}, row, now, out);
  EXPECT_EQ(out, "cache,h2,live,unknown,\ndata,h1,outdated,5 minutes ago,h3\n");
  ASSERT_FALSE(listed.ok());
  EXPECT_THAT(listed.error().message, ::testing::HasSubstr("h3 (the node is down)"));

  out.clear();
  EXPECT_TRUE(print_copies({nodes[0], nodes[1]}, {"ach"}, "{{.Name}}", now, out).ok());
  EXPECT_EQ(out, "cache\n");
}

}  // namespace
}  // namespace shoal::cli
