#include "worker/host/hostnet/reserve.h"

#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <set>

#include "tests/fakes/counted_work.h"

namespace shoal::worker {
namespace {

using testing::HasSubstr;

EndpointId id(int number) { return EndpointId(std::string(24, 'e') + std::to_string(number)); }
Ip ip(const std::string& text) { return *Ip::parse(text); }

PortRequest fixed(const std::string& text) { return request_of(*parse_port_binding(text)); }

PortRequest any(uint16_t port = 80) {
  return {PortProtocol::kTcp, {ip("127.0.0.1")}, {}, {port, port}};
}

// Another program's socket.
int bind_here(uint16_t port, bool reuse = false) {
  UniqueFd fd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int one = 1;
  if (reuse) setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool bound =
      bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  return bound ? fd.release() : -1;
}

TEST(ReservationsTest, AnotherProgramDoesNotGetTheNumber) {
  Reservations reservations;
  const auto taken = reservations.take(id(1), "web", {{any()}});
  ASSERT_TRUE(taken.ok()) << taken.error().message;
  const uint16_t port = taken->at(0).host.first;
  EXPECT_GE(port, kDrawnPorts.first);
  EXPECT_EQ(taken->at(0).str(), "127.0.0.1:" + std::to_string(port) + ":80/tcp");
  EXPECT_EQ(bind_here(port), -1);
  EXPECT_EQ(bind_here(port, true), -1) << "nor by asking to reuse it";
  reservations.release(id(1));
  const UniqueFd free(bind_here(port));
  EXPECT_TRUE(free.valid());
}

TEST(ReservationsTest, AnUnboundPortIsLeftToTheRuntimeButNotToOtherEndpoints) {
  Reservations reservations;
  const PortRequest port = request_of(reservations.take(id(1), "web", {{any()}})->at(0));
  reservations.release(id(1));
  reservations.leave_unbound(id(1));
  ASSERT_TRUE(reservations.take(id(1), "web", {{port}}).ok());
  const UniqueFd runtime(bind_here(port.host.value_or(PortRange()).first));
  EXPECT_TRUE(runtime.valid());
  reservations.leave_unbound(id(2));
  EXPECT_THAT(reservations.take(id(2), "db", {{port}}).error().message, HasSubstr("by web"));
  reservations.release(id(1));
  reservations.leave_unbound(id(2));
  EXPECT_TRUE(reservations.take(id(2), "db", {{port}}).ok()) << "the runtime may bind it first";
}

TEST(ReservationsTest, APortInUseIsRefusedNamingItsOwner) {
  Reservations reservations;
  const uint16_t port = reservations.take(id(1), "web", {{any()}})->at(0).host.first;
  reservations.release(id(1));
  const UniqueFd other(bind_here(port));
  listen(other.get(), 1);
  ASSERT_TRUE(other.valid());
  const std::string all = "0.0.0.0:" + std::to_string(port) + ":80/tcp";
  const auto refused = reservations.take(id(1), "web", {{any(), fixed(all)}});
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code, ErrorClass::kAlreadyExists);
  EXPECT_THAT(refused.error().message, HasSubstr("is already in use by "));
  EXPECT_THAT(refused.error().message, HasSubstr("(pid " + std::to_string(getpid()) + ")"));
  // The first of a range that is free, and nothing of the refused attempt is held.
  const PortRequest range{PortProtocol::kTcp,
                          {ip("127.0.0.1")},
                          PortRange{port, static_cast<uint16_t>(port + 9)},
                          {80, 80}};
  const auto next = reservations.take(id(1), "web", {{range}});
  ASSERT_TRUE(next.ok()) << next.error().message;
  EXPECT_GT(next->at(0).host.first, port);
  const auto none = reservations.take(
      id(2), "web",
      {{PortRequest{PortProtocol::kTcp, {ip("127.0.0.1")}, PortRange{port, port}, {80, 80}}}});
  EXPECT_FALSE(none.ok());
}

TEST(PortOwner, OnlyASocketThatCanHaveTheAddressIsItsOwner) {
  struct Case {
    const char* bound;
    std::set<std::string> taken;
  };
  for (const Case& each :
       {Case{"::ffff:127.0.0.2", {"0.0.0.0", "127.0.0.2", "::"}}, Case{"::1", {"::", "::1"}},
        Case{"::", {"0.0.0.0", "127.0.0.2", "127.0.0.3", "::", "::1"}}}) {
    const UniqueFd fd(socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in6 address{.sin6_family = AF_INET6};
    ASSERT_EQ(inet_pton(AF_INET6, each.bound, &address.sin6_addr), 1);
    socklen_t size = sizeof address;
    auto* const raw = reinterpret_cast<sockaddr*>(&address);
    ASSERT_EQ(bind(fd.get(), raw, size), 0);
    ASSERT_EQ(listen(fd.get(), 1), 0);
    ASSERT_EQ(getsockname(fd.get(), raw, &size), 0);
    std::set<std::string> taken;
    for (const char* asked : {"0.0.0.0", "127.0.0.2", "127.0.0.3", "::", "::1"}) {
      const std::string owner =
          find_port_owner(PortProtocol::kTcp, ip(asked), ntohs(address.sin6_port));
      if (owner.ends_with("(pid " + std::to_string(getpid()) + ")")) taken.insert(asked);
    }
    EXPECT_EQ(taken, each.taken) << each.bound;
  }
}

TEST(ReservationsTest, AnEndpointOfOursIsNamed) {
  Reservations reservations;
  const auto taken = reservations.take(id(1), owner_text("web", "front"), {{any()}});
  const std::string port = std::to_string(taken->at(0).host.first);
  const auto refused = reservations.take(id(2), "b", {{fixed("0.0.0.0:" + port + ":81/tcp")}});
  ASSERT_FALSE(refused.ok());
  EXPECT_THAT(refused.error().message, HasSubstr(R"(by endpoint "web" on network "front")"));
}

TEST(ReservationsTest, TheHolderInAnotherInstanceIsNamed) {
  Reservations ingress;
  Reservations endpoints;
  const PortBinding held = ingress.take(id(1), "service \"frontend\"", {{any()}})->at(0);
  const auto refusal = [&] { return endpoints.take(id(2), "b", {{request_of(held)}}).error(); };
  EXPECT_EQ(refusal().code, ErrorClass::kAlreadyExists);
  EXPECT_EQ(
      refusal().message,
      "port " + held.host.str() +
          "/tcp on 127.0.0.1 is already published by service \"frontend\": choose another port");
  ingress.rename(id(1), "service \"api\"");
  EXPECT_THAT(refusal().message, HasSubstr("by service \"api\""));
  ingress.release(id(1));
  EXPECT_EQ(PortClaim::find_holder(held), "");
}

TEST(ReservationsTest, ATaskIsNamedByItsService) {
  const std::string task = "web.1." + id(1).str();
  EXPECT_EQ(owner_text(task, "bridge"), "service \"web\" (task " + task + ")");
  EXPECT_EQ(owner_text("www.example.org", "lan"), R"(endpoint "www.example.org" on network "lan")");
}

TEST(ReservationsTest, WhatWasPublishedStaysInTheBooks) {
  Reservations reservations;
  const uint16_t port = reservations.take(id(1), "web", {{any()}})->at(0).host.first;
  reservations.release(id(1));
  const std::string binding = "127.0.0.1:" + std::to_string(port) + ":80/tcp";
  {
    const UniqueFd thief(bind_here(port));
    ASSERT_TRUE(thief.valid());
    const Status again = reservations.take_again(id(1), "web", {{*parse_port_binding(binding)}});
    EXPECT_EQ(again.error().code, ErrorClass::kAlreadyExists);
  }
  EXPECT_THAT(reservations.take(id(2), "b", {{fixed(binding)}}).error().message,
              HasSubstr("is already published by web"));
}

// A search must neither start again for each request, nor scan /proc for each port that it skips.
TEST(ReservationsTest, SearchingOneRangeManyTimesIsLinear) {
  SHOAL_RUN_COUNTED();
  const auto cost_per_port = [](size_t wanted, size_t busy) {
    std::vector<UniqueFd> others;
    for (size_t i = 0; i < busy; ++i) {
      others.emplace_back(bind_here(static_cast<uint16_t>(21000 + i)));
      listen(others.back().get(), 1);
    }
    std::vector<PortRequest> requests(wanted, any());
    for (PortRequest& request : requests) request.host = PortRange{21000, 23000};
    Reservations reservations;
    const uint64_t cost = count_instructions([&] {
      const auto taken = reservations.take(id(1), "web", requests);
      ASSERT_TRUE(taken.ok()) << taken.error().message;
      EXPECT_EQ(std::set(taken->begin(), taken->end()).size(), wanted);
      EXPECT_GE(taken->front().host.first, 21000 + busy);
    });
    return cost / (wanted + busy);
  };
  const uint64_t few = cost_per_port(40, 0);
  EXPECT_LE(cost_per_port(400, 300), 2 * few);
}

TEST(ReservationsTest, ARefusedRequestLeavesNoClaim) {
  Reservations reservations;
  const PortRequest port = request_of(reservations.take(id(1), "web", {{any()}})->at(0));
  reservations.release(id(1));
  EXPECT_FALSE(reservations.take(id(1), "web", {{port, port}}).ok());
  EXPECT_TRUE(reservations.take(id(2), "db", {{port}}).ok());
}

class LowDescriptorLimit : public testing::Test {
 protected:
  static constexpr size_t kLimit = 512;

  LowDescriptorLimit() {
    EXPECT_EQ(getrlimit(RLIMIT_NOFILE, &usual_), 0);
    const rlimit low{kLimit, usual_.rlim_max};
    EXPECT_EQ(setrlimit(RLIMIT_NOFILE, &low), 0);
  }
  ~LowDescriptorLimit() override { setrlimit(RLIMIT_NOFILE, &usual_); }

  Reservations reservations_;

 private:
  rlimit usual_{};
};

TEST_F(LowDescriptorLimit, AWideRangeLeavesDescriptorsForTheDaemonAndForLaterPorts) {
  const std::vector<PortRequest> wide(2 * kLimit, any());
  const auto taken = reservations_.take(id(1), "wide", wide);
  ASSERT_TRUE(taken.ok()) << taken.error().message;
  EXPECT_TRUE(reservations_.lacks_sockets(id(1)));
  EXPECT_THAT(health::current(),
              testing::ElementsAre(testing::Field(&HealthWarning::code, "ports-not-reserved")));
  EXPECT_THAT(reservations_.take(id(2), "b", {{request_of(taken->back())}}).error().message,
              HasSubstr("is already published by wide"));
  ASSERT_TRUE(reservations_.take(id(2), "narrow", {{any()}}).ok());
  EXPECT_FALSE(reservations_.lacks_sockets(id(2)));
  std::vector<UniqueFd> others;
  for (size_t i = 0; i < kLimit / 2; ++i) others.emplace_back(socket(AF_INET, SOCK_DGRAM, 0));
  EXPECT_TRUE(others.back().valid());
  reservations_.release(id(1));
  EXPECT_TRUE(health::current().empty());
}

TEST(DescriptorShares, TheDaemonKeepsPartOfEveryLimit) {
  for (const size_t limit : {64U, 1024U, 8192U, 20'000U, 1'048'576U}) {
    const size_t kept = limit - descriptor_share(DescriptorUse::kPort, limit) -
                        descriptor_share(DescriptorUse::kRelay, limit);
    EXPECT_GE(kept, std::min<size_t>(limit / 2, 6144)) << limit;
    EXPECT_LT(kept, limit) << limit;
  }
}

TEST(ReservationsTest, AnAddressThatIsNotTheHostsIsRefused) {
  Reservations reservations;
  const auto refused = reservations.take(id(1), "web", {{fixed("192.0.2.77:8080:80/tcp")}});
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code, ErrorClass::kInvalidArgument);
  EXPECT_THAT(refused.error().message, HasSubstr("this host has no address 192.0.2.77"));
}

}  // namespace
}  // namespace shoal::worker
