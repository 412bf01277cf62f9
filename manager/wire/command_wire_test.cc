// Fields of commands that only newer managers understand.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "manager/wire/store_wire.h"
#include "model/wire/common_wire.h"

namespace shoal::manager {
namespace {

constexpr char kId[] = "aaaaaaaaaaaaaaaaaaaaaaaaa";

TEST(WireTest, OnlyANewLeadersCommandRequestsAMac) {
  AttachEndpoint attach{EndpointId(kId), NetworkId(kId), NodeId(kId), {"web", {}, {}}};
  attach.spec.mac = Mac({2, 0, 0, 0, 0, 1});
  const std::string bytes = wire::encode_command({{1}, 2, attach});
  const auto mac_in = [](const std::string& entry) {
    return std::get<AttachEndpoint>(wire::decode_command(entry)->operation).spec.mac;
  };
  EXPECT_EQ(mac_in(bytes), attach.spec.mac);
  // A second version field replaces the first.
  EXPECT_EQ(mac_in(bytes + "\x08\x01"), std::nullopt);
}

TEST(WireTest, ReadyAndAdoptedTasksSurviveTheWire) {
  const ChangeTasks plain{.service = ServiceId(kId), .revision = 2};
  std::vector<ChangeTasks> changes(4, plain);
  changes[0].create = {{.id = TaskId(kId), .node = NodeId(kId), .ready = true, .note = "why"}};
  changes[1].start = {TaskId(kId)};
  changes[2].adopt = {TaskId(kId)};
  changes[3].update = UpdateStatus{.state = UpdateState::kUpdating, .stop_first_reason = "port"};
  for (const ChangeTasks& change : changes) {
    const auto command = wire::decode_command(wire::encode_command({{1}, 2, change}));
    ASSERT_TRUE(command.ok()) << command.error().message;
    const auto& back = std::get<ChangeTasks>(command->operation);
    EXPECT_EQ(back.create, change.create);
    EXPECT_EQ(back.start, change.start);
    EXPECT_EQ(back.adopt, change.adopt);
    EXPECT_EQ(back.update, change.update);
  }
}

TEST(WireTest, ANetworksUpdateSurvivesTheWire) {
  NetworkUpdate update;
  update.stage = NetworkUpdate::Stage::kSwitch;
  update.from = OverlayTransport::kEsp;
  update.to = OverlayTransport::kTunnel;
  update.id = 7;
  update.edit = {false, "tunnel", false, {*Prefix::parse("10.1.0.0/24")}, {{"a", "1"}}, {"b"}};
  update.force = true;
  update.refusal = "why";
  update.unconfirmed = {NodeId(kId)};
  update.problem = "what";
  const UpdateNetwork op{NetworkId(kId), 9, update};
  const auto command = wire::decode_command(wire::encode_command({{1}, 2, op}));
  ASSERT_TRUE(command.ok()) << command.error().message;
  EXPECT_EQ(std::get<UpdateNetwork>(command->operation).expected_version, 9U);
  EXPECT_TRUE(std::get<UpdateNetwork>(command->operation).update == update);

  Network stored;
  stored.id = NetworkId(kId);
  EXPECT_FALSE(wire::to_wire(stored).has_update()) << "the bytes of other networks stay the same";
  stored.update = update;
  EXPECT_TRUE(wire::decode_object(wire::encode_object(stored)).value() == Object(stored));
  // The numbers are stored.
  const common::NetworkUpdate message = wire::to_wire(update);
  EXPECT_EQ(message.stage(), common::NetworkUpdate::SWITCH);
  EXPECT_EQ(message.from_transport(), common::NetworkUpdate::ESP);
  EXPECT_EQ(message.to_transport(), common::NetworkUpdate::TUNNEL);
}

}  // namespace
}  // namespace shoal::manager
