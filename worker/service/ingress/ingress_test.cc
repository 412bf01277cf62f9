#include "worker/service/ingress/ingress.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/ingress.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

const NodeId kSelf("n1");
const NetworkId kNetwork("ingressnet");

Ip ip(const std::string& text) { return *Ip::parse(text); }

class SetClock final : public Clock {
 public:
  Instant now() const override { return now_; }
  WallTime wall() const override { return {}; }
  Instant now_;
};

// Fires when the test says so.
class SetTimer final : public Timer {
 public:
  explicit SetTimer(std::function<void()>& wanted) : wanted_(wanted) {}
  void wake_at(Instant, std::function<void()> callback) override { wanted_ = std::move(callback); }
  void cancel() override { wanted_ = nullptr; }

 private:
  std::function<void()>& wanted_;
};

// The plane and the worker: what is asked is answered by the test.
struct World final : IngressPorts {
  void set_state(IngressState next, std::function<void(IngressPass)> done) override {
    states.push_back(std::move(next));
    passed = std::move(done);
  }
  const Catalogue& catalogue() const override { return known; }
  const Attachment* attachment(const std::string& name) const override {
    const auto found = std::ranges::find_if(
        attached, [&](const Attachment& each) { return each.endpoint.spec.name == name; });
    return found == attached.end() ? nullptr : &*found;
  }
  std::vector<const Attachment*> attachments(const NetworkId& network) const override {
    ++listings;
    std::vector<const Attachment*> out;
    for (const Attachment& each : attached) {
      if (each.endpoint.network_id == network) out.push_back(&each);
    }
    return out;
  }
  Revision revision(const NetworkId&) const override {
    if (seen != std::pair(attached, remotes)) ++changes;
    seen = {attached, remotes};
    if (std::exchange(seen_reach, reached) != reached) ++reach_changes;
    return {changes, changes, reach_changes};
  }
  bool knows_peers() const override { return knowing; }
  const std::set<NodeId>& missing() const override { return missed; }
  const PeerReach& reach() const override { return reached; }
  const SharedList<RemoteEndpoint>& peers() const override { return remotes; }
  void attach(AttachRequest request, std::function<void(Result<Attached>)> done) override {
    requests.push_back(std::move(request));
    attach_done = std::move(done);
  }
  void detach(const EndpointId& id, std::function<void(Status)> done) override {
    std::erase_if(attached, [&](const Attachment& each) { return each.endpoint.id == id; });
    done(ok_status());
  }

  Catalogue known;
  std::vector<Attachment> attached;
  bool knowing = true;
  std::set<NodeId> missed;
  PeerReach reached;
  SharedList<RemoteEndpoint> remotes;
  mutable std::pair<std::vector<Attachment>, SharedList<RemoteEndpoint>> seen;  // by revision()
  mutable PeerReach seen_reach;
  mutable uint64_t reach_changes = 0;
  mutable uint64_t changes = 0;
  mutable int listings = 0;
  std::vector<IngressState> states;
  std::function<void(IngressPass)> passed;
  std::vector<AttachRequest> requests;
  std::function<void(Result<Attached>)> attach_done;
};

class IngressTest : public ::testing::Test {
 protected:
  IngressTest()
      : ingress_(kSelf, world_, clock_, std::make_unique<SetTimer>(timer_),
                 [this](uint64_t round) { followed_.push_back(round); }) {
    manager::Network network;
    network.id = kNetwork;
    network.spec.name = "ingress";
    network.spec.ingress = true;
    network.subnets = {{*Prefix::parse("10.0.0.0/24"), ip("10.0.0.1"), {}, {}, {}}};
    Assignments first;
    first.complete = true;
    first.networks = {network};
    first.services_round = 1;
    world_.known.apply(first);
  }

  void tell(uint64_t round, const std::string& name, const std::vector<std::string>& backends) {
    ServiceView service;
    service.id = ServiceId(name);
    service.name = name;
    service.ports = {{80, 8080, manager::Protocol::kTcp, manager::PublishMode::kIngress, {}}};
    for (const std::string& each : backends) {
      service.backends.insert({TaskId(each), kSelf, {{kNetwork, {ip(each)}}}});
    }
    Assignments news;
    news.services = {service};
    news.services_round = round;
    ingress_.follow(world_.known.apply(news));
    ingress_.review();
  }

  static Attachment attachment(const std::string& name, const std::string& address) {
    Attachment out;
    out.phase = Attachment::Phase::kAttached;
    out.endpoint.id = EndpointId(name);
    out.endpoint.network_id = kNetwork;
    out.endpoint.spec.name = name;
    out.endpoint.addresses = {*Prefix::parse(address + "/24")};
    out.endpoint.mac = Mac({2, 0, 0, 0, 0, ip(address).bytes().back()});
    out.ifname = "eth0";
    out.mtu = 1450;
    return out;
  }

