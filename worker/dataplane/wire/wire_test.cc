#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include "worker/dataplane/wire/codec.h"
#include "worker/dataplane/wire/connection.h"
#include "worker/dataplane/wire/tunnel_messages.h"

namespace shoal::worker::dataplane {
namespace {

using ::testing::ElementsAre;

// Daemons of all versions read this frame to decide whether they can adopt a process.
TEST(DataPlaneWire, TheGreetingIsFrozen) {
  EXPECT_THAT(encode_frame({.payload = {encode(Hello{300, true, false})}}),
              ElementsAre(0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0xac, 0x02, 1, 0));
}

TEST(DataPlaneWire, ARequestSurvivesARoundTrip) {
  SetPeers sent;
  sent.role.relay = true;
  sent.peers.resize(2);
  sent.peers[0].key.fill(7);
  sent.peers[0].address = HostPort::parse("[fd00::1]:7947").value();
  sent.peers[1].keep_alive = std::chrono::seconds(30);
  sent.esp_hosts = {sent.peers[0].key};
  const Bytes bytes = encode(TunnelRequest(sent));
  const auto received = std::get<SetPeers>(decode<TunnelRequest>(bytes).value());
  EXPECT_EQ(received.role, sent.role);
  EXPECT_EQ(received.peers, sent.peers);
  EXPECT_EQ(received.esp_hosts, sent.esp_hosts);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode<TunnelRequest>(ByteView(bytes).first(size)).ok()) << size;
  }
}

TEST(DataPlaneWire, ValuesOutOfRangeAreRefused) {
  EXPECT_FALSE(decode<bool>(Bytes{2}).ok());
  EXPECT_FALSE(decode<uint8_t>(encode(256)).ok());
  EXPECT_FALSE(decode<uint8_t>(Bytes{1, 0}).ok());
  EXPECT_FALSE(decode<TunnelRequest>(encode(std::variant_size_v<TunnelRequest>)).ok());
  EXPECT_FALSE(decode<std::vector<Vni>>(encode(uint64_t{1} << 40)).ok());
}

TEST(DataPlaneWire, AFrameThatPromisesTooMuchEndsTheConnection) {
  const Bytes huge = {0xff, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0};
  const Bytes no_such_part = {0, 0, 0, 0, 3, kParts, 0, 0, 0, 0, 0, 0};
  const Bytes missing_descriptor = {0, 0, 0, 0, 3, 0, 0, 1, 0, 0, 0, 0};
  for (const Bytes& header : {huge, no_such_part, missing_descriptor}) {
    FrameReader reader;
    reader.add(header);
    EXPECT_FALSE(reader.next().ok());
  }
}

TEST(DataPlaneWire, DescriptorsStayWithTheirFramesBehindAFullSocket) {
  std::array<int, 2> ends{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()), 0);
  const UniqueFd wake(eventfd(0, EFD_CLOEXEC));
  Connection sender(UniqueFd{ends[0]}, wake.get());
  Connection receiver(UniqueFd{ends[1]}, wake.get());
  constexpr uint32_t kFrames = 12;
  const auto size_of = [](uint32_t id) -> size_t { return id % 4 == 0 ? 1 << 20 : id; };
  for (uint32_t id = 1; id <= kFrames; ++id) {
    Frame frame{FrameKind::kRequest, PartId::kTunnel, id, {Bytes(size_of(id), 'x')}};
    for (uint32_t i = 0; i < id % 3; ++i) frame.payload.fds.emplace_back(eventfd(id, EFD_CLOEXEC));
    sender.send(std::move(frame));
  }
  std::vector<Frame> frames;
  for (int turn = 0; turn < 1000 && frames.size() < kFrames; ++turn) {
    ASSERT_TRUE(sender.exchange(frames).ok());
    ASSERT_TRUE(receiver.exchange(frames).ok());
  }
  ASSERT_EQ(frames.size(), kFrames);
  for (uint32_t id = 1; id <= kFrames; ++id) {
    const Frame& frame = frames[id - 1];
    EXPECT_EQ(frame.id, id);
    EXPECT_EQ(frame.payload.bytes.size(), size_of(id));
    EXPECT_EQ(frame.payload.fds.size(), id % 3);
    for (const UniqueFd& fd : frame.payload.fds) {
      eventfd_t value = 0;
      eventfd_read(fd.get(), &value);
      EXPECT_EQ(value, id);
    }
  }
}

}  // namespace
}  // namespace shoal::worker::dataplane
