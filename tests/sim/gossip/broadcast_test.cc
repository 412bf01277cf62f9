// Counts the copies of an event in a cluster that is large enough for broadcasts.
#include <gtest/gtest.h>

#include "gossip/wire/codec.h"
#include "tests/sim/gossip/world.h"

namespace shoal::gossip::sim {
namespace {

class BroadcastTest : public ::testing::Test {
 protected:
  static constexpr uint32_t kNodes = 60;

  // `edit` sees each packet that carries an event, and its sender. It may change the messages.
  template <typename Edit>
  size_t copies_of_one_event(Edit edit) {
    world_.run_for(std::chrono::seconds(5));
    size_t copies = 0;
    world_.plant([&](uint32_t node, Effects& effects) {
      for (Effects::Datagram& datagram : effects.datagrams) {
        Packet packet = decode_packet(datagram.plain).value();
        if (std::ranges::none_of(packet.messages, is<EntryEvent>)) continue;
        edit(node, packet.messages);
        copies += static_cast<size_t>(std::ranges::count_if(packet.messages, is<EntryEvent>));
        Packer packer(packet.head, kSafeDatagram);
        for (const Message& message : packet.messages) packer.add(encode_message(message));
        datagram.plain = packer.take(true).front();
      }
    });
    world_.put(0, 0, 1);
    world_.run_for(std::chrono::seconds(1));
    world_.plant({});
    EXPECT_TRUE(world_.truth().settled()) << world_.truth().difference();
    return copies;
  }
  template <typename Type>
  static bool is(const Message& message) {
    return std::holds_alternative<Type>(message);
  }

  World world_{1, kNodes, quiet_model(), {.formed = true, .networks = 1}};
};

TEST_F(BroadcastTest, EachPeerGetsOneCopy) {
  EXPECT_EQ(copies_of_one_event([](uint32_t, std::vector<Message>&) {}), kNodes - 1);
}

// An older receiver skips the Broadcast message, and an older owner sends none.
TEST_F(BroadcastTest, WithoutTheMessageTheEventIsRelayed) {
  const auto skip = [](uint32_t, std::vector<Message>& messages) {
    std::erase_if(messages, is<Broadcast>);
  };
  EXPECT_EQ(copies_of_one_event(skip), (kNodes - 1) * (1 + spread_fanout(kNodes - 1)));
}

TEST_F(BroadcastTest, PeersThatTheOwnerDoesNotReachPullTheEvent) {
  size_t sent = 0;
  copies_of_one_event([&](uint32_t node, std::vector<Message>& messages) {
    if (node == 0 && ++sent % 4 == 0) messages.clear();
  });
}

// Counts the packets that carry events while the last node enters the cluster or a network.
class NewcomerTest : public ::testing::Test {
 protected:
  static constexpr uint32_t kNodes = 70;
  static constexpr uint32_t kLast = kNodes - 1;

  template <typename Act>
  size_t packets_with_events(Act act) {
    world_.run_for(std::chrono::seconds(10));
    size_t packets = 0;
    world_.plant([&](uint32_t, Effects& effects) {
      for (const Effects::Datagram& datagram : effects.datagrams) {
        const Packet packet = decode_packet(datagram.plain).value();
        const auto is_event = [](const Message& message) {
          return std::holds_alternative<EntryEvent>(message);
        };
        packets += std::ranges::any_of(packet.messages, is_event) ? 1 : 0;
      }
    });
    act();
    world_.run_for(std::chrono::seconds(3));
    world_.plant({});
    EXPECT_TRUE(world_.truth().settled()) << world_.truth().difference();
    return packets;
  }

  World world_{1, kNodes, quiet_model()};
};

TEST_F(NewcomerTest, ItsStartIsBroadcast) {
  world_.stop(kLast);
  EXPECT_LT(packets_with_events([&] { world_.start(kLast); }), 2 * kNodes);
}

TEST_F(NewcomerTest, ItDoesNotRelayTheTableThatItFetches) {
  for (uint32_t node = 0; node < 40; ++node) {
    world_.join(node, 0);
    world_.put(node, 0, 0);
  }
  EXPECT_EQ(packets_with_events([&] { world_.join(kLast, 0); }), kNodes - 1);
}

}  // namespace
}  // namespace shoal::gossip::sim
