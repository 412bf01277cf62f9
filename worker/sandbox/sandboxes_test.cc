// These tests run the attach state machine with both real drivers on fake kernels and disks.
#include "worker/sandbox/sandboxes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/assembly/worker_test_host.h"
#include "worker/host/local/local_fakes.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

// A host with the overlay "front" and the bridge "lan".
struct MixedHost : Host {
  fakes::FakeHostKernel host_kernel{loop};
  fakes::FakeHostPorts host_ports{loop};
  fakes::FakeLocalDisk local_disk{loop};
  std::unique_ptr<LocalNetworks> local;
  std::optional<Result<Attached>> answer;

  MixedHost() {
    // Both fake kernels must give a path the same inode.
    for (auto& [path, inode] : kernel.spaces) inode = std::hash<std::string>{}(path) | 1U;
    host_kernel.on_departed = [this](const EndpointId& id) { local->on_endpoint_departed(id); };
    start_local();
    manager::NetworkSpec spec;
    spec.name = "lan";
    spec.driver = "bridge";
    local->create(spec, [](const Result<manager::Network>& made) { EXPECT_TRUE(made.ok()); });
    loop.run();
  }
  // A driver that stops answers its pending attaches, so it must stop while `answer` exists.
  ~MixedHost() {
    worker.reset();
    local.reset();
  }
  void start_local() {
    local = std::make_unique<LocalNetworks>(
        LocalPorts{host_kernel, host_ports, sandboxes, local_disk, loop, rng,
                   [this](std::function<void()> work) { loop.post(std::move(work)); },
                   [] { return std::vector<Prefix>(); }, [](std::string_view) { return false; },
                   [this] { return std::make_unique<fakes::FakeLoop::LoopTimer>(loop); }});
    EXPECT_TRUE(local->start(local_disk.networks, local_disk.endpoints).ok());
  }
  // Only the disks and the managers' leases survive.
  void crash_and_restart() {
    worker.reset();
    local.reset();
    host_ports.held.clear();
    ways_out.published.clear();
    start_local();
    boot(disk.saved, true);
  }

  static Scope scope_of(const std::string& network) {
    return network == "front" || network == "back" ? Scope::kOverlay : Scope::kLocal;
  }
  static AttachRequest request(const std::string& network, const std::string& path = "/ns/a") {
    AttachRequest out;
    out.network = network;
    out.space.path = path;
    out.spec.name = "web";
    return out;
  }
  void begin(const AttachRequest& asked) {
    answer.reset();
    sandboxes.attach(scope_of(asked.network), asked,
                     [this](Result<Attached> got) { answer = std::move(got); });
  }
  Result<Attached> run(const AttachRequest& asked) {
    begin(asked);
    loop.run();
    return answer.value_or(internal_error("not answered"));
  }
  Status leave(const std::string& network) {
    Status out = internal_error("not answered");
    sandboxes.detach(scope_of(network), network, "web", false,
                     [&](const Status& got) { out = got; });
    loop.run();
    return out;
  }
  // Runs up to `steps` callbacks. Returns false if fewer were queued.
  bool run_steps(int steps) {
    while (steps > 0 && loop.run_one()) --steps;
    return steps == 0;
  }
  // The endpoint is either in all of these places or in none.
  void expect_endpoints(size_t count) {
    EXPECT_EQ(kernel.state.local.size() + host_kernel.state.endpoints.size(), count);
    EXPECT_EQ(disk.saved.attachments.size() + local_disk.endpoints.size(), count);
    const NetworkId lan = local->book().find_network("lan").value()->id;
    EXPECT_EQ(managers.leases.size() + local->book().endpoints_of(lan).size(), count);
    EXPECT_EQ(ways_out.published.size() + host_ports.held.size(), count);
    EXPECT_THAT(resolvers.served, SizeIs(count));
  }
};

class EveryDriver : public testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(Networks, EveryDriver, testing::Values("front", "lan"));

