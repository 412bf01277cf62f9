// Attaching, naming, refusing, leaving: what a caller of the data plane sees.
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <future>

#include "tests/fakes/counted_work.h"
#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "vxlan/netlink/socket.h"
#include "worker/kernel/namespace_check.h"
#include "worker/kernel/probe.h"
#include "worker/overlay/attach/data_path_port.h"

namespace shoal::testing {
namespace {

Result<worker::NamespaceRef> check(worker::DataPlane& plane, const worker::NamespaceRef& ref,
                                   const std::string& ifname) {
  std::promise<Result<worker::NamespaceRef>> promise;
  plane.check_namespace(ref, ifname, [&](auto result) { promise.set_value(std::move(result)); });
  return promise.get_future().get();
}

worker::NamespaceRef by_path(const std::string& path) { return {.path = path}; }

// A process that waits in a namespace of its own until it is killed.
class Sleeper {
 public:
  Sleeper() {
    int ready[2];
    EXPECT_EQ(pipe(ready), 0);
    pid_ = fork();
    if (pid_ == 0) {
      const bool made = unshare(CLONE_NEWNET) == 0;
      [[maybe_unused]] const ssize_t size = write(ready[1], made ? "y" : "n", 1);
      while (true) pause();
    }
    char answer = 0;
    EXPECT_EQ(read(ready[0], &answer, 1), 1);
    EXPECT_EQ(answer, 'y');
    close(ready[0]);
    close(ready[1]);
  }
  ~Sleeper() { end(); }
  void end() {
    if (pid_ == 0) return;
    kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
    pid_ = 0;
  }
  pid_t pid() const { return pid_; }

