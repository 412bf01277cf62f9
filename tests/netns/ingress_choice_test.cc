// Ports that services publish: which of its tasks a host chooses for a client, and SCTP.
#include "tests/netns/ingress_lab.h"

namespace shoal::testing {
namespace {

// tests/vm runs it where this kernel has none.
TEST_F(Ingress, SctpIsLedAndSeesTheClient) {
  if (kinds().size() < 3) GTEST_SKIP() << "this kernel has no SCTP";
  publish({4});
  apply();
  const Task four(lab_.space("e4"), "four");
  for (int host = 1; host <= 3; ++host) {
    for (const Family family : {Family::kV4, Family::kV6}) {
      const Ip to = ip(host_address(host, family));
      const Ip own = ip(family == Family::kV4 ? kClient4 : kClient6);
      Client client(outside(), to, SOCK_STREAM, 0, own, IPPROTO_SCTP);
      EXPECT_EQ(client.hear(), "four " + own.str() + "\n") << host;
      client.say("there and back");
      EXPECT_EQ(client.hear(), "there and back") << host;
    }
  }
}

TEST_F(Ingress, AClientHasOneTaskByWhicheverHost) {
  const Task four(lab_.space("e4"), "four");
  const Task five(lab_.space("e5"), "five");
  std::map<int, std::string> first;
  const auto ask = [&](int client, int host) {
    const std::string own = "192.168.90." + std::to_string(client);
    const Ip to = ip(host_address(host, Family::kV4));
    std::string said = Client(outside(), to, SOCK_STREAM, 0, ip(own)).hear();
    EXPECT_NE(said.find(own), std::string::npos) << said;
    return said;
  };
  const auto prefer = [&](const std::vector<int>& tasks) {
    publish(tasks);
    PublishedService service = *state_.services.find("web");
    service.client_affinity = true;
    state_.services.put(std::move(service));
    apply();
  };
  prefer({4, 5});
  for (int client = 101; client <= 130; ++client) {
    lab_.in("fabric", "ip addr add 192.168.90." + std::to_string(client) + "/24 dev fab");
    first[client] = ask(client, 1);
    for (int round = 0; round < 6; ++round) EXPECT_EQ(ask(client, 1 + round % 3), first[client]);
  }
  const auto fours = std::count_if(
      first.begin(), first.end(), [](const auto& each) { return each.second.starts_with("four"); });
  EXPECT_GT(fours, 0);
  EXPECT_LT(fours, 30);
  // Who had the one that leaves comes back to it.
  prefer({5});
  for (const auto& [client, said] : first) EXPECT_TRUE(ask(client, 2).starts_with("five"));
  prefer({4, 5});
  for (const auto& [client, said] : first) EXPECT_EQ(ask(client, 3), said);
}

TEST_F(Ingress, APortWithAnAddressAnswersThereAlone) {
  const Task four(lab_.space("e4"), "four");
  publish({4});
  const auto publish_at = [&](const std::string& address) {
    PublishedService service = *state_.services.find("web");
    for (worker::IngressPort& port : service.ports) port.address = ip(address);
    state_.services.put(std::move(service));
    apply();
  };
  using Addresses = std::set<std::string>;
  const auto answering = [&](int type) {
    Addresses out;
    for (const std::string to :
         {"127.0.0.1", "192.168.90.11", "192.168.90.12", "fd90::11", "fd90::12"}) {
      const auto& from = to == "127.0.0.1" ? lab_.space("h1") : outside();
      const std::string said = Client(from, ip(to), type).hear();
      if (said.starts_with("four")) out.insert(to);
    }
    return out;
  };
  for (const std::string host : {"h1", "h2"}) {
    lab_.in(host, "sysctl -qw net.ipv4.icmp_ratelimit=0 net.ipv6.icmp.ratelimit=0");
  }
  for (const std::string address : {"127.0.0.1", "192.168.90.12", "fd90::11"}) {
    publish_at(address);
    for (const int type : {SOCK_STREAM, SOCK_DGRAM}) EXPECT_EQ(answering(type), Addresses{address});
  }
  publish_at("::");
  EXPECT_EQ(answering(SOCK_STREAM), (Addresses{"fd90::11", "fd90::12"}));

  // One that comes to a host later; at the others, the port is for whoever wants it.
  publish_at("192.168.90.50");
  lab_.in("h3", "ip addr add 192.168.90.50/24 dev eth0");
  EXPECT_TRUE(Client(outside(), ip("192.168.90.50"), SOCK_STREAM).hear().starts_with("four"));
  const Ip own = ip(host_address(3, Family::kV4));
  const vxlan::UniqueFd other = open_socket(lab_.space("h3"), own, SOCK_STREAM | SOCK_NONBLOCK, 0);
  SocketAddress address = to_sockaddr(own, kPublished);
  ASSERT_EQ(bind(other.get(), address.get(), address.size), 0);
  ASSERT_EQ(listen(other.get(), 1), 0);
  const Client client(outside(), own, SOCK_STREAM);
  EXPECT_TRUE(
      eventually([&] { return vxlan::UniqueFd(accept(other.get(), nullptr, nullptr)).valid(); }));
}

TEST_F(Ingress, AHostPrefersItsOwnTasksWhereItIsTold) {
  const Task four(lab_.space("e4"), "four");
  const Task five(lab_.space("e5"), "five");
  for (int host = 1; host <= 3; ++host) {
    IngressState state = state_of(host);
    PublishedService service = *state.services.find("web");
    for (worker::IngressPort& port : service.ports) port.prefer_local = true;
    if (host != 1) service.local = {address(host + 2, "10.0.0."), address(host + 2, "fd00:1::")};
    state.services.put(std::move(service));
    EXPECT_TRUE(set(host, std::move(state)).failures().empty());
    std::set<std::string> answers;
    for (int i = 0; i < 60; ++i) {
      const int type = i % 2 == 0 ? SOCK_STREAM : SOCK_DGRAM;
      const Ip to = ip(host_address(host, i % 4 < 2 ? Family::kV4 : Family::kV6));
      answers.insert(Client(outside(), to, type).hear().substr(0, 4));
    }
    const std::set<std::string> wanted[] = {{"four", "five"}, {"four"}, {"five"}};
    EXPECT_EQ(answers, wanted[host - 1]) << host;
  }
}

}  // namespace
}  // namespace shoal::testing