  void attach_gate() {
    ASSERT_EQ(world_.requests.size(), 1U);
    world_.attached.push_back(attachment(manager::ingress_endpoint_name(kSelf), "10.0.0.2"));
    world_.attach_done(Attached{});
  }

  World world_;
  SetClock clock_;
  std::function<void()> timer_;
  std::vector<uint64_t> followed_;
  Ingress ingress_;
};

TEST_F(IngressTest, NothingIsMadeBeforeAServicePublishes) {
  ingress_.review();
  EXPECT_TRUE(world_.requests.empty());
  ASSERT_EQ(world_.states.size(), 1U);
  EXPECT_TRUE(world_.states.back().network.empty());
}

TEST_F(IngressTest, TheGateIsAttachedAndTheRoundToldWhenItLeads) {
  tell(7, "web", {"10.0.0.9"});
  EXPECT_EQ(world_.requests.front().spec.name, "ingress-n1");
  EXPECT_TRUE(world_.requests.front().gate);
  EXPECT_FALSE(world_.states.back().own_gate);
  world_.passed({});
  EXPECT_TRUE(followed_.empty()) << "it leads nothing yet";
  attach_gate();
  EXPECT_EQ(world_.states.back().own_gate, (OwnGate{Mac({2, 0, 0, 0, 0, 2}), false}));
  EXPECT_EQ(world_.states.back().services.find("web")->backends, SharedList<Ip>{ip("10.0.0.9")});
  world_.passed({});
  EXPECT_THAT(followed_, ElementsAre(7));
}

TEST_F(IngressTest, TheMeshFollowsThePathsAndNeverKeepsADepartedTask) {
  const auto run_on = [&](uint64_t round, const std::string& nodes) {
    ServiceView service = *world_.known.services().at(ServiceId("web"));
    service.backends.clear();
    for (const char node : nodes) {
      const std::string name(1, node);
      service.backends.insert({TaskId(name), NodeId(name), {{kNetwork, {ip("10.0.0." + name)}}}});
    }
    Assignments update;
    update.services = {service};
    update.services_round = round;
    ingress_.follow(world_.known.apply(update));
    ingress_.review();
  };
  const auto set_path = [&](const char* node, Reachability state) {
    world_.reached.set({NodeId(node), PathTransport::kVxlan}, state);
    ingress_.review();
  };
  const auto web = [&] { return *world_.states.back().services.find("web"); };
  world_.reached = {kSelf, {{kNetwork, PathTransport::kVxlan}}};
  tell(1, "web", {});
  attach_gate();
  set_path("7", Reachability::kReachable);
  run_on(2, "78");
  EXPECT_THAT(web().backends, ElementsAre(ip("10.0.0.7")));
  run_on(3, "8");
  EXPECT_THAT(web().backends, ElementsAre(ip("10.0.0.8"))) << "the old task may stop now";
  run_on(4, "78");
  EXPECT_EQ(web().backends.size(), 2U);
  set_path("8", Reachability::kUnreachable);
  EXPECT_THAT(web().backends, ElementsAre(ip("10.0.0.7")));
  EXPECT_THAT(web().missing, ElementsAre(ip("10.0.0.8")));
  set_path("8", Reachability::kReachable);
  EXPECT_EQ(web().backends.size(), 2U);
}

TEST_F(IngressTest, ADepartedTaskIsLostWithItsEndpointOrItsNode) {
  world_.attached = {attachment("a", "10.0.0.8"), attachment("b", "10.0.0.9")};
  tell(1, "web", {"10.0.0.8", "10.0.0.9"});
  attach_gate();
  tell(2, "web", {});
  EXPECT_TRUE(world_.states.back().lost.empty()) << "they drain";
  world_.attached.erase(world_.attached.begin());
  ingress_.review();
  EXPECT_THAT(world_.states.back().lost, ElementsAre(ip("10.0.0.8")));
  world_.missed = {kSelf};
  ingress_.review();
  EXPECT_THAT(world_.states.back().lost, ElementsAre(ip("10.0.0.8"), ip("10.0.0.9")));
  for (size_t left = world_.states.size(); left > 0; --left) world_.passed({});
  tell(3, "web", {"10.0.0.7"});
  EXPECT_TRUE(world_.states.back().lost.empty());
}

TEST(IngressStart, TheKernelKeepsWhatItHasUntilTheManagersTellOrAreNotThere) {
  for (const bool told : {true, false}) {
    World world;
    SetClock clock;
    std::function<void()> timer;
    Ingress ingress(kSelf, world, clock, std::make_unique<SetTimer>(timer), [](uint64_t) {});
    ingress.review();
    EXPECT_TRUE(world.states.empty());
    if (told) {
      Assignments news;
      news.services_round = 1;
      world.known.apply(news);
      ingress.review();
    } else {
      clock.now_ = clock.now_ + Ingress::kPatience;
      timer();
    }
    EXPECT_EQ(world.states.size(), 1U);
  }
}

