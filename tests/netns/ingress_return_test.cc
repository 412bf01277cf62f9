// What a task's namespace has for ports that services publish: whom it lets in, and which way out
// it is for whom.
#include <linux/if_packet.h>
#include <net/if.h>

#include "tests/netns/ingress_lab.h"
#include "tests/netns/intruder.h"
#include "vxlan/filter/filter.h"

namespace shoal::testing {
namespace {

// What becomes of one who asks that address, port kTarget: "" when he hears something.
std::string ask(const vxlan::NamespaceFd& from, const Ip& to, int type) {
  const vxlan::UniqueFd fd = open_socket(from, to, type, 0);
  const timeval patience{0, 300'000};
  setsockopt(fd.get(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  setsockopt(fd.get(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  SocketAddress address = to_sockaddr(to, kTarget);
  char byte = 0;
  const bool heard = connect(fd.get(), address.get(), address.size) == 0 &&
                     send(fd.get(), "x", 1, MSG_NOSIGNAL) == 1 && recv(fd.get(), &byte, 1, 0) == 1;
  return heard ? "" : strerror(errno);
}

TEST_F(Ingress, AListenerWithAMarkOfItsOwnIsAnsweredByTheWayItCame) {
  const Task four(lab_.space("e4"), "four", 5);
  const Task five(lab_.space("e5"), "five", 5);
  for (const int task : {4, 5}) {
    publish({task});
    apply();
    const std::string name = task == 4 ? "four " : "five ";
    for (int host = 1; host <= 3; ++host) {
      for (const Family family : {Family::kV4, Family::kV6}) {
        const std::string client = family == Family::kV4 ? kClient4 : kClient6;
        for (const int type : {SOCK_STREAM, SOCK_DGRAM}) {
          Client one(outside(), ip(host_address(host, family)), type);
          EXPECT_EQ(one.hear(), name + client + "\n") << host;
          if (type != SOCK_STREAM) continue;
          one.say("on");
          EXPECT_EQ(one.hear(), "on") << host;
        }
      }
    }
  }
}

TEST_F(Ingress, AConnectionResumesWhenItsGateReturns) {
  publish({4});
  apply();
  const Task four(lab_.space("e4"), "four");
  const auto routing = [&] { return lab_.in("e4", "ip rule") + lab_.in("e4", "ip -6 rule"); };
  for (const Family family : {Family::kV4, Family::kV6}) {
    Client client(outside(), ip(host_address(1, family)), SOCK_STREAM);
    EXPECT_TRUE(client.hear().starts_with("four "));
    IngressState without_gate = state_of(2);
    without_gate.gates.erase(without_gate.gates.begin());
    EXPECT_TRUE(set(2, std::move(without_gate)).failures().empty());
    EXPECT_EQ(routing().find("0x53000001"), std::string::npos);
    client.say("on");
    Client other(outside(), ip(host_address(3, family)), SOCK_STREAM);
    EXPECT_TRUE(other.hear().starts_with("four "));
    EXPECT_TRUE(set(2, state_of(2)).failures().empty());
    EXPECT_EQ(client.hear(), "on");
  }
}

TEST_F(Ingress, TasksAreAskedThroughGatesAlone) {
  // Has no rules of ingress, so it answers whoever asks.
  add(6, 3);
  topology_.apply(3);
  const Task four(lab_.space("e4"), "four");
  const Task six(lab_.space("e6"), "six");
  for (const char* const net : {"10.0.0.", "fd00:1::"}) {
    for (const int type : {SOCK_STREAM, SOCK_DGRAM}) {
      EXPECT_NE(ask(lab_.space("e5"), address(4, net), type), "") << "from one task to another";
      EXPECT_NE(ask(lab_.space("e6"), address(4, net), type), "");
      EXPECT_EQ(ask(lab_.space("e4"), address(6, net), type), "") << "the task asked itself";
    }
    EXPECT_FALSE(ping(lab_.space("e6"), address(4, net), 84, std::chrono::milliseconds(300)));
    EXPECT_TRUE(ping(lab_.space("e4"), address(6, net)));
  }
}

TEST_F(Ingress, ATaskDoesNotReachTheLoopbackOfHosts) {
  Ear ear(lab_.space("h1"), ip("127.0.0.9"), 9);
  // As one that may write its own frames does.
  lab_.in("e4", "sysctl -qw net.ipv4.conf.eth0.route_localnet=1");
  lab_.in("e4", "ip route del table local 127.0.0.0/8 || true");
  lab_.in("e4", "ip route add 127.0.0.9 dev eth0");
  lab_.in("e4", "ip neigh add 127.0.0.9 dev eth0 lladdr " + mac(1).str());
  const auto is_heard = [&] {
    const vxlan::UniqueFd fd = open_socket(lab_.space("e4"), Ip(), SOCK_DGRAM, 0);
    SocketAddress to = to_sockaddr(ip("127.0.0.9"), 9);
    EXPECT_EQ(sendto(fd.get(), "x", 1, 0, to.get(), to.size), 1);
    return !ear.hear(300).empty();
  };
  EXPECT_FALSE(is_heard());
  planes_.clear();
  lab_.in("h1", "nft flush ruleset");
  lab_.in("h1", "sysctl -qw net.ipv4.conf.all.rp_filter=0");
  EXPECT_FALSE(is_heard()) << "whatever becomes of the host's rules";
  lab_.in_overlay(1, network_, "nft flush ruleset");
  EXPECT_TRUE(is_heard()) << "the test can tell";
}

// The kernel takes any number of tags of VLAN 0 off a frame, after the rules of a device saw it.
TEST_F(Ingress, ATaskDoesNotReachThemBehindTagsEither) {
  Ear ear(lab_.space("h1"), ip("127.0.0.9"), 9);
  lab_.in("h1", "sysctl -qw net.ipv4.conf.all.rp_filter=0");
  const auto is_heard = [&](int tags) {
    Bytes frame = datagram_frame(mac(1), ip("127.0.0.9"), 9, "x", ip("10.0.0.4"));
    for (int i = 0; i < tags; ++i) frame.insert(frame.begin() + 12, {0x81, 0, 0, 0});
    const Status sent = vxlan::run_in_namespace(lab_.space("e4"), [&]() -> Status {
      const vxlan::UniqueFd fd(socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0));
      sockaddr_ll to{};
      to.sll_ifindex = static_cast<int>(if_nametoindex("eth0"));
      const auto* const raw = reinterpret_cast<const sockaddr*>(&to);
      EXPECT_GT(sendto(fd.get(), frame.data(), frame.size(), 0, raw, sizeof to), 0);
      return ok_status();
    });
    return sent.ok() && !ear.hear(300).empty();
  };
  // The host's own rules would drop these frames too.
  planes_.clear();
  lab_.in("h1", "nft flush ruleset");
  for (const int tags : {0, 1, 2, 3}) EXPECT_FALSE(is_heard(tags)) << tags;
  lab_.in_overlay(1, network_, "nft flush ruleset");
  EXPECT_TRUE(is_heard(0)) << "the test can tell";
}

// As ip6tables' rpfilter does it, before connection tracking.
TEST_F(Ingress, AnswersPassAFirewallThatChecksTheWayBack) {
  publish({4});
  apply();
  const Task four(lab_.space("e4"), "four");
  lab_.in("h1",
          "nft 'table inet x {chain y {type filter hook prerouting priority raw; "
          "iifname shoal_ingress fib saddr . mark . iif oif missing drop;};}'");
  for (const Family family : {Family::kV4, Family::kV6}) {
    Client client(outside(), ip(host_address(1, family)), SOCK_STREAM);
    EXPECT_EQ(client.hear().substr(0, 5), "four ");
  }
}

TEST_F(Ingress, DatagramsAreAnsweredAfterVeryManyClients) {
  publish({5});
  apply();
  const Task five(lab_.space("e5"), "five");
  sh(R"(awk 'BEGIN {
    print "add element inet shoal-heard heard4 {"
    for (i = 0; i < 70000; ++i) printf "203.0.113.%d . 17 . %d . 80,", i / 1000, i % 1000 + 1
    print "}" }' | nsenter --net=)" +
     lab_.path("e5") + " nft -f -");
  Client client(outside(), ip(host_address(1, Family::kV4)), SOCK_DGRAM);
  EXPECT_EQ(client.hear().substr(0, 5), "five ");
  lab_.in("e5", "nft delete table inet shoal-heard");
  EXPECT_TRUE(eventually(
      [&] { return lab_.in("e5", "nft list tables").find("shoal-heard") != std::string::npos; }));
}

TEST_F(Ingress, ItIsNoWayOutForWhatATaskBegins) {
  for (const char* const far : {"203.0.113.9", "2001:db8::9"}) {
    SocketAddress address = to_sockaddr(ip(far), kTarget);
    const auto open = [&](int type) {
      vxlan::UniqueFd fd = open_socket(lab_.space("e4"), ip(far), type | SOCK_NONBLOCK, 0);
      (void)connect(fd.get(), address.get(), address.size);
      return fd;
    };
    const vxlan::UniqueFd stream = open(SOCK_STREAM);
    int error = 0;
    socklen_t size = sizeof error;
    EXPECT_EQ(getsockopt(stream.get(), SOL_SOCKET, SO_ERROR, &error, &size), 0);
    EXPECT_EQ(error, ENETUNREACH) << far << " " << strerror(error);
    EXPECT_EQ(send(open(SOCK_DGRAM).get(), "x", 1, 0), -1) << far;
  }
}

TEST_F(Ingress, WhatOnlyDatagramsNeedIsThereWithTheFirstPortOfTheirs) {
  planes_.clear();
  for (int host = 1; host <= 3; ++host) start(host);
  PublishedService service = *state_.services.find("web");
  std::erase_if(service.ports, [](const auto& port) { return port.protocol != IPPROTO_TCP; });
  state_.services = {std::move(service)};
  apply();
  const Task four(lab_.space("e4"), "four");
  const Task five(lab_.space("e5"), "five");
  const auto has_rules = [&] {
    return lab_.in("e5", "nft list ruleset").find("heard4") != std::string::npos;
  };
  EXPECT_FALSE(has_rules());
  const auto hear = [&](int type) {
    return Client(outside(), ip(host_address(1, Family::kV4)), type).hear().substr(5);
  };
  for (int i = 0; i < 8; ++i) EXPECT_EQ(hear(SOCK_STREAM), std::string(kClient4) + "\n");
  publish({4, 5});
  apply();
  EXPECT_TRUE(has_rules());
  for (int i = 0; i < 8; ++i) EXPECT_EQ(hear(SOCK_DGRAM), std::string(kClient4) + "\n");
}

// As the planes of one daemon do. Each namespace has its own generation of rules, and its own link.
TEST(Rules, AreListedByManyThreadsAtOnce) {
  Lab lab(1);
  const std::vector<vxlan::TableId> tables = {{vxlan::TableFamily::kInet, "x"}};
  std::vector<std::future<void>> threads;
  constexpr int kThreads = 4;
  for (int i = 0; i < kThreads; ++i) lab.add_namespace("n" + std::to_string(i));
  for (int i = 0; i < kThreads; ++i) {
    const std::string name = "n" + std::to_string(i);
    lab.in(name, "ip link add " + name + " type bridge");
    for (int j = 0; j <= i; ++j) lab.in(name, "nft add table inet t" + std::to_string(j));
    lab.in(name, "nft 'table inet x {chain y {iifname " + name + " accept;};}'");
  }
  for (int i = 0; i < kThreads; ++i) {
    threads.push_back(std::async(std::launch::async, [&, name = "n" + std::to_string(i)] {
      for (int round = 0; round < 500; ++round) {
        const auto listed = vxlan::list_rules(lab.space(name), tables);
        ASSERT_TRUE(listed.ok() && listed->find(name) != std::string::npos)
            << name << ": " << (listed.ok() ? *listed : listed.error().message);
      }
    }));
  }
}

}  // namespace
}  // namespace shoal::testing
