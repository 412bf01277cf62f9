// Ports that services publish: whoever asks whichever host, and what happens meanwhile.
#include "tests/netns/allocated_bytes.h"
#include "tests/netns/ingress_lab.h"
#include "worker/host/hostnet/host_plane.h"

namespace shoal::testing {
namespace {

TEST_F(Ingress, EveryHostAnswersAndTasksSeeTheClient) {
  const Task four(lab_.space("e4"), "four");
  const Task five(lab_.space("e5"), "five");
  std::map<std::string, int> answers;
  for (int round = 0; round < 84; ++round) {  // 1,008 requests
    for (int host = 1; host <= 3; ++host) {
      for (const Family family : {Family::kV4, Family::kV6}) {
        for (const int type : {SOCK_STREAM, SOCK_DGRAM}) {
          const std::string client = family == Family::kV4 ? kClient4 : kClient6;
          const std::string said = Client(outside(), ip(host_address(host, family)), type).hear();
          ASSERT_TRUE(said == "four " + client + "\n" || said == "five " + client + "\n")
              << said << " from host " << host << ", round " << round;
          ++answers[std::to_string(host) + " " + said];
        }
      }
    }
  }
  // Each task by each host, in each family; drawn at random, a quarter of the half is never missed.
  EXPECT_EQ(answers.size(), 12U);
  for (const auto& [who, times] : answers) EXPECT_GT(times, 42) << who;
}

TEST_F(Ingress, AClientMayUseOnePortForSeveralHosts) {
  publish({4});
  apply();
  const Task four(lab_.space("e4"), "four");
  for (const Family family : {Family::kV4, Family::kV6}) {
    for (const int type : {SOCK_STREAM, SOCK_DGRAM}) {
      std::vector<std::unique_ptr<Client>> clients;
      for (int host = 1; host <= 3; ++host) {
        const Ip to = ip(host_address(host, family));
        clients.push_back(std::make_unique<Client>(outside(), to, type, 45678));
      }
      const std::string client = family == Family::kV4 ? kClient4 : kClient6;
      for (const auto& each : clients) EXPECT_EQ(each->hear(), "four " + client + "\n");
      if (type != SOCK_STREAM) continue;
      for (size_t i = 0; i < clients.size(); ++i) clients[i]->say(std::to_string(i));
      for (size_t i = 0; i < clients.size(); ++i) EXPECT_EQ(clients[i]->hear(), std::to_string(i));
    }
  }
}

// Managers avoid what hosts have routes of their own to, not what is behind a default route.
TEST_F(Ingress, AClientMayHaveAnAddressOfTheIngressNetworksSubnet) {
  const Task four(lab_.space("e4"), "four");
  publish({4});
  apply();
  lab_.in("fabric", "ip addr add 10.0.0.77/32 dev fab");
  lab_.in("fabric", "ip addr add fd00:1::77/128 dev fab nodad");
  for (int host = 1; host <= 3; ++host) {
    lab_.in(lab_.host_name(host), std::string("ip route add default via ") + kClient4);
    lab_.in(lab_.host_name(host), std::string("ip route add default via ") + kClient6);
    for (const std::string client : {"10.0.0.77", "fd00:1::77"}) {
      const Ip to = ip(host_address(host, ip(client).family()));
      for (const int type : {SOCK_STREAM, SOCK_DGRAM}) {
        ASSERT_EQ(Client(outside(), to, type, 0, ip(client)).hear(), "four " + client + "\n")
            << host;
      }
    }
  }
}

TEST_F(Ingress, VxlanIsNotRoutedByTheMarkOfWhatItCarries) {
  const Task four(lab_.space("e4"), "four");
  publish({4});
  state_.subnets.push_back(prefix("192.168.90.12/32"));  // the task's host
  apply();
  const auto is_answered = [&](const vxlan::NamespaceFd& from) {
    return Client(from, ip(host_address(1, Family::kV4)), SOCK_STREAM).hear().starts_with("four ");
  };
  EXPECT_TRUE(is_answered(outside()));
  EXPECT_TRUE(is_answered(lab_.space("h1")));
  lab_.in_overlay(1, network_, "nft flush ruleset");
  EXPECT_TRUE(eventually([&] { return is_answered(outside()); }));
}

TEST_F(Ingress, TheHostItselfAsksToo) {
  publish({4});
  apply();
  const Task four(lab_.space("e4"), "four");
  for (int host = 1; host <= 3; ++host) {
    const auto& space = lab_.space(lab_.host_name(host));
    const std::string own = host_address(host, Family::kV4);
    for (const int type : {SOCK_STREAM, SOCK_DGRAM}) {
      for (const std::string& to : {std::string("127.0.0.1"), own}) {
        EXPECT_EQ(Client(space, ip(to), type).hear(), "four " + own + "\n") << host << " " << to;
      }
    }
    EXPECT_EQ(Client(space, ip("::1"), SOCK_STREAM).hear(), "four " + own + "\n");
    const std::string own6 = host_address(host, Family::kV6);
    EXPECT_EQ(Client(space, ip(own6), SOCK_STREAM).hear(), "four " + own6 + "\n");
  }
}

TEST_F(Ingress, ATaskThatLeavesDrains) {
  publish({4});
  apply();
  const Task four(lab_.space("e4"), "four");
  const Task five(lab_.space("e5"), "five");
  const Ip host = ip(host_address(1, Family::kV4));
  Client connection(outside(), host, SOCK_STREAM);
  Client flow(outside(), host, SOCK_DGRAM);
  EXPECT_EQ(connection.hear(), std::string("four ") + kClient4 + "\n");
  EXPECT_EQ(flow.hear(), std::string("four ") + kClient4 + "\n");
  publish({5});
  apply();
  connection.say("still there");
  EXPECT_EQ(connection.hear(), "still there");
  flow.say("x");
  EXPECT_EQ(flow.hear(), std::string("five ") + kClient4 + "\n");
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(Client(outside(), host, SOCK_STREAM).hear(), std::string("five ") + kClient4 + "\n");
  }
}

TEST_F(Ingress, WhatALostTaskDidNotAnswerGoesToAnother) {
  const Task four(lab_.space("e4"), "four");
  lab_.in("e5", "nft 'table inet x {chain y {type filter hook input priority 0; policy drop;};}'");
  // Each retransmitted SYN renews a stale conntrack entry, so waiting alone never helps a client.
  const auto ask = [this](Family family) {
    return Client(outside(), ip(host_address(1, family)), SOCK_STREAM, 0, {}, 0, 60).hear();
  };
  std::vector<std::future<std::string>> clients;
  for (int i = 0; i < 32; ++i) {
    clients.push_back(std::async(std::launch::async, ask, i < 16 ? Family::kV4 : Family::kV6));
  }
  ASSERT_TRUE(std::any_of(clients.begin(), clients.end(), [](const auto& each) {
    return each.wait_for(std::chrono::milliseconds(50)) != std::future_status::ready;
  }));
  publish({4}, {5});
  apply();
  for (auto& client : clients) EXPECT_EQ(client.get().substr(0, 5), "four ");
}

TEST_F(Ingress, WhoNeverStopsSendingDatagramsFollowsThePortAndItsTasks) {
  const Task four(lab_.space("e4"), "four");
  const Task five(lab_.space("e5"), "five");
  ASSERT_TRUE(set(1, {}).failures().empty());
  lab_.in("h1", "nft 'table inet x {chain y {type filter hook input priority 0; ct state new;};}'");
  const auto hear = [&] {
    return Client(outside(), ip(host_address(1, Family::kV4)), SOCK_DGRAM, 5140).hear();
  };
  const auto restart = [&] {
    planes_.erase(1);
    start(1);
    apply();
  };
  EXPECT_EQ(hear(), strerror(ECONNREFUSED));
  publish({4});
  restart();
  EXPECT_EQ(hear(), std::string("four ") + kClient4 + "\n") << "it began before the port did";
  publish({4, 5});
  for (int i = 0; i < 8; ++i) {
    restart();
    EXPECT_EQ(hear().substr(0, 5), "four ") << "it stays";
  }
  publish({5});
  restart();
  EXPECT_EQ(hear().substr(0, 5), "five ") << "its task left while no daemon ran";
  // A firewall is loaded that flushes all else; one datagram comes before the repair.
  lab_.in("h1", "nft 'flush table inet shoal-ingress'");
  (void)Client(outside(), ip(host_address(1, Family::kV4)), SOCK_DGRAM, 5141).hear();
  EXPECT_TRUE(eventually([&] {
    Client late(outside(), ip(host_address(1, Family::kV4)), SOCK_DGRAM, 5141);
    return late.hear().starts_with("five ");
  }));
  // Something keeps the kernel translating.
  lab_.in("h1", "nft 'table inet z {chain y {type nat hook prerouting priority 0;};}'");
  ASSERT_TRUE(set(1, {}).failures().empty());
  EXPECT_EQ(hear(), strerror(ECONNREFUSED));
}

TEST_F(Ingress, TheGateFollowsItsNetworksMtu) {
  publish({4});
  apply();
  const Task four(lab_.space("e4"), "four");
  const auto gate = [&](const std::string& field) {
    return lab_.in("h1", "ip -j link show shoal_ingress | jq '.[0]." + field + "'");
  };
  const std::string index = gate("ifindex");
  for (const uint32_t mtu : {1350, 1450}) {
    topology_.networks[0].underlay_mtu = mtu + 50;
    topology_.apply(3);
    EXPECT_TRUE(eventually([&] { return gate("mtu") == std::to_string(mtu) + "\n"; })) << mtu;
    EXPECT_EQ(gate("ifindex"), index);
    Client client(outside(), ip(host_address(1, Family::kV4)), SOCK_STREAM);
    EXPECT_EQ(client.hear().substr(0, 5), "four ");
  }
}

TEST_F(Ingress, WithoutATaskItIsRefusedAtOnce) {
  publish({});
  apply();
  for (const Family family : {Family::kV4, Family::kV6}) {
    for (const int type : {SOCK_STREAM, SOCK_DGRAM}) {
      EXPECT_EQ(Client(outside(), ip(host_address(2, family)), type).hear(), "Connection refused");
    }
  }
  // Column 13 is RetransSegs, for both families. The UDP clients send only once.
  EXPECT_EQ(lab_.in("fabric", "awk '/^Tcp: [0-9]/ {print $13}' /proc/net/snmp"), "0\n")
      << "The first SYN must be refused.";
}

TEST_F(Ingress, APortInUseStaysWhereItIs) {
  const Task four(lab_.space("e4"), "four");
  const Ip host = ip(host_address(2, Family::kV4));
  publish({});
  state_.services = {};
  apply();
  vxlan::UniqueFd other = open_socket(lab_.space("h2"), host, SOCK_STREAM, 0);
  SocketAddress address = to_sockaddr(Ip(), kPublished);
  ASSERT_EQ(bind(other.get(), address.get(), address.size), 0);
  ASSERT_EQ(listen(other.get(), 8), 0);
  publish({4});
  const auto failures = set(2, state_of(2)).failures();
  ASSERT_EQ(failures.size(), 1U);
  EXPECT_NE(failures.begin()->find("port 8080/tcp is already in use"), std::string::npos)
      << *failures.begin();
  {
    // The client ends first, or the port would be in use for a minute more.
    auto client = std::make_unique<Client>(outside(), host, SOCK_STREAM);
    const vxlan::UniqueFd taken(accept4(other.get(), nullptr, nullptr, SOCK_CLOEXEC));
    EXPECT_TRUE(taken.valid());
    client.reset();
    char byte = 0;
    EXPECT_EQ(recv(taken.get(), &byte, 1, 0), 0);
  }
  // UDP is nobody's; and when the other ends, the port is led.
  EXPECT_EQ(Client(outside(), host, SOCK_DGRAM).hear(), std::string("four ") + kClient4 + "\n");
  other = vxlan::UniqueFd();
  EXPECT_TRUE(eventually([&] {
    return Client(outside(), host, SOCK_STREAM).hear() == std::string("four ") + kClient4 + "\n";
  }));
}

// Swarm's routing mesh holds a port with a socket, and translates its flows to another namespace.
TEST_F(Ingress, AReleasedPortAndItsDatagramFlowsAreTakenOverWithoutAFullPass) {
  const Task four(lab_.space("e4"), "four");
  const Ip host = ip(host_address(1, Family::kV4));
  const auto hear = [&] { return Client(outside(), host, SOCK_DGRAM, 5140).hear(); };
  ASSERT_TRUE(set(1, {}).failures().empty());
  planes_.erase(1);
  start(1, std::chrono::hours(1));
  vxlan::UniqueFd other = open_socket(lab_.space("h1"), host, SOCK_DGRAM, 0);
  SocketAddress address = to_sockaddr(Ip(), kPublished);
  ASSERT_EQ(bind(other.get(), address.get(), address.size), 0);
  lab_.in("h1",
          "nft 'table ip x {chain y {type nat hook prerouting priority -100; "
          "udp dport 8080 redirect to :9;};}'");
  EXPECT_EQ(hear(), strerror(ECONNREFUSED));
  publish({4});
  ASSERT_EQ(set(1, state_of(1)).failures().size(), 1U);
  lab_.in("h1", "nft flush chain ip x y");
  other = vxlan::UniqueFd();
  EXPECT_TRUE(eventually([&] { return hear() == std::string("four ") + kClient4 + "\n"; }));
}

TEST_F(Ingress, ARestartAndDamageAreNoLoss) {
  publish({4});
  apply();
  const Task four(lab_.space("e4"), "four");
  const Ip host = ip(host_address(1, Family::kV4));
  const std::string answer = std::string("four ") + kClient4 + "\n";
  Client connection(outside(), host, SOCK_STREAM);
  EXPECT_EQ(connection.hear(), answer);
  planes_.clear();
  EXPECT_EQ(Client(outside(), host, SOCK_STREAM).hear(), answer) << "nobody is needed";
  for (int each = 1; each <= 3; ++each) {
    start(each);
    IngressState early = state_of(each);  // that knows no gate but its own
    early.gates = {gates_[static_cast<size_t>(each) - 1]};
    early.complete = false;
    EXPECT_TRUE(set(each, std::move(early)).failures().empty());
  }
  EXPECT_EQ(Client(outside(), host, SOCK_STREAM).hear(), answer);
  apply();
  connection.say("on");
  EXPECT_EQ(connection.hear(), "on");
  EXPECT_EQ(Client(outside(), host, SOCK_STREAM).hear(), answer);
  lab_.in("h1", "nft flush ruleset");
  lab_.in("h1", "ip link del shoal_ingress");
  lab_.in("e4", "nft delete table inet shoal-ingress");
  EXPECT_TRUE(eventually([&] { return Client(outside(), host, SOCK_STREAM).hear() == answer; }));
}

TEST_F(Ingress, AHostThatForwardedNothingDoesSoForThisAlone) {
  publish({4});
  apply();
  const Task four(lab_.space("e4"), "four");
  const auto forwards = [&] { return lab_.in("h1", "sysctl -n net.ipv4.ip_forward") == "1\n"; };
  lab_.in("h1", "sysctl -qw net.ipv4.ip_forward=0");
  worker::HostPlaneOptions options;
  options.run_dir = lab_.run_dir(1);
  options.host_namespace = lab_.path("h1");
  options.full_pass_interval = std::chrono::milliseconds(300);
  const auto plane = worker::HostPlane::start(std::move(options));
  ASSERT_TRUE(plane.ok()) << plane.error().message;
  (*plane)->set_state({}, nullptr);
  EXPECT_TRUE(eventually(forwards));
  const std::string answer = std::string("four ") + kClient4 + "\n";
  EXPECT_EQ(Client(outside(), ip(host_address(1, Family::kV4)), SOCK_STREAM).hear(), answer);
  // From one neighbour to another it does not.
  lab_.in("h2", "ip route add 198.51.100.1 via 192.168.90.11");
  lab_.in("h3", "ip addr add 198.51.100.1/32 dev lo");
  lab_.in("h1", "ip route add 198.51.100.1 via 192.168.90.13");
  EXPECT_FALSE(ping(lab_.space("h2"), ip("198.51.100.1"), 84, std::chrono::milliseconds(300)));
  EXPECT_TRUE(set(1, {}).failures().empty());
  EXPECT_TRUE(eventually([&] { return !forwards(); }));
  // The table restricts forwarding, so it is removed only after forwarding is disabled.
  const auto tables = [&] { return lab_.in("h1", "nft list tables"); };
  const std::string overlay_tables = "table inet shoal-vxlan\ntable inet shoal-untracked\n";
  EXPECT_TRUE(eventually([&] { return tables() == overlay_tables; })) << tables();
}

TEST_F(Ingress, OneTaskMoreCostsTheSameBesideAThousandServices) {
  // The allocations of all threads count, and one pass of another plane can outlast all the rounds.
  planes_.clear();
  for (int host = 1; host <= 3; ++host) lab_.stop_daemon(host);
  start(1, std::chrono::hours(1));
  const auto service = [](int number, int tasks) {
    const std::string id = std::to_string(100000 + number);
    PublishedService out{id, id, {{IPPROTO_TCP, static_cast<uint16_t>(10000 + number), 80}}, {}};
    for (int i = 0; i < tasks; ++i) {
      out.backends.push_back(Ip::v4(0x0a000000U + static_cast<uint32_t>(number * 32 + i)));
    }
    return out;
  };
  const auto cost = [&] {
    // The loopback relay takes the new ports on its own thread, after the pass has returned.
    EXPECT_TRUE(set(1, state_of(1)).failures().empty());
    const std::string ports = std::to_string(state_.services.size()) + "\n";
    EXPECT_TRUE(eventually([&] { return lab_.in("h1", "ss -Hltn6 | wc -l") == ports; }));
    // A kernel notification can add to a round. Adding a task and removing one differ in cost, so
    // a round has both.
    std::vector<uint64_t> rounds;
    for (int i = 0; i < 51; ++i) {
      uint64_t bytes = 0;
      for (const int tasks : {11, 10}) {
        state_.services.put(service(0, tasks));
        const uint64_t before = allocated_bytes();
        EXPECT_TRUE(set(1, state_of(1)).failures().empty());
        bytes += allocated_bytes() - before;
      }
      rounds.push_back(bytes);
    }
    std::sort(rounds.begin(), rounds.end());
    return rounds[rounds.size() / 2];
  };
  state_.services = {service(0, 10)};
  const uint64_t few = cost();
  for (int number = 1; number < 1000; ++number) state_.services.put(service(number, 10));
  const uint64_t many = cost();
  EXPECT_GT(few, 0U);
  EXPECT_LE(many, few + few / 10);
}

TEST_F(Ingress, NothingIsLeftWithoutServices) {
  const auto trace = [&](const std::string& name) {
    return lab_.in(name, "ip rule") + lab_.in(name, "ip -6 rule") +
           lab_.in(name, "nft list tables");
  };
  EXPECT_NE(trace("h2").find("8353"), std::string::npos);
  for (int host = 1; host <= 3; ++host) EXPECT_TRUE(set(host, {}).failures().empty());
  for (const char* name : {"h1", "h2", "h3", "e4", "e5"}) {
    EXPECT_EQ(trace(name).find("835"), std::string::npos) << name;
    EXPECT_EQ(trace(name).find("shoal-ingress"), std::string::npos) << name;
    EXPECT_EQ(trace(name).find("shoal-heard"), std::string::npos) << name;
  }
  EXPECT_EQ(lab_.in("h1", "ip link").find("shoal_ingress"), std::string::npos);
  EXPECT_EQ(lab_.in_overlay(1, network_, "nft list tables"), "table bridge shoal-guard\n");
}

}  // namespace
}  // namespace shoal::testing
