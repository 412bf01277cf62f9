#include "cli/client/containers/other_nodes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/types/strings.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {
namespace {

containers::ListResponse list_created_at(const std::vector<int64_t>& times) {
  containers::ListResponse list;
  for (const int64_t time : times) list.add_containers()->set_created_at(time);
  return list;
}

TEST(OtherNodes, TheNewestContainerOfTheClusterComesFirst) {
  const auto merged =
      merge_node_lists({{"h1", list_created_at({3, 1})}, {"h2", list_created_at({4, 2})}});
  ASSERT_TRUE(merged.ok());
  EXPECT_TRUE(merged->complete.ok());
  std::string order;
  for (const auto& entry : merged->entries) order += entry.hostname + " ";
  EXPECT_EQ(order, "h2 h1 h2 h1 ");
}

TEST(OtherNodes, EveryMissingNodeIsNamedAndTheFirstHaveReasons) {
  std::vector<NodeContainers> lists = {{"up", list_created_at({1})}};
  for (const char* name : {"g", "f", "e", "d", "c", "b", "a"}) {
    lists.push_back({name, invalid_argument("no")});
  }
  const auto merged = merge_node_lists(lists);
  ASSERT_TRUE(merged.ok());
  EXPECT_EQ(merged->entries.size(), 1U);
  EXPECT_EQ(merged->complete.error(),
            unavailable("the list lacks the nodes that did not answer: a (no), b (no), c (no), "
                        "d (no), e (no), f, g"));
}

TEST(OtherNodes, ARequestThatNoNodeAcceptsIsOneError) {
  for (const Error& refusal : {invalid_argument("bad filter"), unavailable("no quorum")}) {
    const auto merged =
        merge_node_lists({{"h1", unavailable("down")}, {"h2", refusal}, {"h3", refusal}});
    ASSERT_FALSE(merged.ok());
    EXPECT_EQ(merged.error(), refusal);
  }
}

TEST(OtherNodes, TheFlagBeforeTheContainerIsShoalsOwn) {
  const auto parsed = parse({"exec", "--node", "h2", "db", "tool", "--node", "x"});
  ASSERT_TRUE(std::holds_alternative<Invocation>(parsed)) << std::get<Message>(parsed).text;
  const auto& exec =
      std::get<ExecCommand>(std::get<ContainerCommand>(std::get<Invocation>(parsed).command));
  EXPECT_EQ(exec.node, "h2");
  EXPECT_THAT(exec.command, testing::ElementsAre("tool", "--node", "x"));
}

TEST(OtherNodes, EachCommandOnAContainerTakesTheFlag) {
  for (const char* line :
       {"stop --node h2 db", "container rm -f --node h2 db", "top --node h2 db -ef",
        "cp --node h2 db:/a b", "attach --node h2 db", "container update --node h2 -m 1g db",
        "network connect --node h2 net db", "stats --node h2", "commit --node h2 db"}) {
    const std::vector<std::string_view> words = split(line, ' ');
    const auto parsed = parse(std::vector<std::string>(words.begin(), words.end()));
    ASSERT_TRUE(std::holds_alternative<Invocation>(parsed)) << line;
    EXPECT_EQ(std::get<Invocation>(parsed).node, "h2") << line;
  }
}

TEST(OtherNodes, FlagsThatWouldBeIgnoredAreRefused) {
  for (const auto& words :
       std::vector<std::vector<std::string>>{{"ps", "--node", "h2", "--all-nodes"},
                                             {"logs", "--node", "", "db"},
                                             {"attach", "n", "--pid=2", "--name=a", "--node=h2"},
                                             {"service", "exec", "--node", "h2", "web", "true"}}) {
    const auto parsed = parse(words);
    ASSERT_TRUE(std::holds_alternative<Message>(parsed)) << words[0];
    EXPECT_EQ(std::get<Message>(parsed).exit_code, 2);
    EXPECT_THAT(std::get<Message>(parsed).text, testing::HasSubstr("--node"));
  }
}

}  // namespace
}  // namespace shoal::cli