 private:
  pid_t pid_ = 0;
};

TEST(TeardownTest, LeavesTheHostAndTheNamespacesAsTheyWere) {
  Lab lab(2);
  Topology topology(lab);
  const NetworkId network = topology.add_network(1, {"10.0.1.0/24", "fd01::/64"});
  const EndpointId e1 = topology.add_endpoint(1, 1, network, {"10.0.1.1/24", "fd01::1/64"});
  topology.add_endpoint(2, 2, network, {"10.0.1.2/24", "fd01::2/64"});
  topology.endpoint(e1).dns_port = 5353;
  lab.in("e1", "ip link set lo up");
  const auto picture = [&] {
    std::string text;
    for (const std::string name : {"h1", "e1"}) {
      for (const char* command : {"ip -j link", "ip -j addr", "ip -j route", "bridge -j fdb",
                                  "ip -j neigh show nud permanent", "nft -j list ruleset"}) {
        text += lab.in(name, command);
      }
    }
    // Of an address that the kernel still tests for others who have it.
    const std::string tested = "\"tentative\":true,";
    for (size_t at = 0; (at = text.find(tested, at)) != std::string::npos;) {
      text.erase(at, tested.size());
    }
    return text;
  };
  const std::string before = picture();
  topology.apply(2);
  EXPECT_NE(picture(), before);
  worker::WorkerState empty;
  empty.complete = true;
  worker::DataPlane& plane = lab.start(1);
  set_state(plane, topology.state_of(1));
  const worker::PassResult result = set_state(plane, empty);
  EXPECT_TRUE(result.problems.empty());
  EXPECT_EQ(picture(), before);
  EXPECT_TRUE(std::filesystem::is_empty(lab.run_dir(1) + "/netns"));
}

TEST(TeardownTest, RemoveAllFindsWhatAnEarlierRunLeft) {
  Lab lab(1);
  Topology topology(lab);
  const NetworkId network = topology.add_network(1, {"10.0.1.0/24"});
  topology.add_endpoint(1, 1, network, {"10.0.1.1/24"});
  topology.apply(1);
  lab.stop(1);
  std::promise<Status> promise;
  lab.start(1).remove_all([&](Status status) { promise.set_value(std::move(status)); });
  EXPECT_TRUE(promise.get_future().get().ok());
  EXPECT_TRUE(std::filesystem::is_empty(lab.run_dir(1) + "/netns"));
  EXPECT_EQ(lab.in("e1", "ip -br link | wc -l"), "1\n");
}

TEST(TeardownTest, TheDepartedOfAnEarlierRunAreTakenOutBeforeTheStateIsComplete) {
  Lab lab(1);
  Topology topology(lab);
  const NetworkId one = topology.add_network(1, {"10.0.1.0/24"});
  const NetworkId two = topology.add_network(2, {"10.0.2.0/24"});
  const EndpointId e1 = topology.add_endpoint(1, 1, one, {"10.0.1.1/24"});
  const EndpointId e2 = topology.add_endpoint(2, 1, two, {"10.0.2.1/24"});
  const EndpointId e3 = topology.add_endpoint(3, 1, two, {"10.0.2.2/24"});
  for (const std::string space : {"e1", "e2"}) lab.in(space, "ip link set lo up");
  const std::string bare = lab.in("e1", "ip -j link; nft list ruleset");
  for (const EndpointId& id : {e1, e2, e3}) topology.endpoint(id).dns_port = 5353;
  topology.apply(1);
  lab.stop(1);
  worker::WorkerState state = topology.state_of(1);
  state.complete = false;
  for (const EndpointId& id : {e1, e2}) {
    const worker::LocalEndpoint& gone = topology.endpoint(id);
    state.departed.push_back({id, gone.network, gone.space});
  }
  state.local.erase_if([&](const auto& endpoint) { return endpoint.id != e3; });
  const worker::PassResult result = set_state(lab.start(1), state);
  EXPECT_EQ(result.departed, (std::set{e1, e2}));
  for (const std::string space : {"e1", "e2"}) {
    EXPECT_EQ(lab.in(space, "ip -j link; nft list ruleset"), bare);
  }
  EXPECT_NE(lab.in("e3", "ip -j link; nft list ruleset"), bare);
  EXPECT_FALSE(std::filesystem::exists(lab.overlay_path(1, one)));
  EXPECT_TRUE(std::filesystem::exists(lab.overlay_path(1, two)));
}

// dockerd unmounts a namespace, and deletes the mount point only later.
TEST(TeardownTest, AnEndpointDepartsIfOnlyTheMountPointOfItsNamespaceIsLeft) {
  Lab lab(1);
  Topology topology(lab);
  const NetworkId network = topology.add_network(1, {"10.0.1.0/24"});
  const EndpointId id = topology.add_endpoint(1, 1, network, {"10.0.1.1/24"});
  topology.apply(1);
  lab.stop(1);
  const auto opened = worker::open_namespace(topology.endpoint(id).space);
  ASSERT_TRUE(opened.ok()) << opened.error().message;
  sh("umount --lazy " + lab.path("e1"));
  topology.remove(id);
  worker::WorkerState state = topology.state_of(1);
  state.departed = {{id, network, opened->ref}};
  const worker::PassResult result = set_state(lab.start(1), state);
  EXPECT_EQ(result.failures(), std::set<std::string>());
  EXPECT_EQ(result.departed, std::set{id});
}

TEST(AttachTest, TakesTheNextFreeNameUnlessOneIsAskedFor) {
  Lab lab(1);
  Topology topology(lab);
  const NetworkId red = topology.add_network(1, {"10.0.1.0/24"});
  const NetworkId blue = topology.add_network(2, {"10.0.2.0/24"});
  const EndpointId first = topology.add_endpoint(1, 1, red, {"10.0.1.1/24"});
  const EndpointId second = topology.add_endpoint(2, 1, blue, {"10.0.2.2/24"});
  const EndpointId named = topology.add_endpoint(3, 1, blue, {"10.0.2.3/24"}, "blue0");
  const EndpointId taken = topology.add_endpoint(4, 1, blue, {"10.0.2.4/24"}, "blue0");
  for (const EndpointId& id : {second, named, taken}) {
    topology.endpoint(id).space = topology.endpoint(first).space;
  }
  worker::PassResult result = set_state(lab.start(1), topology.state_of(1));
  EXPECT_EQ(result.attached[first].ifname, "eth0");
  EXPECT_EQ(result.attached[second].ifname, "eth1");
  EXPECT_EQ(result.attached[named].ifname, "blue0");
  ASSERT_TRUE(result.endpoint_errors.contains(taken));
  EXPECT_EQ(result.endpoint_errors[taken].code, ErrorClass::kAlreadyExists);
  EXPECT_NE(result.endpoint_errors[taken].message.find("blue0"), std::string::npos);
}

// One host on an overlay with the given number of remote endpoints.
class LargeNetwork {
 public:
  explicit LargeNetwork(int remotes) : remotes_(remotes) {
    // A periodic pass would add to the work that the tests count.
    lab_.set_full_pass(std::chrono::hours(1));
    plane_ = &lab_.start(1);
    apply(with_another_endpoint());
  }
  worker::WorkerState with_another_endpoint() {
    ++locals_;
    topology_.add_endpoint(locals_, 1, network_, {"10.0.1." + std::to_string(locals_) + "/16"});
    worker::WorkerState state = topology_.state_of(1);
    for (int i = 0; i < remotes_; ++i) {
      const auto low = static_cast<uint8_t>(i);
      const auto high = static_cast<uint8_t>(i >> 8);
      state.remote.push_back({network_,
                              {Ip::v4({10, 0, static_cast<uint8_t>(100 + high), low})},
                              Mac({2, 1, 0, 0, high, low}),
                              topology_.vtep(2)});
    }
    return state;
  }
  // Returns the number of changes to the kernel.
  size_t apply(worker::WorkerState state) {
    const worker::PassResult result = set_state(*plane_, std::move(state));
    EXPECT_EQ(result.failures(), std::set<std::string>());
    return result.ops;
  }
  const Lab& lab() const { return lab_; }

