#include "base/runtime/vpn_stream.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/types/overlay_client.h"

namespace shoal {
namespace {

constexpr std::chrono::milliseconds kVpnTestTurn{1};
constexpr int kMaxVpnTestTurns = 20'000;

std::pair<UniqueFd, UniqueFd> vpn_socket_pair(int type) {
  std::array<int, 2> ends{-1, -1};
  EXPECT_EQ(socketpair(AF_UNIX, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()), 0);
  return {UniqueFd(ends[0]), UniqueFd(ends[1])};
}

Bytes vpn_packet_to(const Ip& destination, size_t size) {
  Bytes packet(size, 7);
  packet[10] = destination.is_v4() ? 0x45 : 0x60;
  std::ranges::copy(destination.bytes(), packet.begin() + (destination.is_v4() ? 26 : 34));
  return packet;
}

// A pair of datagram sockets stands for a TUN device and its kernel.
struct VpnTestEnd {
  VpnTestEnd(UniqueFd socket, VpnStream::End end) : stream(std::move(socket), end) {
    stream.set_device(device.first.get());
  }

  bool send_packet(const Bytes& packet) const {
    return write(device.second.get(), packet.data(), packet.size()) > 0;
  }
  Bytes take_packet() const {
    Bytes packet(70'000);
    const ssize_t size = read(device.second.get(), packet.data(), packet.size());
    packet.resize(size < 0 ? 0 : static_cast<size_t>(size));
    return packet;
  }

  std::pair<UniqueFd, UniqueFd> device = vpn_socket_pair(SOCK_SEQPACKET);
  VpnStream stream;
};

TEST(VpnStreamTest, TheClientTakesOnlyPacketsForItself) {
  auto [one, other] = vpn_socket_pair(SOCK_STREAM);
  VpnTestEnd client(std::move(one), VpnStream::End::kClient);
  VpnTestEnd node(std::move(other), VpnStream::End::kNode);
  const Bytes v4 = vpn_packet_to(client_address(Family::kV4), 65'545);
  const Bytes v6 = vpn_packet_to(client_address(Family::kV6), 50);
  const Bytes for_the_lan = vpn_packet_to(Ip::v4(0xc0000201), 100);
  for (const Bytes& packet : {for_the_lan, v4, Bytes(11, 0x45), v6}) {
    ASSERT_TRUE(node.send_packet(packet));
  }
  ASSERT_TRUE(client.send_packet(for_the_lan));
  for (int turn = 0; turn < 50; ++turn) {
    ASSERT_TRUE(node.stream.run(kVpnTestTurn).ok());
    ASSERT_TRUE(client.stream.run(kVpnTestTurn).ok());
  }
  EXPECT_EQ(client.take_packet(), v4);
  EXPECT_EQ(client.take_packet(), v6);
  EXPECT_EQ(client.take_packet(), Bytes());
  EXPECT_EQ(node.take_packet(), for_the_lan);
}

TEST(VpnStreamTest, LargeFramesCrossWithoutADeadlock) {
  auto [one, other] = vpn_socket_pair(SOCK_STREAM);
  std::array<VpnStream, 2> ends{VpnStream(std::move(one), VpnStream::End::kClient),
                                VpnStream(std::move(other), VpnStream::End::kNode)};
  const Bytes payload(3U << 20, 9);
  for (VpnStream& end : ends) end.send(VpnFrame::kState, payload);
  int received = 0;
  for (int turn = 0; turn < kMaxVpnTestTurns && received < 2; ++turn) {
    const auto frame = ends.at(static_cast<size_t>(turn % 2)).run(kVpnTestTurn);
    ASSERT_TRUE(frame.ok());
    if (frame->has_value() && (*frame)->payload == payload) ++received;
  }
  EXPECT_EQ(received, 2);
}

TEST(VpnStreamTest, TheLastFrameOutlastsItsSender) {
  auto [one, other] = vpn_socket_pair(SOCK_STREAM);
  VpnStream client(std::move(one), VpnStream::End::kClient);
  VpnStream(std::move(other), VpnStream::End::kNode).send(VpnFrame::kEnd, {});
  const auto frame = client.run(std::chrono::seconds(10));
  ASSERT_TRUE(frame.ok() && frame->has_value());
  EXPECT_EQ((*frame)->kind, VpnFrame::kEnd);
  EXPECT_EQ(client.run(std::chrono::seconds(10)).error().code, ErrorClass::kUnavailable);
}

TEST(VpnStreamTest, APeerThatHangsIsLost) {
  auto [one, other] = vpn_socket_pair(SOCK_STREAM);
  VpnStream client(std::move(one), VpnStream::End::kClient, kVpnTestTurn);
  EXPECT_EQ(client.run(10 * kVpnTestTurn).error().message, "the other end does not answer");
}

TEST(VpnStreamTest, MessagesSurviveTheirEncoding) {
  const VpnOpen request{"shop", "alice", "laptop", 7};
  EXPECT_TRUE(*decode_vpn_open(encode_vpn_open(request)) == request);
  VpnState state{"id", "shop", "alice", 1400};
  state.subnets = {*Prefix::parse("10.0.1.0/24"), *Prefix::parse("fd00::/64")};
  state.records = "10.0.1.2 db\n";
  for (const std::optional<Ip>& server : {std::optional<Ip>(), std::optional(Ip::v4(9))}) {
    state.name_server = server;
    const Bytes bytes = encode_vpn_state(state);
    EXPECT_TRUE(*decode_vpn_state(bytes) == state);
    for (size_t size = 0; size < bytes.size(); ++size) {
      EXPECT_FALSE(decode_vpn_state(ByteView(bytes).first(size)).ok());
    }
  }
  state.subnets[0].length = 33;
  EXPECT_FALSE(decode_vpn_state(encode_vpn_state(state)).ok());
}

}  // namespace
}  // namespace shoal
