// Advice about a slot's data begins with the step that keeps it, and ends with the release.
#include <gmock/gmock.h>

#include "manager/orchestrator/slot_homes_fixture.h"

namespace shoal::manager {
namespace {

class DataRemediesTest : public SlotHomesTest {
 protected:
  void expect_advice(const std::string& first) {
    pass(4);
    const auto warnings = orchestrator_.warnings();
    ASSERT_EQ(warnings.size(), 1U);
    const std::string& remedy = warnings[0].remedy;
    EXPECT_THAT(remedy, testing::StartsWith(first));
    EXPECT_THAT(remedy, testing::ContainsRegex("without its data[^`]*`[^`]*release=[^`]*`$"));
    EXPECT_EQ(remedy.find(": "), std::string::npos) << "doctor cuts the message there";
    EXPECT_THAT(current().task.status.message, testing::EndsWith(": " + remedy));
  }
};

TEST_F(DataRemediesTest, TheFirstStepFitsTheStateOfTheNode) {
  db_.task.placement.constraints = {"node.labels.disk!=old"};
  start(true);
  set_availability("h3", Availability::kDrain);
  expect_advice(
      "to keep its data, run `shoal service move web h1`, or run `shoal node activate h3`");
  set_state("h3", NodeState::kDown);
  expect_advice("to keep its data, bring the node back and run `shoal node activate h3`");
  set_availability("h3", Availability::kActive);
  expect_advice("to keep its data, bring the node back, or");
  UpdateNode relabel{.id = id_of<NodeId>("h3")};
  relabel.spec = store_.node(relabel.id)->spec;
  relabel.spec->labels["disk"] = "old";
  apply(relabel);
  set_state("h3", NodeState::kReady);
  expect_advice(
      "to keep its data, run `shoal service move web h1`, or change the service or the node");
  apply(RemoveNode{id_of<NodeId>("h3"), true});
  expect_advice("to keep its data, join the host again");
}

TEST_F(DataRemediesTest, AnAmbiguousHostnameGivesWayToTheId) {
  start(true);
  Node twin = *store_.node(id_of<NodeId>("h3"));
  twin.id = id_of<NodeId>("twin");
  apply(CreateNode{twin});
  set_availability("h3", Availability::kDrain);
  expect_advice("to keep its data, run `shoal service move web h1`, or run `shoal node activate " +
                id_of<NodeId>("h3").str() + "`");
}

TEST_F(DataRemediesTest, ATaskThatHasMovedIsToldHowToGetItsDataBack) {
  opt_out();
  start(false);
  set_availability("h3", Availability::kDrain);
  expect_advice("copy the data, or");
}

}  // namespace
}  // namespace shoal::manager