TEST_F(IngressTest, CachedServicesArePublishedWithoutADelta) {
  Assignments cached;
  cached.services = {{.id = ServiceId("web")}};
  cached.services[0].ports = {{80, 8080}};
  cached.services[0].backends = {{TaskId("a"), kSelf, {{kNetwork, {ip("10.0.0.8")}}}}};
  world_.known.apply(cached);
  ingress_.review();
  EXPECT_THAT(world_.states.back().services.find("web")->backends, ElementsAre(ip("10.0.0.8")));
}

TEST_F(IngressTest, AGateInANamespaceOfItsOwnIsMadeAnew) {
  world_.attached = {attachment(manager::ingress_endpoint_name(kSelf), "10.0.0.2")};
  world_.attached.front().space.path = "/run/shoal/shoal-ingress";
  tell(1, "web", {"10.0.0.9"});
  EXPECT_TRUE(world_.attached.empty());
  ASSERT_EQ(world_.requests.size(), 1U);
  EXPECT_TRUE(world_.requests.front().gate);
}

TEST_F(IngressTest, TasksHereAndGatesElsewhereAreTold) {
  const NodeId other("n2");
  world_.remotes = {{kNetwork, {ip("10.0.0.3")}, Mac({2, 0, 0, 0, 0, 3}), {}, other, true},
                    {kNetwork, {ip("10.0.0.8")}, Mac({2, 0, 0, 0, 0, 8}), {}, other}};
  world_.attached = {attachment("web.1.x", "10.0.0.9")};
  tell(1, "web", {"10.0.0.9"});
  attach_gate();
  const IngressState& state = world_.states.back();
  ASSERT_EQ(state.gates.size(), 2U);
  EXPECT_EQ(state.gates[1].address, ip("10.0.0.3"));
  EXPECT_EQ(state.neighbours, (Neighbours{{ip("10.0.0.8"), Mac({2, 0, 0, 0, 0, 8})},
                                          {ip("10.0.0.9"), Mac({2, 0, 0, 0, 0, 9})}}));
  ASSERT_EQ(state.tasks.size(), 1U);
  EXPECT_EQ(state.tasks[0].tables, (vxlan::ReturnTables{"eth0", ip("10.0.0.9"), {}}));
}

TEST_F(IngressTest, EndpointsAreReadOnlyAfterTheyChanged) {
  tell(1, "web", {"10.0.0.9"});
  attach_gate();
  world_.passed({});
  const int listings = world_.listings;
  ingress_.review();
  tell(2, "web", {"10.0.0.8"});
  EXPECT_EQ(world_.states.back().services.find("web")->backends, SharedList<Ip>{ip("10.0.0.8")});
  EXPECT_EQ(world_.listings, listings);
  world_.attached.push_back(attachment("web.1.x", "10.0.0.8"));
  ingress_.review();
  EXPECT_EQ(world_.states.back().tasks.size(), 1U);
}

TEST_F(IngressTest, WhoHasJustBegunSaysThatMoreGatesMayCome) {
  world_.knowing = false;
  tell(1, "web", {"10.0.0.9"});
  attach_gate();
  EXPECT_FALSE(world_.states.back().complete);
  world_.knowing = true;
  ingress_.review();
  EXPECT_TRUE(world_.states.back().complete);
}

TEST_F(IngressTest, TasksOfNodesThatAreMissedAreLeftOutUnlessAllAre) {
  ServiceView service;
  service.id = ServiceId("web");
  service.ports = {{80, 8080, manager::Protocol::kTcp, manager::PublishMode::kIngress, {}}};
  service.backends = {{TaskId("a"), NodeId("n1"), {{kNetwork, {ip("10.0.0.8")}}}},
                      {TaskId("b"), NodeId("n2"), {{kNetwork, {ip("10.0.0.9")}}}}};
  Assignments news;
  news.services = {service};
  ingress_.follow(world_.known.apply(news));
  ingress_.review();
  const auto led_to = [this] { return world_.states.back().services.find("web")->backends; };
  EXPECT_EQ(led_to().size(), 2U);
  world_.missed = {NodeId("n2")};
  ingress_.review();
  EXPECT_THAT(led_to(), ElementsAre(ip("10.0.0.8")));
  EXPECT_THAT(world_.states.back().services.find("web")->missing, ElementsAre(ip("10.0.0.9")));
  world_.missed = {NodeId("n1"), NodeId("n2")};
  ingress_.review();
  EXPECT_EQ(led_to().size(), 2U) << "it is more likely that this node is alone";
  world_.missed.clear();
  ingress_.review();
  EXPECT_EQ(led_to().size(), 2U);
}

