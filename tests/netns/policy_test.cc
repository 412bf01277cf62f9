// The verdicts of "table bridge shoal-policy" on real packets.
#include <gmock/gmock.h>
#include <linux/if_packet.h>
#include <net/if.h>

#include "tests/netns/policy_lab.h"

namespace shoal::testing {
namespace {

using vxlan::FlowVerdict;

class PolicyVerdicts : public PolicyLab {};

class PolicyTransports : public PolicyLab, public ::testing::WithParamInterface<std::string> {};

TEST_P(PolicyTransports, OnlyListedPeersReachListedPortsAndRepliesPass) {
  topology_.networks[0].encrypted = GetParam() != "Clear";
  enforce(friends_at({{IPPROTO_TCP, 80, 80}, {IPPROTO_UDP, 53, 53}, {IPPROTO_TCP, 1000, 2000}}));
  ASSERT_TRUE(eventually(
      [&] { return ping(space(kRemoteFriend), v4(kServer), 84, std::chrono::milliseconds(50)); }));
  for (const auto address : {v4, v6}) {
    for (const int client : {kLocalFriend, kLocalOther, kRemoteFriend, kRemoteOther}) {
      SCOPED_TRACE(address(client).str());
      const bool listed = client == kLocalFriend || client == kRemoteFriend;
      for (const uint16_t port : {80, 1000, 1024, 1791, 2000}) {
        EXPECT_EQ(reaches(client, address(kServer), SOCK_STREAM, port), listed) << port;
      }
      for (const uint16_t port : {53, 999, 2001}) {
        EXPECT_FALSE(reaches(client, address(kServer), SOCK_STREAM, port)) << port;
      }
      EXPECT_EQ(reaches(client, address(kServer), SOCK_DGRAM, 53), listed);
      EXPECT_FALSE(reaches(client, address(kServer), SOCK_DGRAM, 80));
      EXPECT_TRUE(ping(space(kServer), address(client)));
      EXPECT_TRUE(udp_echo(space(kServer), space(client), address(client), 9, 9));
      EXPECT_TRUE(TcpFlow(space(kServer), space(client), address(client)).carry(1U << 16));
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Overlay, PolicyTransports, ::testing::Values("Clear", "Tunnel"),
                         [](const auto& info) { return info.param; });

TEST_F(PolicyVerdicts, AuditModeRecordsFlowsAndDropsNothing) {
  vxlan::EndpointPolicy policy = friends_at({{IPPROTO_TCP, 80, 80}, {IPPROTO_UDP, 53, 53}});
  policy.audit = true;
  enforce(policy);
  EXPECT_TRUE(reaches(kRemoteOther, v6(kServer), SOCK_STREAM, 80));
  const auto server = bound_socket(space(kServer), v4(kServer), 53, SOCK_DGRAM);
  const auto client = bound_socket(space(kLocalFriend), v4(kLocalFriend), 0, SOCK_DGRAM);
  for (int i = 0; i < 3; ++i) {
    send_datagram(client, v4(kServer), 53);
    EXPECT_TRUE(receives_datagram(server));
  }
  EXPECT_TRUE(ping(space(kLocalOther), v4(kServer)));
  std::vector<std::string> seen;
  for (const vxlan::PolicyFlow& flow : records()) {
    EXPECT_EQ(flow.port, vxlan::port_name(id(kServer)));
    EXPECT_LT(flow.age_ms, 60'000U);
    seen.push_back(flow.peer_mac.str() + " " + flow.peer_address.value_or(Ip()).str() + " " +
                   std::to_string(flow.destination_port) + "/" + std::to_string(flow.protocol) +
                   (flow.verdict == FlowVerdict::kWouldDeny ? " would-deny " : " allowed ") +
                   std::to_string(flow.count));
  }
  EXPECT_THAT(seen, ::testing::UnorderedElementsAre("02:00:00:00:00:02 10.0.1.2 53/17 allowed 1",
                                                    "02:00:00:00:00:05 fd01::5 80/6 would-deny 1",
                                                    "02:00:00:00:00:03 0.0.0.0 0/1 would-deny 1"));
}

TEST_F(PolicyVerdicts, AnAllowedPeerDoesNotLendItsIdentityToPacketsThatItForwards) {
  enforce(friends_at({}));
  in(kLocalFriend, "sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0");
  in(kLocalOther, "ip addr add 10.0.1.99/24 dev eth0");
  in(kLocalOther, "ip route add 10.0.1.1/32 via 10.0.1.2");
  EXPECT_FALSE(reaches(kLocalOther, v4(kServer), SOCK_STREAM, 80, ip("10.0.1.99")));
  const std::vector<vxlan::PolicyFlow> denied = records();
  ASSERT_EQ(denied.size(), 1U);
  EXPECT_EQ(denied[0].peer_mac, mac(kLocalFriend));
  EXPECT_TRUE(reaches(kLocalFriend, v4(kServer), SOCK_STREAM, 80));
}

TEST_F(PolicyVerdicts, AnEndpointWithAnOutboundPolicyCannotUseANeighbourAsItsRouter) {
  enforce({.replies_only = true});
  for (const auto address : {v4, v6}) {
    EXPECT_TRUE(udp_echo(space(kServer), space(kRemoteOther), address(kRemoteOther), 9, 9));
    EXPECT_TRUE(TcpFlow(space(kServer), space(kLocalOther), address(kLocalOther)).carry(100));
    EXPECT_TRUE(reaches(kRemoteOther, address(kServer), SOCK_STREAM, 80));
  }
  EXPECT_TRUE(records().empty());
  for (const auto& [outside, router] : {std::pair(ip("192.0.2.1"), v4(kLocalOther)),
                                        std::pair(ip("2001:db8::1"), v6(kLocalOther))}) {
    in(kServer, "ip route add " + outside.str() + " via " + router.str());
    send_datagram(open_socket(space(kServer), outside, SOCK_DGRAM, 0), outside, 443);
  }
  EXPECT_TRUE(eventually([&] { return count(FlowVerdict::kDenied, 443) == 2; }));
}

TEST_F(PolicyVerdicts, FragmentedRequestsAndRepliesPass) {
  enforce(friends_at({{IPPROTO_UDP, 53, 53}}));
  for (const auto address : {v4, v6}) {
    const auto server = bound_socket(space(kServer), address(kServer), 53, SOCK_DGRAM);
    const auto asker = bound_socket(space(kServer), address(kServer), 5000, SOCK_DGRAM);
    const auto listed = bound_socket(space(kRemoteFriend), address(kRemoteFriend), 0, SOCK_DGRAM);
    const auto other = bound_socket(space(kRemoteOther), address(kRemoteOther), 7, SOCK_DGRAM);
    send_datagram(listed, address(kServer), 53, 5000);
    EXPECT_TRUE(receives_datagram(server));
    send_datagram(asker, address(kRemoteOther), 7, 5000);
    EXPECT_TRUE(receives_datagram(other));
    send_datagram(other, address(kServer), 53, 5000);
    send_datagram(other, address(kServer), 5000, 5000);
    EXPECT_TRUE(receives_datagram(asker));
    EXPECT_FALSE(receives_datagram(server, 0));
  }
}

// Builds frames from one endpoint to the server. Each ends with kFrameMarker.
constexpr std::string_view kFrameMarker = "policy-test";
struct FrameBuilder {
  Mac from, to;
  Ip source4, target4, source6, target6;

  Bytes frame(const std::vector<uint16_t>& types, const Bytes& payload) const {
    ByteWriter out;
    out.raw(to.bytes());
    out.raw(from.bytes());
    for (const uint16_t word : types) out.u16(word);
    out.raw(payload);
    return out.take();
  }
  static Bytes marked(Bytes header) {
    header.insert(header.end(), kFrameMarker.begin(), kFrameMarker.end());
    return header;
  }
  Bytes ipv4(uint8_t protocol, const Bytes& payload, uint16_t fragment = 0) const {
    ByteWriter out;
    out.u16(0x4500);
    out.u16(static_cast<uint16_t>(20 + payload.size()));
    out.u32(fragment);
    out.u32(64U << 24 | static_cast<uint32_t>(protocol) << 16);
    out.raw(source4.bytes());
    out.raw(target4.bytes());
    Bytes packet = out.take();
    uint32_t sum = 0;
    for (size_t i = 0; i < packet.size(); i += 2) sum += packet[i] * 256U + packet[i + 1];
    sum = ~(sum % 0xffff);
    packet[10] = static_cast<uint8_t>(sum >> 8);
    packet[11] = static_cast<uint8_t>(sum);
    packet.insert(packet.end(), payload.begin(), payload.end());
    return packet;
  }
  Bytes ipv6(uint8_t next, Bytes headers, const Bytes& payload) const {
    headers.insert(headers.end(), payload.begin(), payload.end());
    ByteWriter out;
    out.u32(0x6000'0000);
    out.u16(static_cast<uint16_t>(headers.size()));
    out.u8(next);
    out.u8(255);
    out.raw(source6.bytes());
    out.raw(target6.bytes());
    out.raw(headers);
    return out.take();
  }
  static Bytes tcp(uint8_t port, uint8_t flags) {
    return marked({0x80, 0, 0, port, 0, 0, 0, 1, 0, 0, 0, 0, 0x50, flags, 1, 0, 0, 0, 0, 0});
  }
  static Bytes eight_bytes(uint8_t first, uint8_t fourth = 0) {
    return marked({first, 0, 0, fourth, 0, 19, 0, 0});
  }
};

class PolicyFrames : public PolicyLab {
 protected:
  vxlan::UniqueFd packet_socket(int number) {
    vxlan::UniqueFd fd;
    EXPECT_TRUE(vxlan::run_in_namespace(space(number), [&] {
                  constexpr uint16_t kAllTypes = 3;
                  fd = vxlan::UniqueFd(socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0));
                  const sockaddr_ll link{.sll_family = AF_PACKET,
                                         .sll_protocol = htons(kAllTypes),
                                         .sll_ifindex = static_cast<int>(if_nametoindex("eth0"))};
                  const int on = 1;
                  setsockopt(fd.get(), SOL_PACKET, PACKET_IGNORE_OUTGOING, &on, sizeof on);
                  EXPECT_EQ(bind(fd.get(), reinterpret_cast<const sockaddr*>(&link), sizeof link),
                            0);
                  return ok_status();
                }).ok());
    return fd;
  }
  // Closing a packet socket takes some milliseconds, so these stay open.
  void open_sockets() {
    for (const int number : {kServer, kLocalFriend, kLocalOther}) {
      sockets_[number] = packet_socket(number);
    }
  }
  static FrameBuilder builder(int from) {
    return {mac(from), mac(kServer), v4(from), v4(kServer), v6(from), v6(kServer)};
  }
  // A second frame, which always passes, shows that the first one has been handled.
  bool arrives(int from, const Bytes& frame) {
    const FrameBuilder own = builder(from);
    const Bytes last = own.frame({0x0800}, own.ipv4(IPPROTO_ICMP, Bytes(8), 0));
    for (const Bytes* each : {&frame, &last}) {
      EXPECT_GT(send(sockets_[from].get(), each->data(), each->size(), 0), 0) << strerror(errno);
    }
    bool arrived = false;
    while (is_ready(sockets_[kServer], POLLIN, 5000)) {
      Bytes got(2000);
      got.resize(static_cast<size_t>(recv(sockets_[kServer].get(), got.data(), got.size(), 0)));
      if (got == last) return arrived;
      arrived = arrived || as_text(got).ends_with(kFrameMarker);
    }
    ADD_FAILURE() << "the second frame did not arrive";
    return arrived;
  }

  std::map<int, vxlan::UniqueFd> sockets_;
};

TEST_F(PolicyFrames, UnusualFramesAreNoWayIn) {
  enforce(friends_at({{IPPROTO_TCP, 80, 80}}));
  open_sockets();
  // The frames of one thread on one CPU arrive in order.
  cpu_set_t before, one;
  sched_getaffinity(0, sizeof before, &before);
  CPU_ZERO(&one);
  CPU_SET(sched_getcpu(), &one);
  sched_setaffinity(0, sizeof one, &one);
  constexpr uint8_t kSynFlag = 2, kAckFlag = 0x10;
  for (const int from : {kLocalFriend, kLocalOther}) {
    const bool listed = from == kLocalFriend;
    const FrameBuilder b = builder(from);
    FrameBuilder broadcast = b;
    broadcast.to = Mac({0xff, 0xff, 0xff, 0xff, 0xff, 0xff});
    FrameBuilder disguised = builder(kRemoteFriend);
    FrameBuilder borrowed = disguised;
    borrowed.from = mac(from);
    const auto ipv4 = [&](uint8_t protocol, const Bytes& payload, uint16_t fragment = 0) {
      return b.frame({0x0800}, b.ipv4(protocol, payload, fragment));
    };
    const auto ipv6 = [&](uint8_t next, const Bytes& headers, const Bytes& payload) {
      return b.frame({0x86dd}, b.ipv6(next, headers, payload));
    };
    const Bytes syn = b.tcp(80, kSynFlag);
    const Bytes options = {IPPROTO_TCP, 0, 1, 4, 0, 0, 0, 0};
    const Bytes atomic = {IPPROTO_TCP, 0, 0, 0, 0, 0, 0, 1};
    const std::vector<std::tuple<std::string, Bytes, bool>> cases = {
        {"SYN", ipv4(IPPROTO_TCP, syn), listed},
        {"SYN with ECN and PSH", ipv4(IPPROTO_TCP, b.tcp(81, 0xca)), false},
        {"stray ACK", ipv4(IPPROTO_TCP, b.tcp(81, kAckFlag)), true},
        {"echo", ipv4(IPPROTO_ICMP, b.eight_bytes(8)), listed},
        {"echo6", ipv6(IPPROTO_ICMPV6, {}, b.eight_bytes(128)), listed},
        {"unreachable", ipv4(IPPROTO_ICMP, b.eight_bytes(3)), true},
        {"packet too big", ipv6(IPPROTO_ICMPV6, {}, b.eight_bytes(2)), true},
        {"redirect", ipv4(IPPROTO_ICMP, b.eight_bytes(5)), false},
        {"router advertisement", ipv6(IPPROTO_ICMPV6, {}, b.eight_bytes(134)), false},
        {"SCTP", ipv4(IPPROTO_SCTP, b.eight_bytes(1, 80)), false},
        {"UDP-Lite", ipv4(IPPROTO_UDPLITE, b.eight_bytes(1, 80)), false},
        {"IP in IP", ipv4(IPPROTO_IPIP, b.ipv4(IPPROTO_TCP, syn)), false},
        {"another ether type", b.frame({0x88b5}, b.marked(Bytes(40))), false},
        {"VLAN 0", b.frame({0x8100, 0, 0x0800}, b.ipv4(IPPROTO_TCP, syn)), false},
        {"two tags", b.frame({0x88a8, 5, 0x8100, 0, 0x0800}, b.ipv4(IPPROTO_TCP, syn)), false},
        {"broadcast", broadcast.frame({0x0800}, b.ipv4(IPPROTO_TCP, syn)), listed},
        {"destination options", ipv6(IPPROTO_DSTOPTS, options, syn), listed},
        {"options, other port", ipv6(IPPROTO_DSTOPTS, options, b.tcp(81, kSynFlag)), false},
        {"atomic fragment", ipv6(IPPROTO_FRAGMENT, atomic, b.tcp(81, kSynFlag)), false},
        {"first fragment without flags", ipv4(IPPROTO_TCP, b.marked({1}), 0x2000), false},
        {"a peer's MAC", disguised.frame({0x0800}, disguised.ipv4(IPPROTO_TCP, syn)), false},
        {"a peer's address", borrowed.frame({0x0800}, borrowed.ipv4(IPPROTO_TCP, syn)), false},
    };
    for (const auto& [name, frame, expected] : cases) {
      EXPECT_EQ(arrives(from, frame), expected) << name << " from e" << from;
    }
  }
  sched_setaffinity(0, sizeof before, &before);
}

}  // namespace
}  // namespace shoal::testing