TEST_P(EveryDriver, ARepeatedAttachMustAskForTheSameOptions) {
  using Change = std::function<void(AttachRequest&)>;
  const std::vector<std::pair<std::string, Change>> changes = {
      {"name", [](AttachRequest& r) { r.spec.name = "other"; }},
      {"published ports", [](AttachRequest& r) { r.spec.ports = {"81:80"}; }},
      {"gateway priority", [](AttachRequest& r) { r.spec.gateway_priority = 4; }},
      {"interface name", [](AttachRequest& r) { r.ifname = "lan9"; }},
      {"aliases", [](AttachRequest& r) { r.spec.aliases = {"www"}; }},
      {"addresses", [](AttachRequest& r) { r.spec.addresses = {*Ip::parse("10.0.1.99")}; }},
      {"link-local addresses",
       [](AttachRequest& r) { r.spec.link_local = {*Ip::parse("169.254.1.1")}; }},
      {"DNS settings", [](AttachRequest& r) { r.spec.names.hostname = "box"; }},
  };
  MixedHost host;
  AttachRequest first = MixedHost::request(GetParam());
  first.spec.aliases = {"a", "b"};
  const Result<Attached> attached = host.run(first);
  ASSERT_TRUE(attached.ok()) << attached.error().message;
  AttachRequest same = first;
  same.spec.aliases = {"b", "a"};
  same.spec.addresses = {attached->endpoint.addresses.at(0).ip};
  same.ifname = attached->ifname;
  EXPECT_EQ(host.run(same)->endpoint, attached->endpoint);
  for (const auto& [option, change] : changes) {
    AttachRequest other = first;
    change(other);
    const Result<Attached> refused = host.run(other);
    ASSERT_FALSE(refused.ok()) << option;
    EXPECT_EQ(refused.error().code, ErrorClass::kAlreadyExists);
    EXPECT_THAT(refused.error().message, HasSubstr("differs in its " + option));
  }
}

TEST_P(EveryDriver, ACrashAtAnyStepOfAnAttachLeavesAllOrNothing) {
  AttachRequest request = MixedHost::request(GetParam());
  request.spec.ports = {"8080:80"};
  std::set<size_t> outcomes;
  bool more = true;
  for (int steps = 0; more; ++steps) {
    SCOPED_TRACE(steps);
    MixedHost host;
    host.begin(request);
    more = host.run_steps(steps);
    const bool succeeded = host.answer && host.answer->ok();
    host.crash_and_restart();
    const size_t count = host.sandboxes.table().named("web").size();
    outcomes.insert(count);
    host.expect_endpoints(count);
    ASSERT_TRUE(host.answer.has_value());
    const bool undone = !succeeded && host.answer->error().code == ErrorClass::kUnavailable;
    EXPECT_EQ(count, undone ? 0U : 1U);
    ASSERT_TRUE(host.run(request).ok());
    host.expect_endpoints(1);
  }
  EXPECT_THAT(outcomes, ElementsAre(0, 1));
}

TEST_P(EveryDriver, ACrashAtAnyStepOfADetachCompletesIt) {
  AttachRequest request = MixedHost::request(GetParam());
  request.spec.ports = {"8080:80"};
  bool more = true;
  for (int steps = 0; more; ++steps) {
    SCOPED_TRACE(steps);
    MixedHost host;
    ASSERT_TRUE(host.run(request).ok());
    host.sandboxes.detach(MixedHost::scope_of(GetParam()), GetParam(), "web", false,
                          [](const Status&) {});
    more = host.run_steps(steps);
    host.crash_and_restart();
    host.expect_endpoints(0);
  }
}

TEST_P(EveryDriver, ANamespaceOnNoneIsOnNoOtherNetwork) {
  MixedHost host;
  ASSERT_TRUE(host.run(MixedHost::request("none")).ok());
  EXPECT_EQ(host.run(MixedHost::request(GetParam())).error().code, ErrorClass::kConflict);
  host.crash_and_restart();
  EXPECT_EQ(host.run(MixedHost::request(GetParam())).error().code, ErrorClass::kConflict);
  ASSERT_TRUE(host.leave("none").ok());
  ASSERT_TRUE(host.run(MixedHost::request(GetParam())).ok());
  EXPECT_EQ(host.run(MixedHost::request("none")).error().code, ErrorClass::kConflict);
}

// The decoder bounds names and lists, and a start refuses a record that it cannot decode.
TEST_P(EveryDriver, AnInvalidRequestLeavesAReadableIntent) {
  MixedHost host;
  AttachRequest request = MixedHost::request(GetParam());
  request.spec.name.assign(5000, 'n');
  request.spec.aliases.assign(300, "alias");
  host.begin(request);
  const EndpointRecords& records =
      GetParam() == "lan" ? host.local_disk.endpoints : host.disk.saved.attachments;
  while (records.empty()) ASSERT_TRUE(host.loop.run_one());
  EXPECT_TRUE(decode_attachment(encode_attachment(records.begin()->second), "file").ok());
}

