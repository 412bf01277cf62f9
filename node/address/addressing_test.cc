#include "node/address/addressing.h"

#include <gtest/gtest.h>

namespace shoal::node {
namespace {

using std::chrono::seconds;

class Addresses : public testing::Test {
 protected:
  static Ip ip(const char* text) { return *Ip::parse(text); }
  static AssignedAddress on(const char* interface, const char* prefix, bool eligible = true) {
    return {interface, *Prefix::parse(prefix), 1500, eligible};
  }

  void join(const char* advertise, bool automatic = false) {
    node_.advertise = {ip(advertise), 2377};
    node_.listen.port = 2377;
    if (node_.data_path.is_unspecified()) node_.data_path = ip(advertise);
    record_origins(node_, automatic, settings_, network_);
    run(seconds(1));
  }
  // Returns the advertised address after `duration`.
  std::string run(Duration duration) {
    for (const Instant end = now_ + duration; now_ <= end; now_ = now_ + seconds(1)) {
      codes_.clear();
      for (const HealthWarning& warning : tracker_.follow(node_, settings_, network_, now_)) {
        codes_ += warning.code.name();
      }
    }
    return node_.advertise.ip.str();
  }

  Instant now_{1'000'000'000'000};
  HostNetwork network_{{on("eth0", "10.0.0.5/24")}, {}};
  AddressSettings settings_;
  Addressing node_;
  AddressTracker tracker_;
  std::string codes_;
};

TEST_F(Addresses, FollowTheirInterfaceAfterTheOldOneStaysAway) {
  node_.listen.ip = ip("10.0.0.5");
  join("10.0.0.5");
  network_.addresses = {on("eth0", "10.7.0.9/24"), on("eth1", "192.0.2.1/24")};
  EXPECT_EQ(run(seconds(1)), "10.0.0.5");
  EXPECT_EQ(run(seconds(1)), "10.7.0.9");
  EXPECT_EQ(node_.data_path, ip("10.7.0.9"));
  EXPECT_EQ(node_.listen.ip, ip("10.7.0.9"));
  EXPECT_EQ(codes_, "");
}

TEST_F(Addresses, ReturnToTheChosenOne) {
  network_.addresses.push_back(on("eth0", "10.0.0.6/24"));
  join("10.0.0.5");
  network_.addresses.erase(network_.addresses.begin());
  EXPECT_EQ(run(seconds(5)), "10.0.0.6");
  network_.addresses.push_back(on("eth0", "10.0.0.5/24"));
  EXPECT_EQ(run(seconds(1)), "10.0.0.5");
}

TEST_F(Addresses, NeverMoveToAnUnclearOrUnstableOne) {
  join("10.0.0.5");
  network_.sources = {ip("192.0.2.1")};
  const std::vector<std::vector<AssignedAddress>> hosts = {
      {on("eth0", "10.0.0.6/24"), on("eth0", "10.0.0.7/24")},
      {on("eth0", "10.0.0.6/24", false)},
      {on("eth0", "10.0.0.6/32")},
      {on("eth0", "2001:db8::5/64")},
      {on("eth1", "192.0.2.1/24")}};
  for (const auto& addresses : hosts) {
    network_.addresses = addresses;
    EXPECT_EQ(run(seconds(60)), "10.0.0.5") << addresses.front().prefix.str();
    EXPECT_EQ(codes_, "address-missing");
    EXPECT_EQ(underlay_of(node_, network_).vtep, ip("10.0.0.5"));
  }
}

TEST_F(Addresses, PreferTheSubnetAndThenTheRoute) {
  join("10.0.0.5");
  network_ = {{on("eth0", "10.9.0.1/24"), on("eth0", "10.0.0.6/24"), on("eth0", "10.0.0.7/24")},
              {ip("10.9.0.1"), ip("10.0.0.7")}};
  EXPECT_EQ(run(seconds(3)), "10.0.0.7");
  network_ = {{on("ens3", "10.0.0.8/24")}, {}};
  EXPECT_EQ(run(seconds(3)), "10.0.0.8");
}

TEST_F(Addresses, AnAutomaticOneFallsBackToTheRouteUntilItsInterfaceReturns) {
  join("10.0.0.5", true);
  network_ = {{on("wlan0", "192.0.2.1/24")}, {ip("192.0.2.1")}};
  EXPECT_EQ(run(seconds(10)), "10.0.0.5");
  EXPECT_EQ(run(seconds(10)), "192.0.2.1");
  network_.addresses.push_back(on("eth0", "10.0.0.77/24"));
  EXPECT_EQ(run(seconds(1)), "10.0.0.77");
}

TEST_F(Addresses, ASeparateDataPathFollowsItsOwnInterface) {
  network_.addresses.push_back(on("eth1", "10.1.0.5/24"));
  node_.data_path = ip("10.1.0.5");
  join("10.0.0.5");
  network_.addresses.back() = on("eth1", "10.1.0.6/24");
  EXPECT_EQ(run(seconds(3)), "10.0.0.5");
  EXPECT_EQ(node_.data_path, ip("10.1.0.6"));
}

TEST_F(Addresses, ATranslatedOneStaysAndWarnsUnlessItIsReached) {
  join("203.0.113.9");
  EXPECT_EQ(run(seconds(3)), "203.0.113.9");
  EXPECT_EQ(codes_, "address-not-local");
  EXPECT_EQ(underlay_of(node_, network_), (Underlay{ip("10.0.0.5"), 1500, ip("10.0.0.5")}));
  tracker_.reached(ip("203.0.113.9"), now_);
  network_.addresses = {on("eth0", "10.0.0.6/24")};
  EXPECT_EQ(run(seconds(5)), "203.0.113.9");
  EXPECT_EQ(codes_, "");
  EXPECT_EQ(underlay_of(node_, network_).vtep, ip("10.0.0.6"));
  run(AddressTracker::kReachedLately);
  EXPECT_EQ(codes_, "address-not-local");
}

TEST_F(Addresses, WithoutAnOriginMoveOnlyWithinTheirSubnet) {
  node_.advertise = {ip("10.0.0.4"), 2377};
  node_.data_path = ip("203.0.113.9");
  EXPECT_EQ(run(seconds(0)), "10.0.0.5");
  EXPECT_EQ(node_.advertise_origin.interface, "eth0");
  EXPECT_EQ(node_.data_path, ip("203.0.113.9"));
  EXPECT_EQ(codes_, "address-not-local");
}

TEST_F(Addresses, ASettingAppliesWhenItChanges) {
  network_.addresses.push_back(on("eth1", "10.1.0.5/24"));
  settings_.advertise = "203.0.113.9";
  join("10.0.0.5");
  EXPECT_EQ(run(seconds(1)), "10.0.0.5") << "the flag of join wins";
  for (const char* wrong : {"eth7", "2001:db8::5", "127.0.0.1"}) {
    settings_.advertise = wrong;
    EXPECT_EQ(run(seconds(1)), "10.0.0.5");
    EXPECT_EQ(codes_, "address-setting-invalid");
  }
  settings_.advertise = "eth1";
  EXPECT_EQ(run(seconds(1)), "10.1.0.5");
  EXPECT_EQ(node_.data_path, ip("10.1.0.5"));
  settings_.data_path = "eth0";
  EXPECT_EQ(run(seconds(1)), "10.1.0.5");
  EXPECT_EQ(node_.data_path, ip("10.0.0.5"));
}

}  // namespace
}  // namespace shoal::node