TEST_F(IngressTest, APortThatPrefersThemIsToldOfTheTasksHere) {
  ServiceView service;
  service.id = ServiceId("web");
  service.client_affinity = true;
  service.ports = {{80, 8080, manager::Protocol::kTcp, manager::PublishMode::kIngress, {}}};
  service.backends = {{TaskId("a"), kSelf, {{kNetwork, {ip("10.0.0.8")}}}},
                      {TaskId("b"), NodeId("n2"), {{kNetwork, {ip("10.0.0.9")}}}}};
  for (const bool preferred : {false, true}) {
    service.ports.front().prefer_local = preferred;
    Assignments news;
    news.services = {service};
    ingress_.follow(world_.known.apply(news));
    ingress_.review();
    const PublishedService& told = *world_.states.back().services.find("web");
    EXPECT_EQ(told.ports.front().prefer_local, preferred);
    EXPECT_EQ(told.local, preferred ? SharedList<Ip>{ip("10.0.0.8")} : SharedList<Ip>());
    EXPECT_EQ(told.backends.size(), 2U);
    EXPECT_TRUE(told.client_affinity);
  }
}

TEST_F(IngressTest, WhatDidNotChangeIsSharedAndNotSetAgain) {
  tell(1, "web", {"10.0.0.9"});
  attach_gate();
  world_.passed({});
  const auto before = world_.states.back().services.find("web");
  tell(2, "api", {"10.0.0.10"});
  ASSERT_EQ(world_.states.back().services.size(), 2U);
  EXPECT_EQ(world_.states.back().services.find("web"), before);
  const size_t states = world_.states.size();
  ingress_.review();
  EXPECT_EQ(world_.states.size(), states);
}

TEST_F(IngressTest, ARoundThatChangesNothingWaitsForTheOneBefore) {
  tell(1, "web", {"10.0.0.9"});
  world_.passed({});
  attach_gate();
  world_.passed({});
  ASSERT_THAT(followed_, ElementsAre(1U));
  tell(2, "web", {});
  const auto earlier = world_.passed;
  tell(3, "web", {});
  EXPECT_THAT(followed_, ElementsAre(1U)) << "its task is still led to";
  earlier({});
  world_.passed({});
  EXPECT_THAT(followed_, ElementsAre(1U, 2U, 3U));
  tell(4, "web", {});
  EXPECT_EQ(followed_.back(), 4U) << "at once";
}

TEST_F(IngressTest, WhatFailsIsTriedAgainAndDoesNotHoldUpTheOthersForEver) {
  tell(1, "web", {"10.0.0.9"});
  attach_gate();
  IngressPass failed;
  failed.errors = {internal_error("no nftables")};
  for (int i = 1; i < Ingress::kMostTries; ++i) {
    world_.passed(failed);
    EXPECT_TRUE(followed_.empty());
    timer_();
  }
  world_.passed(failed);
  EXPECT_THAT(followed_, ElementsAre(1));
  EXPECT_THAT(ingress_.problems(), ElementsAre(HasSubstr("no nftables")));
}

TEST(SharedById, TellsWhatDiffersBetweenOneStateAndTheNext) {
  PublishedServices before;
  for (int i = 0; i < 1000; ++i) before.put({std::to_string(i), "a", {}, {}, {}});
  PublishedServices after = before;
  after.put({"7", "a", {}, {}, {}});
  EXPECT_EQ(after, before) << "an equal one is no change";
  after.put({"7", "b", {}, {}, {}});
  after.erase("8");
  after.erase("none");
  after.put({"new", "c", {}, {}, {}});
  const auto ids = [](const std::vector<PublishedServices::Ptr>& values) {
    std::set<std::string> out;
    for (const auto& value : values) out.insert(value->id + value->name);
    return out;
  };
  const auto difference = PublishedServices::between(before, after);
  EXPECT_EQ(ids(difference.before), (std::set<std::string>{"7a", "8a"}));
  EXPECT_EQ(ids(difference.after), (std::set<std::string>{"7b", "newc"}));
  EXPECT_EQ(after.size(), 1000U);
  EXPECT_EQ(after.find("8"), nullptr);
  EXPECT_EQ(after.find("9"), before.find("9"));
  EXPECT_EQ(before.find("7")->name, "a");
}

TEST_F(IngressTest, TheGateGoesWithTheLastService) {
  tell(1, "web", {"10.0.0.9"});
  attach_gate();
  Assignments news;
  news.removed_services = {ServiceId("web")};
  news.services_round = 2;
  ingress_.follow(world_.known.apply(news));
  ingress_.review();
  EXPECT_TRUE(world_.attached.empty());
  EXPECT_TRUE(world_.states.back().network.empty());
  world_.passed({});
  EXPECT_EQ(followed_.back(), 2U);
}

}  // namespace
}  // namespace shoal::worker
