// Addresses of services in a real kernel: what a namespace on an overlay sends to a VIP reaches one
// of the service's tasks, on either host, and the task sees who sent it.
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <ctime>
#include <future>
#include <set>

#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "tests/netns/vip_fixture.h"
#include "worker/service/balance/balancer.h"
#include "worker/service/balance/engine.h"

namespace shoal::testing {
namespace {

using namespace vip_sockets;
using worker::VipChange;

TEST_F(Vips, ConnectionsAreSpreadEvenlyAndSeeTheClient) {
  for (const Ip& vip : {vip4_, vip6_}) {
    tasks_.clear();
    serve(vip, run_tasks(vip.family()));
    constexpr int kConnections = 2000;
    std::map<Ip, int> counts;
    for (int i = 0; i < kConnections; ++i) {
      const auto reached = connect_tcp(1, vip);
      ASSERT_TRUE(reached) << vip.str() << ", connection " << i;
      ASSERT_EQ(reached->client, address(1, vip.family()));
      ++counts[reached->task];
      EXPECT_TRUE(i != 0 || carries(*reached));
    }
    ASSERT_EQ(counts.size(), size_t{kTasks});
    for (const auto& [task, count] : counts) {
      // Five standard deviations of a fair draw are 97.
      EXPECT_NEAR(count, kConnections / kTasks, 97) << task.str();
    }
    const auto datagram = ask_udp(udp_client(1, vip));
    ASSERT_TRUE(datagram);
    EXPECT_EQ(datagram->client, address(1, vip.family()));
    EXPECT_TRUE(ping(space(1), vip)) << "a task answers for the VIP";
  }
}

TEST_F(Vips, ClientsBehindAGatewayAreBalancedToo) {
  constexpr int kLaptop = 9;
  const std::string laptop = Topology::space_name(kLaptop);
  const auto run = [&](const std::string& where, const std::string& script) {
    lab_.in(where, "sh -ec '" + script + "'");
  };
  lab_.add_namespace(laptop);
  run("e1", "ip link add tun0 up type veth peer name tun0 netns " + lab_.path(laptop));
  run("e1",
      "ip addr add 172.30.8.1/24 dev tun0; ip addr add fd08::1/64 dev tun0 nodad; "
      "sysctl -w net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1");
  run(laptop,
      "ip link set tun0 up; ip addr add 172.30.8.2/24 dev tun0; "
      "ip addr add fd08::2/64 dev tun0 nodad; ip route add default via 172.30.8.1; "
      "ip route add default via fd08::1");
  run("e2", "ip route add 172.30.8.0/24 via 10.0.1.10; ip route add fd08::/64 via fd00:1::10");
  for (const Ip& vip : {vip4_, vip6_}) {
    const Ip task = address(2, vip.family());
    tasks_.emplace_back(space(2), task);
    serve(vip, {task});
    ASSERT_TRUE(eventually([&] { return ping(space(kLaptop), task); }));
    const auto expect_client = [&](const Ip& client) {
      const auto flow = connect_tcp(kLaptop, vip);
      EXPECT_TRUE(flow && flow->client == client && carries(*flow)) << client.str();
      const auto datagram = ask_udp(udp_client(kLaptop, vip));
      EXPECT_TRUE(datagram && datagram->client == client) << client.str();
    };
    expect_client(ip(vip.is_v4() ? "172.30.8.2" : "fd08::2"));
    lab_.in("e1",
            "nft 'table inet vpn { chain out { type nat hook postrouting priority 100; masquerade; "
            "}; }'");
    expect_client(address(1, vip.family()));
    lab_.in("e1", "nft delete table inet vpn");
    serve(vip, {});
    EXPECT_EQ(refusal(kLaptop, vip), ECONNREFUSED);
  }
}

TEST_F(Vips, ANamespaceHasOneTaskAsLongAsThatRuns) {
  lead(2);
  tasks_.clear();
  std::vector<Ip> tasks = run_tasks(Family::kV4);
  const auto prefer = [&] { change({change_to(vip4_, tasks, {}, true)}); };
  const auto task_of = [&](int from) {
    std::set<Ip> reached;
    for (int i = 0; i < 20; ++i) {
      const auto flow = connect_tcp(from, vip4_);
      reached.insert(flow ? flow->task : Ip());
    }
    EXPECT_EQ(reached.size(), 1U);
    return *reached.begin();
  };
  prefer();
  const Ip first = task_of(1);
  EXPECT_TRUE(std::count(tasks.begin(), tasks.end(), first));
  // Others that leave are nothing to it, nor is another process.
  const std::vector<Ip> all = tasks;
  std::erase_if(tasks, [&](const Ip& task) { return task == (first == all[0] ? all[1] : all[0]); });
  prefer();
  EXPECT_EQ(task_of(1), first);
  balancer_.reset();
  start();
  lead(1);
  prefer();
  EXPECT_EQ(task_of(1), first);
  std::erase(tasks, first);
  prefer();
  EXPECT_NE(task_of(1), first);
  tasks = all;
  serve(vip4_, tasks);
  std::set<Ip> reached;
  for (int i = 0; i < 100; ++i) reached.insert(connect_tcp(1, vip4_)->task);
  EXPECT_EQ(reached.size(), all.size());
}

// tests/vm runs it where this kernel has none.
TEST_F(Vips, SctpReachesATaskThatSeesTheClient) {
  const vxlan::UniqueFd known(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, IPPROTO_SCTP));
  if (!known.valid()) GTEST_SKIP() << "this kernel has no SCTP";
  for (const Ip& vip : {vip4_, vip6_}) {
    const Ip task = address(2, vip.family());
    serve(vip, {task});
    const vxlan::UniqueFd server = open_socket(space(2), task, SOCK_STREAM, IPPROTO_SCTP);
    SocketAddress own = to_sockaddr(task, kPort);
    ASSERT_EQ(bind(server.get(), own.get(), own.size), 0) << strerror(errno);
    ASSERT_EQ(listen(server.get(), 1), 0);
    const vxlan::UniqueFd client =
        open_socket(space(1), vip, SOCK_STREAM | SOCK_NONBLOCK, IPPROTO_SCTP);
    SocketAddress to = to_sockaddr(vip, kPort);
    connect(client.get(), to.get(), to.size);
    ASSERT_TRUE(ready(server, POLLIN, 5 * kProbeTimeout)) << vip.str();
    sockaddr_storage peer{};
    socklen_t size = sizeof peer;
    Reached flow{task, {}, {}, {}};
    flow.at = vxlan::UniqueFd(
        accept4(server.get(), reinterpret_cast<sockaddr*>(&peer), &size, SOCK_CLOEXEC));
    EXPECT_EQ(ip_of(peer), address(1, vip.family()));
    char byte = 0;
    ASSERT_TRUE(ready(client, POLLOUT, kProbeTimeout));
    EXPECT_EQ(send(client.get(), "x", 1, MSG_NOSIGNAL), 1);
    ASSERT_TRUE(ready(flow.at, POLLIN, kProbeTimeout));
    EXPECT_EQ(recv(flow.at.get(), &byte, 1, 0), 1);
    EXPECT_EQ(byte, 'x');
  }
}

TEST_F(Vips, WithoutTasksAConnectionIsRefusedAtOnce) {
  for (const Ip& vip : {vip4_, vip6_}) {
    serve(vip, {});
    EXPECT_EQ(refusal(1, vip), ECONNREFUSED) << vip.str();
    tasks_.clear();
    serve(vip, run_tasks(vip.family()));
    EXPECT_TRUE(connect_tcp(1, vip)) << vip.str();
  }
}

TEST_F(Vips, ATaskReachesItselfByItsService) {
  lead(2);
  for (const Ip& vip : {vip4_, vip6_}) {
    tasks_.clear();
    const Ip own = address(2, vip.family());
    tasks_.emplace_back(space(2), own);
    serve(vip, {own});
    const auto reached = connect_tcp(2, vip);
    ASSERT_TRUE(reached) << vip.str();
    EXPECT_EQ(reached->client, own);
    EXPECT_TRUE(carries(*reached));
    EXPECT_TRUE(ask_udp(udp_client(2, vip))) << vip.str();
  }
}

TEST_F(Vips, ConnectionsDrainAndDatagramsGoElsewhere) {
  for (const Ip& vip : {vip4_, vip6_}) {
    tasks_.clear();
    std::vector<Ip> tasks = run_tasks(vip.family());
    serve(vip, tasks);
    const auto flow = connect_tcp(1, vip);
    ASSERT_TRUE(flow);
    // One that goes to the same task.
    vxlan::UniqueFd client;
    for (int i = 0; i < 200 && !client.valid(); ++i) {
      vxlan::UniqueFd asking = udp_client(1, vip);
      const auto asked = ask_udp(asking);
      ASSERT_TRUE(asked);
      if (asked->task == flow->task) client = std::move(asking);
    }
    ASSERT_TRUE(client.valid());
    EXPECT_EQ(ask_udp(client)->task, flow->task) << "a flow stays where it is";
    std::erase(tasks, flow->task);
    serve(vip, tasks);
    EXPECT_TRUE(carries(*flow)) << "the connection goes on";
    const auto moved = ask_udp(client);
    ASSERT_TRUE(moved);
    EXPECT_NE(moved->task, flow->task);
    for (int i = 0; i < 100; ++i) {
      const auto reached = connect_tcp(1, vip);
      ASSERT_TRUE(reached);
      ASSERT_NE(reached->task, flow->task) << "it gets no new connection";
    }
  }
}

// A busy client can reuse a port between the listing of the stale entries and their deletion.
TEST_F(Vips, DeletingAStaleEntrySparesANewConnectionFromTheSamePort) {
  constexpr uint16_t kSourcePort = 40000;
  auto conntrack = vxlan::NetfilterSocket::open(space(1));
  ASSERT_TRUE(conntrack.ok());
  for (const Ip& vip : {vip4_, vip6_}) {
    tasks_.clear();
    const std::vector<Ip> tasks = run_tasks(vip.family());
    serve(vip, {tasks[0]});
    {
      const auto old = connect_tcp(1, vip, kSourcePort);
      ASSERT_TRUE(old && carries(*old));
      const linger abort{1, 0};  // frees the port without TIME_WAIT
      ASSERT_EQ(setsockopt(old->from.get(), SOL_SOCKET, SO_LINGER, &abort, sizeof abort), 0);
    }
    const auto listed = conntrack->led_flows();
    ASSERT_TRUE(listed.ok());
    const auto stale = std::ranges::find(*listed, tasks[0], &vxlan::LedFlow::answered);
    ASSERT_NE(stale, listed->end());

    serve(vip, {tasks[1]});
    const auto fresh = connect_tcp(1, vip, kSourcePort);
    ASSERT_TRUE(fresh && carries(*fresh));
    serve(vip, {tasks[2]});  // Without its entry, the connection would go here.
    EXPECT_TRUE(conntrack->forget(*stale).ok());
    EXPECT_TRUE(carries(*fresh)) << vip.str();
  }
}

// Its host is gone, so the first packet was lost: the next one, a second later, goes elsewhere.
TEST_F(Vips, AConnectionBegunToAMissedNodeIsMadeElsewhere) {
  const std::vector<Ip> tasks = run_tasks(Family::kV4);
  const Ip lost = address(5);
  lab_.in("e5",
          "nft 'add table ip lost; add chain ip lost in { type filter hook input priority 0; "
          "policy drop; }'");
  serve(vip4_, {lost});
  const vxlan::UniqueFd client = open_socket(space(1), vip4_, SOCK_STREAM | SOCK_NONBLOCK, 0);
  SocketAddress to = to_sockaddr(vip4_, kPort);
  connect(client.get(), to.get(), to.size);
  EXPECT_FALSE(ready(client, POLLOUT, std::chrono::milliseconds(100)));
  serve(vip4_, {tasks[0], tasks[1]}, {lost});
  ASSERT_TRUE(ready(client, POLLOUT, 3 * kProbeTimeout));
  int error = 0;
  socklen_t size = sizeof error;
  getsockopt(client.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  EXPECT_EQ(error, 0);
}

TEST_F(Vips, AnotherProcessTakesTheTableOver) {
  const std::vector<Ip> tasks = run_tasks(Family::kV4);
  serve(vip4_, tasks);
  balancer_.reset();
  EXPECT_TRUE(connect_tcp(1, vip4_)) << "it needs no process";
  const std::string before = lab_.in("e1", "nft -a list ruleset");
  start();
  serve(vip4_, {tasks.rbegin(), tasks.rend()});
  lead(1);
  EXPECT_EQ(lab_.in("e1", "nft -a list ruleset"), before) << "nothing was to be changed";
  balancer_.reset();
  start();
  serve(vip4_, {tasks[1]});
  lead(1);
  const auto reached = connect_tcp(1, vip4_);
  ASSERT_TRUE(reached);
  EXPECT_EQ(reached->task, tasks[1]);
  balancer_.reset();
  start();
  lead(1, false);
  EXPECT_EQ(table(1), "") << "what was left of an endpoint that is gone goes";
}

TEST_F(Vips, WhatSomebodyElseChangesIsPutBack) {
  serve(vip4_, run_tasks(Family::kV4));
  const std::string before = lab_.in("e1", "nft list ruleset");
  for (const char* damage : {"flush ruleset", "flush chain inet shoal-vip ipv4-of-4",
                             "delete element inet shoal-vip size4 { 10.0.1.2 }",
                             "add element inet shoal-vip size4 { 10.0.1.77 : 0:4 }"}) {
    lab_.in("e1", std::string("nft '") + damage + "'");
    ASSERT_NE(lab_.in("e1", "nft list ruleset"), before);
    EXPECT_TRUE(eventually([&] { return lab_.in("e1", "nft list ruleset") == before; }))
        << damage << "\n"
        << lab_.in("e1", "nft list ruleset");
  }
}

TEST_F(Vips, APassChecksChangedNamespacesAndOneSlice) {
  constexpr size_t kNamespaces = 40;
  const auto engine = std::move(*worker::BalanceEngine::open());
  const VipChange served = change_to(vip4_, {address(2)});
  engine->change(std::span(&served, 1));
  for (size_t i = 0; i < kNamespaces; ++i) {
    const std::string name = "many" + std::to_string(i);
    const std::string path = lab_.add_namespace(name);
    const auto identity = lab_.space(name).identity();
    ASSERT_TRUE(engine->lead({path, 0, 0, identity.device, identity.inode}, {network_}).ok());
  }
  EXPECT_EQ(engine->pass(worker::Look::kEverywhere, true).checked, kNamespaces);
  EXPECT_EQ(engine->pass(worker::Look::kEverywhere, true).checked,
            worker::scan_slice_size(kNamespaces));
  const std::string before = lab_.in("many7", "nft list ruleset");
  lab_.in("many7", "nft flush ruleset");
  const auto pass = engine->pass(worker::Look::kStirred, true);
  EXPECT_EQ(pass.checked, 1U);
  EXPECT_EQ(pass.ops, 1U);
  EXPECT_EQ(lab_.in("many7", "nft list ruleset"), before);
}

TEST_F(Vips, NamespacesWithoutServicesAreLeftAlone) {
  EXPECT_EQ(table(1), "");
  serve(vip4_, {address(2)});
  EXPECT_NE(table(1), "");
  EXPECT_EQ(table(2), "");
  lead(1, false);
  EXPECT_EQ(table(1), "");
}

// What another backend costs does not depend on how many services there are.
TEST_F(Vips, AThousandServices) {
  constexpr int kServices = 1000;
  constexpr int kBackends = 10;
  const auto vip_of = [](int i) { return Ip::v4(0x0a010000U + static_cast<uint32_t>(i)); };
  const auto tasks_of = [](int i, int count) {
    std::vector<Ip> out;
    for (int k = 0; k < count; ++k) {
      out.push_back(Ip::v4(0x0a020000U + static_cast<uint32_t>(i * 20 + k)));
    }
    return out;
  };
  // Much of the work is the kernel's, which callgrind cannot count. The CPU time of the balancer's
  // thread includes that work, and leaves out the waits for a CPU.
  const auto cpu_nanoseconds = [&] {
    std::promise<int64_t> result;
    balancer_->change({}, [&] {
      timespec used{};
      clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
      result.set_value(used.tv_sec * 1'000'000'000 + used.tv_nsec);
    });
    return result.get_future().get();
  };
  const auto cost = [&] {
    std::vector<int64_t> costs;
    for (int round = 0; round < 101; ++round) {
      const int64_t before = cpu_nanoseconds();
      change({change_to(vip_of(0), tasks_of(0, kBackends + 1 - round % 2))});
      costs.push_back(cpu_nanoseconds() - before);
    }
    std::nth_element(costs.begin(), costs.begin() + 50, costs.end());
    return costs[50];
  };
  change({change_to(vip_of(0), tasks_of(0, kBackends))});
  const int64_t alone = cost();
  std::vector<VipChange> all;
  for (int i = 1; i < kServices; ++i) all.push_back(change_to(vip_of(i), tasks_of(i, kBackends)));
  change(all);
  // Far from linear; tests/bench measures it.
  EXPECT_LT(cost(), 20 * alone);
  lead(2);
  tasks_.emplace_back(space(2), address(2));
  serve(vip4_, {address(2)});
  EXPECT_TRUE(connect_tcp(1, vip4_));
}

}  // namespace
}  // namespace shoal::testing