 private:
  Lab lab_{1};
  Topology topology_{lab_};
  const NetworkId network_ = topology_.add_network(1, {"10.0.0.0/16"});
  const int remotes_;
  int locals_ = 0;
  worker::DataPlane* plane_ = nullptr;
};

// A pass for late notifications can add to any one round, so the cheapest round counts.
constexpr int kAttachRounds = 3;

TEST(AttachTest, ReadsAndChangesNoMoreOnALargeNetwork) {
  const auto changes_with = [](int remotes) {
    LargeNetwork network(remotes);
    size_t changes = SIZE_MAX;
    uint64_t read = UINT64_MAX;
    for (int round = 0; round < kAttachRounds; ++round) {
      const uint64_t before = vxlan::NetlinkUsage::now().answers;
      changes = std::min(changes, network.apply(network.with_another_endpoint()));
      read = std::min(read, vxlan::NetlinkUsage::now().answers - before);
    }
    EXPECT_LT(read, uint64_t{200}) << "A dump returns two entries for each remote endpoint.";
    EXPECT_TRUE(ping(network.lab().space("e1"), ip("10.0.1.4")));
    return changes;
  };
  const size_t few = changes_with(200);
  EXPECT_GT(few, 0U);
  EXPECT_EQ(changes_with(2000), few);
}

TEST(AttachTest, TheWorkIsAtMostLinearInTheRemoteEndpoints) {
  SHOAL_RUN_COUNTED();
  const auto cost_with = [](int remotes) {
    LargeNetwork network(remotes);
    uint64_t least = UINT64_MAX;
    for (int round = 0; round < kAttachRounds; ++round) {
      worker::WorkerState state = network.with_another_endpoint();
      least = std::min(least, count_instructions([&] { network.apply(std::move(state)); }));
    }
    return least;
  };
  const uint64_t few = cost_with(200);
  EXPECT_LE(cost_with(2000), 10 * few);
}

TEST(AttachTest, AVniInUseByAnotherProgramIsRefusedInWords) {
  Lab lab(1);
  Topology topology(lab);
  const NetworkId network = topology.add_network(1, {"10.0.1.0/24"});
  const EndpointId id = topology.add_endpoint(1, 1, network, {"10.0.1.1/24"});
  lab.in("h1", "ip link add other type vxlan id 4097 dstport 4789 local 192.168.90.11");
  worker::DataPlane& plane = lab.start(1);
  const worker::PassResult result = set_state(plane, topology.state_of(1));
  ASSERT_TRUE(result.endpoint_errors.contains(id));
  EXPECT_EQ(result.endpoint_errors.at(id).code, ErrorClass::kConflict);
  EXPECT_NE(result.endpoint_errors.at(id).message.find("4097"), std::string::npos);
  lab.in("h1", "ip link del other");
  // The periodic pass tries again.
  EXPECT_TRUE(
      eventually([&] { return try_sh("nsenter --net=" + lab.path("e1") + " ip link show eth0"); }));
}

TEST(AttachTest, DnsIsLedToItsServerOverUdpAndTcp) {
  Lab lab(1);
  Topology topology(lab);
  const NetworkId network = topology.add_network(1, {"10.0.1.0/24"});
  const EndpointId id = topology.add_endpoint(1, 1, network, {"10.0.1.1/24"});
  topology.endpoint(id).dns_port = 5353;
  topology.apply(1);
  const auto& e1 = lab.space("e1");
  EXPECT_TRUE(udp_echo(e1, e1, ip("127.0.0.11"), 53, 5353));
  EXPECT_TRUE(TcpFlow(e1, e1, ip("127.0.0.11"), 53, 5353).carry(10000));
  // Nothing of an endpoint's traffic is tracked by the kernel.
  EXPECT_TRUE(try_sh("nsenter --net=" + lab.path("e1") +
                     " sh -c '! grep -qv ^0 /proc/sys/net/netfilter/nf_conntrack_count'"));
  topology.endpoint(id).dns_port = 5454;
  topology.apply(1);
  EXPECT_TRUE(udp_echo(e1, e1, ip("127.0.0.11"), 53, 5454));
  EXPECT_FALSE(udp_echo(e1, e1, ip("127.0.0.11"), 53, 5353));
  lab.in("e1", "nft flush chain ip shoal-dns query");
  EXPECT_TRUE(
      eventually([&] { return udp_echo(e1, e1, ip("127.0.0.11"), 53, 5454); }, 2 * kPatience));
  lab.stop(1);
  EXPECT_EQ(set_state(lab.start(1), topology.state_of(1)).ops, 0U);
}

TEST(CheckTest, SaysWhatIsWrongWithANamespace) {
  Lab lab(1);
  worker::DataPlane& plane = lab.start(1);
  const std::string path = lab.add_namespace("e1");
  lab.in("e1", "ip link add eth0 type bridge");
  const auto good = check(plane, by_path(path), "");
  ASSERT_TRUE(good.ok());
  EXPECT_NE(good->inode, 0U);
  const auto message = [&](const worker::NamespaceRef& ref, const std::string& ifname) {
    const auto result = check(plane, ref, ifname);
    return result.ok() ? "fine" : result.error().message;
  };
  EXPECT_EQ(message(by_path(path), "eth1"), "fine");
  EXPECT_EQ(message(by_path(path), "eth0"),
            "interface eth0 already exists in that namespace: choose another with --ifname");
  EXPECT_EQ(message(by_path("/tmp/no-such"), ""), "there is no network namespace at /tmp/no-such");
  EXPECT_EQ(message(by_path("/proc/self/ns/uts"), ""),
            "/proc/self/ns/uts is not a network namespace");
  EXPECT_EQ(message(by_path("/etc/passwd"), ""), "/etc/passwd is not a network namespace");
  EXPECT_EQ(message({.pid = 999999999}, ""), "no process 999999999");
  EXPECT_EQ(message({}, ""), "specify a network namespace by path or by process ID");
  EXPECT_NE(message(by_path(lab.path("h1")), "").find("host's own"), std::string::npos);
  EXPECT_NE(message({.pid = getpid()}, "").find("host's own"), std::string::npos);
  EXPECT_NE(message(by_path(path), "a name").find("invalid interface name"), std::string::npos);
  worker::NamespaceRef other = *good;
  other.inode += 1;
  EXPECT_NE(message(other, "").find("a different network namespace"), std::string::npos);
}

TEST(CheckTest, AProcessIsKnownByItsStartTimeToo) {
  Lab lab(1);
  worker::DataPlane& plane = lab.start(1);
  const Sleeper sleeper;
  const auto good = check(plane, {.pid = sleeper.pid()}, "");
  ASSERT_TRUE(good.ok()) << good.error().message;
  EXPECT_NE(good->pid_start_time, 0U);
  worker::NamespaceRef reused = *good;
  reused.pid_start_time += 1;
  const auto refused = check(plane, reused, "");
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code, ErrorClass::kNotFound);
  EXPECT_NE(refused.error().message.find("exited"), std::string::npos);
}

TEST(GoneTest, AProcessThatEndsIsToldAndItsPortRemoved) {
  Lab lab(1);
  Topology topology(lab);
  const NetworkId network = topology.add_network(1, {"10.0.1.0/24"});
  const EndpointId id = topology.add_endpoint(1, 1, network, {"10.0.1.1/24"});
  Sleeper sleeper;
  worker::DataPlane& plane = lab.start(1);
  topology.endpoint(id).space = *check(plane, {.pid = sleeper.pid()}, "");
  ASSERT_TRUE(set_state(plane, topology.state_of(1)).endpoint_errors.empty());
  sleeper.end();
  ASSERT_TRUE(eventually([&] { return !lab.gone(1).empty(); }));
  EXPECT_NE(lab.gone(1)[0].find("exited"), std::string::npos);
  EXPECT_TRUE(eventually([&] { return !std::filesystem::exists(lab.overlay_path(1, network)); }));
  EXPECT_EQ(lab.gone(1).size(), 1U);
  // This waits for the end of the pass that removed the overlay.
  EXPECT_TRUE(set_state(plane, topology.state_of(1)).endpoint_errors.contains(id));
  EXPECT_EQ(lab.repairs(1), 0U) << "an exit is not drift";
}

TEST(GoneTest, ANamespaceWhosePathWentIsToldAndLetGo) {
  Lab lab(1);
  Topology topology(lab);
  const NetworkId network = topology.add_network(1, {"10.0.1.0/24"});
  topology.add_endpoint(1, 1, network, {"10.0.1.1/24"});
  topology.add_endpoint(2, 1, network, {"10.0.1.2/24"});
  topology.apply(1);
  lab.remove_namespace("e1");
  ASSERT_TRUE(eventually([&] { return !lab.gone(1).empty(); }));
  // Another namespace at the same path is another namespace.
  EXPECT_TRUE(eventually([&] {
    return lab.in_overlay(1, network, "ip -br link").find("veend1") == std::string::npos;
  }));
  EXPECT_NE(lab.in_overlay(1, network, "ip -br link").find("veend2"), std::string::npos);
}

TEST(DataPathPortTest, IsLostToAnotherKindOfUserOnly) {
  Lab lab(1);
  vxlan::NetlinkSocket host = *vxlan::NetlinkSocket::open(lab.space("h1"));
  worker::DataPathPort port;
  const auto taken = [&](const Ip& local) {
    const Status ours = port.check(lab.space("h1"), host, local, 4789);
    EXPECT_TRUE(ours.ok() || ours.error().code == ErrorClass::kAlreadyExists);
    return ours.ok() ? "" : ours.error().message;
  };
  EXPECT_EQ(taken(ip("192.168.90.11")), "");
  EXPECT_EQ(taken(ip("fd90::11")), "");
  lab.in("h1", "ip link add other type vxlan id 42 dstport 4789");
  lab.in("h1", "ip link set other up");
  EXPECT_EQ(taken(ip("192.168.90.11")), "") << "the kernel's socket is shared";
  EXPECT_EQ(taken(ip("192.168.90.11")), "") << "also when asked again";
  lab.in("h1", "ip link del other");
  EXPECT_EQ(taken(ip("192.168.90.11")), "");
  lab.in("h1", "ip link add other type vxlan external dstport 4789");
  lab.in("h1", "ip link set other up");
  EXPECT_NE(taken(ip("192.168.90.11")).find("4789/udp (data path) is in use"), std::string::npos);
  EXPECT_NE(taken(ip("fd90::11")).find("4789/udp (data path) is in use"), std::string::npos);
  lab.in("h1", "ip link del other");
  EXPECT_EQ(taken(ip("192.168.90.11")), "");
}

TEST(ProbeTest, FindsAllFeaturesHere) {
  for (const auto& missing : worker::probe_features()) {
    EXPECT_FALSE(missing.needed) << missing.sentence;
  }
}

}  // namespace
}  // namespace shoal::testing
