#include "cli/client/cluster/ca_command.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/commands/invocation.h"

namespace shoal::cli {
namespace {

TEST(CaCommand, ADownNodeDelaysOnlyTheFirstPhase) {
  control::InspectCaResponse state;
  state.set_nodes(3);
  state.set_next_root_certificate("next");
  EXPECT_FALSE(ca_progress(state).done) << "the leader has not replaced the root yet";
  auto& node = *state.add_pending();
  node.set_hostname("h2");
  node.set_state(common::NODE_STATE_DOWN);
  EXPECT_FALSE(ca_progress(state).done);
  EXPECT_THAT(ca_progress(state).lines,
              testing::ElementsAre("rotated TLS certificates: 2/3 nodes",
                                   "rotated CA certificates:  0/3 nodes",
                                   testing::StartsWith("waiting for node h2, which is down")));
  state.clear_next_root_certificate();
  EXPECT_TRUE(ca_progress(state).done);
  node.set_state(common::NODE_STATE_UNKNOWN);
  EXPECT_FALSE(ca_progress(state).done);
}

TEST(CaCommand, FlagsOfARotationNeedRotate) {
  for (const char* flag : {"--detach", "--cert-expiry=2h"}) {
    EXPECT_THAT(std::get<Message>(parse({"ca", flag})).text,
                testing::HasSubstr("requires --rotate"));
  }
  const auto parsed = parse({"swarm", "ca", "--rotate", "--cert-expiry=2h"});
  EXPECT_EQ(std::get<CaCommand>(std::get<Invocation>(parsed).command).cert_expiry_seconds, 7200U);
}

}  // namespace
}  // namespace shoal::cli