TEST(Sandboxes, OneResolverServesAllDriversWithOverlaysFirst) {
  MixedHost host;
  AttachRequest bridge = MixedHost::request("lan");
  bridge.spec.names = {.hostname = "local", .search = {"b.example"}};
  AttachRequest overlay = MixedHost::request("back");
  overlay.spec.names = {.search = {"a.example"}};
  const NetworkId lan = host.run(bridge)->endpoint.network_id;
  ASSERT_TRUE(host.run(overlay).ok());
  ASSERT_THAT(host.resolvers.served, SizeIs(1));
  const auto& served = host.resolvers.served.begin()->second;
  const NamespaceRef space = host.kernel.state.local.at(0).space;
  EXPECT_EQ(host.kernel.state.local.at(0).dns_port, host.host_kernel.state.endpoints[0]->dns_port);
  EXPECT_THAT(served.networks, ElementsAre(network("back").id, lan));
  EXPECT_TRUE(served.may_forward);
  EXPECT_EQ(served.names.hostname, "local");
  EXPECT_THAT(served.names.search, ElementsAre("a.example", "b.example"));
  EXPECT_TRUE(host.sandboxes.resolvers().serves(Scope::kLocal, space));
  ASSERT_TRUE(host.leave("lan").ok());
  EXPECT_THAT(served.networks, ElementsAre(network("back").id));
  EXPECT_FALSE(served.may_forward) << "the overlay is internal";
  EXPECT_THAT(served.names.search, ElementsAre("a.example"));
  EXPECT_FALSE(host.sandboxes.resolvers().serves(Scope::kLocal, space));
  EXPECT_TRUE(host.sandboxes.resolvers().serves(Scope::kOverlay, space));
  ASSERT_TRUE(host.leave("back").ok());
  EXPECT_THAT(host.resolvers.served, IsEmpty());
}

TEST(Sandboxes, ANameOnTwoDriversIsAmbiguous) {
  MixedHost host;
  ASSERT_TRUE(host.run(MixedHost::request("front")).ok());
  ASSERT_TRUE(host.run(MixedHost::request("lan")).ok());
  EXPECT_EQ(host.leave("").error().code, ErrorClass::kInvalidArgument);
  EXPECT_EQ(host.detach("web").error().code, ErrorClass::kInvalidArgument);
  EXPECT_THAT(host.sandboxes.table().named("web"), SizeIs(2));
}

TEST(Sandboxes, ARemovedDriverUnlocksItsNamespaces) {
  MixedHost host;
  host.disk.hold = true;
  std::vector<ErrorClass> overlays;
  for (const char* name : {"front", "back"}) {
    host.worker->sandboxes().attach(
        Scope::kOverlay, MixedHost::request(name),
        [&](const Result<Attached>& got) { overlays.push_back(got.error().code); });
  }
  host.begin(MixedHost::request("lan"));
  host.loop.run();
  ASSERT_FALSE(host.answer.has_value()) << "an overlay attach holds the lock";
  host.worker.reset();
  host.loop.run();
  EXPECT_THAT(overlays, ElementsAre(ErrorClass::kUnavailable, ErrorClass::kUnavailable));
  ASSERT_TRUE(host.answer.has_value());
  EXPECT_TRUE(host.answer->ok());
}

TEST(Sandboxes, ADetachThatWaitsForAManagerDoesNotBlockLocalNetworks) {
  MixedHost host;
  ASSERT_TRUE(host.run(MixedHost::request("front")).ok());
  host.managers.up = false;
  host.worker->sandboxes().detach(Scope::kOverlay, "front", "web", false, [](const Status&) {});
  EXPECT_TRUE(host.run(MixedHost::request("lan")).ok());
}

TEST(Sandboxes, AnAttachWritesOnlyItsOwnRecordTwice) {
  MixedHost host;
  ASSERT_TRUE(host.run(MixedHost::request("front")).ok());
  host.disk.history.clear();
  host.disk.saved.attachments.clear();
  const EndpointId id = host.run(MixedHost::request("back", "/ns/b"))->endpoint.id;
  EXPECT_THAT(host.disk.history, SizeIs(2));
  EXPECT_THAT(host.disk.saved.attachments, ElementsAre(testing::Key(id)));
}

}  // namespace
}  // namespace shoal::worker
