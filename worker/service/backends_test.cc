#include "worker/service/backends.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/ports/ports.h"

namespace shoal::worker {
namespace {

// Node 0 is this node. Each node runs at most one backend, whose address is its number.
class SelectedBackends : public testing::Test {
 protected:
  static NodeId node(uint32_t number) { return NodeId(std::to_string(number)); }
  void add(uint32_t number, Reachability state) {
    service_.backends.insert(
        {TaskId(std::to_string(number)), node(number), {{network_, {Ip::v4(number)}}}});
    reach_.set({node(number), PathTransport::kVxlan}, state);
  }
  std::string selected() const {
    std::string out;
    for (const Ip& ip : select_backends(service_, network_, missing_, reach_, in_use_).usable) {
      out += std::to_string(ip.bytes().back());
    }
    return out;
  }

  const NetworkId network_{"net"};
  ServiceView service_;
  PeerReach reach_{node(0), {{network_, PathTransport::kVxlan}}};
  std::set<NodeId> missing_;
  std::vector<Ip> in_use_;
};

TEST_F(SelectedBackends, OnlyTheBestBackendsAreUsed) {
  add(1, Reachability::kUnreachable);
  add(2, Reachability::kReachable);
  missing_ = {node(2)};
  EXPECT_EQ(selected(), "12");
  add(3, Reachability::kRecovering);
  EXPECT_EQ(selected(), "3");
  add(4, Reachability::kUnproven);
  EXPECT_EQ(selected(), "4");
  add(0, Reachability::kUnproven);
  EXPECT_EQ(selected(), "0") << "a local backend needs no path";
}

TEST_F(SelectedBackends, ClientAffinityDoesNotWaitForProof) {
  service_.client_affinity = true;
  add(1, Reachability::kReachable);
  add(2, Reachability::kUnproven);
  add(3, Reachability::kRecovering);
  EXPECT_EQ(selected(), "12");
}

TEST_F(SelectedBackends, APathAffectsOnlyTheOverlaysOfItsTransport) {
  add(1, Reachability::kUnreachable);
  add(2, Reachability::kReachable);
  reach_.set({node(1), PathTransport::kTunnel}, Reachability::kReachable);
  reach_.overlays[network_] = PathTransport::kTunnel;
  EXPECT_EQ(selected(), "1");
  reach_.overlays.clear();
  EXPECT_EQ(selected(), "12");
}

TEST_F(SelectedBackends, SomeBackendIsAlwaysUsedAndOnlyAFailureRemovesOne) {
  SeededRng rng(5);
  for (int step = 0; step < 2000; ++step) {
    service_.backends.clear();
    for (uint32_t number = 1; number <= 4; ++number) {
      if (rng.below(4) != 0) add(number, static_cast<Reachability>(rng.below(4)));
    }
    const BackendAddresses now = select_backends(service_, network_, {}, reach_, in_use_);
    ASSERT_EQ(now.usable.empty(), service_.backends.empty());
    size_t current = 0;
    for (const ServiceView::Backend& backend : service_.backends) {
      const Ip& ip = backend.addresses.at(network_).front();
      const bool used = std::ranges::count(now.usable, ip) == 1;
      const bool failed = reach_.of(backend.node, network_) == Reachability::kUnreachable;
      ASSERT_TRUE(used || failed || std::ranges::count(in_use_, ip) == 0);
      ASSERT_EQ(std::ranges::count(now.missing, ip) == 1, failed && !used);
      if (used) ++current;
    }
    ASSERT_EQ(current, now.usable.size()) << "a departed backend is never kept";
    in_use_ = now.usable;
  }
}

}  // namespace
}  // namespace shoal::worker
