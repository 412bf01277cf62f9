// When a backend leaves, conntrack is dumped only in the namespaces that have connected to it, and
// the same entries are deleted as after a dump in every namespace.
#include <algorithm>
#include <random>

#include "tests/netns/ingress_lab.h"
#include "tests/netns/vip_fixture.h"
#include "vxlan/filter/dnat_record.h"
#include "worker/service/balance/engine.h"

namespace shoal::testing {
namespace stale_flows_test {

uint64_t dumps_during(const std::function<void()>& work) {
  const uint64_t before = vxlan::NetfilterSocket::conntrack_dumps();
  work();
  return vxlan::NetfilterSocket::conntrack_dumps() - before;
}

// The test drives the engine itself, so that no periodic pass runs in between.
class VipFlows : public vip_sockets::Vips {
 protected:
  using Flows = std::map<Bytes, vxlan::LedFlow>;

  VipFlows() {
    lead(1, false);
    balancer_.reset();
    restart();
  }

  void restart() {
    engine_ = std::move(*worker::BalanceEngine::open());
    slots_.clear();
  }
  void attach(int endpoint) { EXPECT_TRUE(engine_->lead(ref(endpoint), {network_}).ok()); }
  void set(const Ip& vip, std::vector<Ip> tasks, std::vector<Ip> missing = {}) {
    const worker::VipChange change = change_to(vip, std::move(tasks), std::move(missing));
    engine_->change({&change, 1});
  }
  void expire() {
    for (int i = 0; i < 2; ++i)
      EXPECT_FALSE(engine_->pass(worker::Look::kEverywhere, true).failed());
  }
  void lose(const Ip& task) { engine_->reset_flows({{network_, {task}}}); }
  // Goes through all that happens to a task in a rolling update, and returns the number of dumps.
  uint64_t replace(const Ip& vip, const Ip& task, const Ip& successor) {
    return dumps_during([&] {
      set(vip, {successor});
      expire();
      lose(task);
    });
  }
  Flows all_flows() const {
    Flows out;
    const auto listed = vxlan::NetfilterSocket::open(space(1))->led_flows();
    EXPECT_TRUE(listed.ok());
    for (const vxlan::LedFlow& flow : *listed) out.emplace(flow.key, flow);
    return out;
  }

