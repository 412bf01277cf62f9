// The routing mesh with as many backends as a large cluster has.
#include <linux/neighbour.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>

#include <functional>

#include "tests/netns/ingress_lab.h"
#include "vxlan/filter/elements.h"
#include "vxlan/netlink/marked_route.h"
#include "vxlan/netlink/socket.h"

namespace shoal::testing {
namespace {

class MeshScale : public Ingress {
 protected:
  // The service gets this many dual-stack backends, which h1 sends to the MAC of e4.
  IngressState with_backends(int count) {
    std::vector<int> tasks;
    tasks.reserve(count);
    for (int i = 0; i < count; ++i) tasks.push_back(10 + i);
    publish(tasks);
    IngressState state = state_of(1);
    for (const Ip& backend : service_backends(tasks))
      state.neighbours.insert_sorted({backend, mac(4)});
    return state;
  }

  static std::vector<Ip> service_backends(const std::vector<int>& tasks) {
    std::vector<Ip> out;
    for (const char* const net : {"10.0.0.", "fd00:1::"}) {
      for (const int task : tasks) out.push_back(address(task, net));
    }
    return out;
  }

  void restart_without_periodic_passes() {
    planes_.erase(1);
    auto plane = IngressPlane::start({.run_dir = lab_.run_dir(1),
                                      .host_namespace = lab_.path("h1"),
                                      .full_pass_interval = std::chrono::hours(1)});
    ASSERT_TRUE(plane.ok()) << plane.error().message;
    planes_[1] = std::move(*plane);
  }

  static int count_notifications(const vxlan::NetlinkMonitor& monitor,
                                 const std::function<bool(const nlmsghdr*)>& counts) {
    int count = 0;
    alignas(nlmsghdr) std::array<uint8_t, 65536> buffer{};
    for (ssize_t size = 0;
         (size = recv(monitor.fd(), buffer.data(), buffer.size(), MSG_DONTWAIT)) > 0;) {
      for (ssize_t at = 0; at < size;) {
        const auto* const message = reinterpret_cast<const nlmsghdr*>(buffer.data() + at);
        count += counts(message) ? 1 : 0;
        at += NLMSG_ALIGN(message->nlmsg_len);
      }
    }
    EXPECT_EQ(errno, EAGAIN) << "notifications were lost";
    return count;
  }
};

TEST_F(MeshScale, OneMoreBackendIsOneElementAndOneNeighborEntry) {
  restart_without_periodic_passes();
  ASSERT_TRUE(set(1, with_backends(100)).failures().empty());
  const vxlan::NamespaceFd& host = lab_.space("h1");
  const auto routing =
      vxlan::NetlinkMonitor::open(host, {RTNLGRP_NEIGH, RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE});
  ASSERT_TRUE(routing.ok());
  std::optional<vxlan::NetlinkMonitor> nftables;
  ASSERT_TRUE(vxlan::run_in_namespace(host, [&]() -> Status {
                nftables.emplace(SHOAL_TRY(vxlan::NetlinkMonitor::open_rules_here()));
                return ok_status();
              }).ok());

  ASSERT_TRUE(set(1, with_backends(101)).failures().empty());
  const auto is_own_write = [](const nlmsghdr* message) {
    if (message->nlmsg_type == RTM_NEWROUTE) {
      return static_cast<const rtmsg*>(NLMSG_DATA(message))->rtm_protocol == vxlan::kRouteProtocol;
    }
    return message->nlmsg_type == RTM_NEWNEIGH &&
           static_cast<const ndmsg*>(NLMSG_DATA(message))->ndm_state == NUD_PERMANENT;
  };
  EXPECT_EQ(count_notifications(*routing, is_own_write), 2) << "one entry in each family";
  // Two families of three ports have an element each, and one message ends the transaction.
  EXPECT_EQ(count_notifications(*nftables, [](const nlmsghdr*) { return true; }), 2 * 3 + 1);
}

// Almost half of the random numbers below 128 have no backend here.
TEST_F(MeshScale, ManyBackendsGetEvenShares) {
  constexpr int kBackends = 65;
  constexpr int kFlowsEach = 40;
  ASSERT_TRUE(set(1, with_backends(kBackends)).failures().empty());
  SocketAddress to = to_sockaddr(ip(host_address(1, Family::kV4)), kPublished);
  const Status sent = vxlan::run_in_namespace(outside(), [&] {
    for (int i = 0; i < kBackends * kFlowsEach; ++i) {
      const vxlan::UniqueFd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
      SocketAddress from = to_sockaddr(Ip(), static_cast<uint16_t>(20000 + i));
      EXPECT_EQ(bind(fd.get(), from.get(), from.size), 0);
      EXPECT_EQ(sendto(fd.get(), "x", 1, 0, to.get(), to.size), 1);
    }
    return ok_status();
  });
  ASSERT_TRUE(sent.ok());
  auto socket = vxlan::NetfilterSocket::open(lab_.space("h1"));
  ASSERT_TRUE(socket.ok());
  std::map<Ip, int> flows;
  ASSERT_TRUE(eventually([&] {
    const auto all = socket->led_flows();
    flows.clear();
    for (const vxlan::LedFlow& flow : *all) ++flows[flow.answered];
    return all->size() >= kBackends * kFlowsEach * 9 / 10;
  }));
  EXPECT_EQ(flows.size(), static_cast<size_t>(kBackends));
  for (const auto& [backend, count] : flows) EXPECT_LT(count, 3 * kFlowsEach) << backend.str();
}

TEST_F(MeshScale, FlushedNeighborEntriesAreRestored) {
  ASSERT_TRUE(set(1, with_backends(100)).failures().empty());
  const auto entries = [&] {
    return std::ranges::count(lab_.in("h1", "ip neigh show dev shoal_ingress nud permanent"), '\n');
  };
  const auto before = entries();
  EXPECT_GE(before, 200);
  lab_.in("h1", "ip neigh flush dev shoal_ingress nud permanent");
  EXPECT_TRUE(eventually([&] { return entries() == before; }));
}

}  // namespace
}  // namespace shoal::testing