  std::unique_ptr<worker::BalanceEngine> engine_;
};

TEST_F(VipFlows, OnlyTheClientsOfABackendDumpConntrack) {
  for (int endpoint = 1; endpoint <= 3; ++endpoint) attach(endpoint);
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Ip vip = family == Family::kV4 ? vip4_ : vip6_;
    const Ip other = vip.plus(1);
    tasks_.clear();
    const std::vector<Ip> tasks = run_tasks(family);
    set(vip, {tasks[2]});
    set(other, {tasks[3]});
    std::vector<std::optional<vip_sockets::Reached>> open;
    for (int client = 1; client <= 3; ++client) {
      ASSERT_TRUE(open.emplace_back(connect_tcp(client, other)));
    }
    EXPECT_EQ(replace(vip, tasks[2], tasks[1]), 0U) << "all three have other connections";
    ASSERT_TRUE(open.emplace_back(connect_tcp(1, vip)));
    // One dump looks for UDP flows, and the other deletes the connection of the lost task.
    EXPECT_EQ(replace(vip, tasks[1], tasks[0]), 2U);
    EXPECT_EQ(replace(vip, tasks[0], tasks[1]), 0U);
    EXPECT_EQ(replace(vip, tasks[1], tasks[0]), 0U) << "its successor at that address was not used";
    EXPECT_TRUE(carries(*open.front()));
    set(other, {});
    lose(tasks[3]);
  }
}

TEST_F(VipFlows, TheSameEntriesGoAsAfterACompleteDump) {
  const std::vector<Ip> tasks = run_tasks(Family::kV4);
  // Connections to this task stay unanswered.
  lab_.in("e5", "nft 'table ip x { chain in { type filter hook input priority 0; drop; }; }'");
  std::mt19937 random(1);
  std::set<Ip> serving;
  std::set<Ip> draining;
  size_t deleted = 0;
  const auto expect_deleted = [&](const auto& is_stale, const std::function<void()>& action) {
    Flows expected = all_flows();
    deleted += std::erase_if(expected, [&](const auto& item) { return is_stale(item.second); });
    action();
    EXPECT_TRUE(std::ranges::equal(expected, all_flows(), {}, &Flows::value_type::first,
                                   &Flows::value_type::first));
  };
  attach(1);
  for (int step = 0; step < 80; ++step) {
    SCOPED_TRACE("step " + std::to_string(step));
    const Ip task = tasks[random() % tasks.size()];
    const auto kind = random() % 8;
    if (kind < 3) {
      serving.insert(task);
      set(vip4_, {serving.begin(), serving.end()});
      const int type = random() % 2 == 0 ? SOCK_STREAM : SOCK_DGRAM;
      const vxlan::UniqueFd fd = open_socket(space(1), vip4_, type | SOCK_NONBLOCK, 0);
      SocketAddress to = to_sockaddr(vip4_, vip_sockets::kPort);
      (void)connect(fd.get(), to.get(), to.size);
      // Closing the socket afterwards stops an unanswered SYN from being sent again.
      if (vip_sockets::ready(fd, POLLOUT, std::chrono::milliseconds(200))) {
        send(fd.get(), "x", 1, MSG_NOSIGNAL);
      }
    } else if (kind < 5 && serving.erase(task) != 0) {
      const bool missing = random() % 3 == 0;
      if (!missing) draining.insert(task);
      expect_deleted(
          [&](const vxlan::LedFlow& flow) {
            return flow.answered == task &&
                   (flow.protocol == IPPROTO_UDP || (missing && !flow.settled));
          },
          [&] { set(vip4_, {serving.begin(), serving.end()}, std::vector<Ip>(missing, task)); });
    } else if (kind == 5) {
      expect_deleted(
          [&](const vxlan::LedFlow& flow) {
            return !flow.settled && draining.contains(flow.answered);
          },
          [&] { expire(); });
      draining.clear();
    } else if (kind == 6 && !serving.contains(task)) {
      expect_deleted([&](const vxlan::LedFlow& flow) { return flow.answered == task; },
                     [&] { lose(task); });
    } else if (kind == 7) {
      restart();
      draining.clear();
      set(vip4_, {serving.begin(), serving.end()});
      attach(1);
    }
  }
  EXPECT_GE(deleted, 10U);
}

// Up to release 0.3.0, the table had no DNAT record.
TEST_F(VipFlows, TheTableOfAnEarlierReleaseIsTakenOverWithItsFlows) {
  const std::vector<Ip> tasks = run_tasks(Family::kV4);
  attach(1);
  set(vip4_, {tasks[0]});
  lab_.in("e1",
          "nft 'delete chain inet shoal-vip record_in; delete chain inet shoal-vip record_out; "
          "delete set inet shoal-vip dnat4; delete set inet shoal-vip dnat6; "
          "delete counter inet shoal-vip dnat_unrecorded'");
  const auto connection = connect_tcp(1, vip4_);
  const vxlan::UniqueFd datagrams = udp_client(1, vip4_);
  ASSERT_TRUE(connection && ask_udp(datagrams));
  restart();
  set(vip4_, {tasks[0], tasks[1]});
  attach(1);
  EXPECT_TRUE(carries(*connection));
  set(vip4_, {tasks[1]});
  EXPECT_TRUE(carries(*connection));
  const auto moved = ask_udp(datagrams);
  EXPECT_TRUE(moved && moved->task == tasks[1]);
  lose(tasks[0]);
  EXPECT_FALSE(carries(*connection));
}

TEST_F(VipFlows, AFullOrFlushedRecordHidesNoFlow) {
  const std::vector<Ip> tasks = run_tasks(Family::kV4);
  attach(1);
  set(vip4_, {tasks[0]});
  const vxlan::UniqueFd first = udp_client(1, vip4_);
  ASSERT_TRUE(ask_udp(first));
  lab_.in("e1", "nft flush set inet shoal-vip dnat4");
  expire();
  set(vip4_, {tasks[1]});
  const auto moved = ask_udp(first);
  EXPECT_TRUE(moved && moved->task == tasks[1]);

  set(vip4_, {tasks[2]});
  std::vector<vxlan::ElementChange> filling;
  filling.reserve(0xffff);
  for (uint32_t i = 0; i < 0xffff; ++i) {
    filling.push_back({true, vxlan::dnat_record_element(Ip::v4(0x0b000000 + i))});
  }
  ASSERT_TRUE(vxlan::NetfilterSocket::open(space(1))->change(vxlan::kVipTable, filling).ok());
  const vxlan::UniqueFd second = udp_client(1, vip4_);
  ASSERT_TRUE(ask_udp(second));
  set(vip4_, {tasks[3]});
  const auto moved_again = ask_udp(second);
  EXPECT_TRUE(moved_again && moved_again->task == tasks[3]);
}

using MeshFlows = Ingress;

TEST_F(MeshFlows, OnlyAHostThatForwardedToATaskDumpsConntrack) {
  const Task four(lab_.space("e4"), "four");
  const Task five(lab_.space("e5"), "five");
  const auto replace = [&](int task, int successor) {
    return dumps_during([&] {
      publish({successor});
      apply();
      state_.lost = {address(task, "10.0.0."), address(task, "fd00:1::")};
      apply();
      state_.lost.clear();
    });
  };
  replace(5, 4);  // A host that had entries before the table needs one dump.
  std::vector<Client> open;
  for (int host = 1; host <= 3; ++host) {
    open.emplace_back(outside(), ip(host_address(host, Family::kV4)), SOCK_STREAM);
    EXPECT_EQ(open.back().hear().substr(0, 5), "four ");
  }
  publish({4, 5});
  apply();
  EXPECT_EQ(replace(5, 4), 0U);
  publish({5});
  apply();
  Client flow(outside(), ip(host_address(1, Family::kV4)), SOCK_DGRAM);
  EXPECT_EQ(flow.hear().substr(0, 5), "five ");
  EXPECT_EQ(replace(5, 4), 1U);
  flow.say("x");
  EXPECT_EQ(flow.hear().substr(0, 5), "four ");
}

}  // namespace stale_flows_test
}  // namespace shoal::testing
