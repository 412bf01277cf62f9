// A host with many bridge endpoints: the work of one change does not grow with them, drift is still
// repaired, and a lack of descriptors harms none of them.
#include <linux/capability.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <filesystem>
#include <future>
#include <mutex>
#include <thread>

#include "tests/netns/allocated_bytes.h"
#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "vxlan/netlink/dump.h"
#include "worker/host/drivers/driver.h"
#include "worker/host/hostnet/host_engine.h"
#include "worker/host/hostnet/host_plane.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::testing {
namespace {

using namespace std::chrono_literals;

class CrowdedHost : public ::testing::Test {
 protected:
  static constexpr std::chrono::milliseconds kNoPeriodicPass = 1h;
  // This many endpoints need several slices, and most of them share their monitors.
  static constexpr int kCrowd = 24;

  CrowdedHost() : lab_(1) {
    network_.id = NetworkId(id_text("net", 1));
    network_.spec.driver = "bridge";
    network_.subnets = {{prefix("172.21.0.0/16"), address(0), {}, {}, {}}};
    state_.networks = std::make_shared<const worker::HostNetworks>(
        worker::HostNetworks{driver().network(network_)});
  }

  void start(std::chrono::milliseconds period) {
    plane_.reset();
    worker::HostPlaneOptions options;
    options.run_dir = lab_.run_dir(1);
    options.host_namespace = lab_.path("h1");
    options.full_pass_interval = period;
    options.on_endpoint_gone = [this](const EndpointId& id, const std::string&) {
      const std::lock_guard lock(mutex_);
      gone_.insert(id);
    };
    auto plane = worker::HostPlane::start(std::move(options));
    ASSERT_TRUE(plane.ok()) << plane.error().message;
    plane_ = std::move(*plane);
  }

  // Each endpoint publishes a port, which also makes it an element of the host's table.
  worker::HostEndpoint make_endpoint(int number) {
    worker::Placement placement;
    placement.id = id(number);
    placement.mac = Mac({2, 0, 0, 0, 0, static_cast<uint8_t>(number)});
    placement.addresses = {{address(number), 16}};
    placement.gateway = true;
    worker::HostEndpoint endpoint;
    endpoint.desired = driver().endpoint(network_, placement);
    endpoint.space.path = lab_.add_namespace(name(number));
    endpoint.dns_port = 5300;
    const auto port = static_cast<uint16_t>(8000 + number);
    endpoint.ports = {{IPPROTO_TCP, Ip(), port, port, address(number), 80}};
    endpoint.open = {{address(number), IPPROTO_TCP, 80, 80}};
    return endpoint;
  }
  void add(const worker::HostEndpoint& endpoint) {
    state_.endpoints.push_back(std::make_shared<const worker::HostEndpoint>(endpoint));
  }
  void grow(int size) {
    while (std::ssize(state_.endpoints) < size) add(make_endpoint(++last_));
    EXPECT_FALSE(apply().failed());
  }

  worker::HostPass apply() {
    auto promise = std::make_shared<std::promise<worker::HostPass>>();
    plane_->set_state(state_,
                      [promise](worker::HostPass pass) { promise->set_value(std::move(pass)); });
    return promise->get_future().get();
  }

  bool succeeds(const std::string& space, const std::string& command) {
    return try_sh("nsenter --net=" + lab_.path(space) + " sh -c '" + command + "'");
  }
  // Returns after the plane has handled the notifications of all earlier changes.
  void catch_up() {
    for (int round = 0; round < 2; ++round) {
      lab_.in(name(1), "ip link set eth0 alias other");
      EXPECT_TRUE(eventually([&] { return succeeds(name(1), "ip link | grep -q shoal:"); }));
    }
  }
  bool reaches_gateway(int number) { return ping(lab_.space(name(number)), address(0), 84, 200ms); }
  std::set<EndpointId> gone() {
    const std::lock_guard lock(mutex_);
    return gone_;
  }

  struct Damage {
    std::string space, command, check;
  };
  void expect_repaired(const std::vector<Damage>& damages) {
    for (const Damage& damage : damages) {
      SCOPED_TRACE(damage.command);
      catch_up();
      lab_.in(damage.space, damage.command);
      EXPECT_TRUE(eventually([&] { return succeeds(damage.space, damage.check); }));
      EXPECT_TRUE(eventually([&] { return reaches_gateway(kCrowd); }));
    }
  }

  static const worker::Driver& driver() { return *worker::find_driver("bridge"); }
  static std::string name(int number) { return "e" + std::to_string(number); }
  // The IDs ascend with the numbers, and differ in the part that names a port.
  static EndpointId id(int number) {
    std::string text = "e" + std::to_string(1000 + number);
    text.resize(kIdLength, 'a');
    return EndpointId(text);
  }
  static Ip address(int number) { return Ip::v4({172, 21, 0, static_cast<uint8_t>(number + 1)}); }
  static ptrdiff_t open_descriptors() {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  }
  std::string bridge() const { return vxlan::bridge_name(network_.id); }

  Lab lab_;
  manager::Network network_;
  worker::HostState state_;
  int last_ = 0;
  std::mutex mutex_;  // guards gone_
  std::set<EndpointId> gone_;
  std::unique_ptr<worker::HostPlane> plane_;
};

TEST_F(CrowdedHost, AnAttachAndADetachDoNotGrowWithTheEndpoints) {
  struct Cost {
    uint64_t dumped = UINT64_MAX;
    uint64_t bytes = UINT64_MAX;
  };
  // On a loaded machine, notifications may be spread over more passes, so the best round counts.
  const auto cost_beside = [&](int size) {
    grow(size);
    Cost best;
    for (int round = 0; round < 3; ++round) {
      const worker::HostEndpoint endpoint = make_endpoint(++last_);
      catch_up();
      const uint64_t dumped = vxlan::NetlinkUsage::now().answers;
      const uint64_t bytes = allocated_bytes();
      add(endpoint);
      EXPECT_FALSE(apply().failed());
      catch_up();
      state_.endpoints.pop_back();
      state_.departed = {{endpoint.desired.id, network_.id, endpoint.space}};
      EXPECT_FALSE(apply().failed());
      state_.departed.clear();
      catch_up();
      best = {std::min(best.dumped, vxlan::NetlinkUsage::now().answers - dumped),
              std::min(best.bytes, allocated_bytes() - bytes)};
    }
    return best;
  };
  start(kNoPeriodicPass);
  const Cost few = cost_beside(10);
  const ptrdiff_t descriptors = open_descriptors();
  const Cost many = cost_beside(160);
  EXPECT_GT(few.dumped, 0U);
  EXPECT_LT(many.dumped, few.dumped + 150) << "One dump of the host's links has this many more.";
  EXPECT_LT(many.bytes, few.bytes * 3 / 2);
  // The lab and the plane each hold one descriptor for a namespace.
  EXPECT_TRUE(eventually([&] { return open_descriptors() <= descriptors + 310; }));
}

TEST_F(CrowdedHost, NotifiedDriftNeedsNoPeriodicPass) {
  start(kNoPeriodicPass);
  grow(kCrowd - 1);
  grow(kCrowd);
  const std::string last = name(kCrowd);
  const std::string port = vxlan::port_name(id(kCrowd));
  const std::string plugged = "ip link show " + port + " | grep -q master";
  expect_repaired({
      {last, "ip link delete eth0", "ip -4 address show eth0 | grep -q inet"},
      {last, "nft flush ruleset", "nft list table ip shoal-dns"},
      {"h1", "ip link set " + port + " nomaster", plugged},
      {"h1", "ip link delete " + port, plugged},
      {"h1", "ip link set " + port + " down name other", plugged},
      {"h1", "ip address flush dev " + bridge(), "ip -4 address | grep -q 172.21.0.1/"},
      {"h1", "ip link delete " + bridge(), plugged},
      {"h1", "nft flush set inet shoal open4", "nft list set inet shoal open4 | grep -q 172.21"},
      {"h1", "nft flush map inet shoal-ports port4", "nft list ruleset | grep -q 8001"},
      {"h1", "nft flush map bridge shoal-guard ports",
       "nft list map bridge shoal-guard ports | grep -q " + port},
  });
}

// The fault returns before the engine has read the notifications of its own repair.
TEST_F(CrowdedHost, AFaultThatReturnsImmediatelyIsRepairedAgain) {
  auto engine =
      worker::HostEngine::open({.run_dir = lab_.run_dir(1), .host_namespace = lab_.path("h1")});
  ASSERT_TRUE(engine.ok()) << engine.error().message;
  (*engine)->set_state(state_);
  ASSERT_FALSE((*engine)->pass(worker::Look::kEverywhere, false).failed());
  for (int round = 0; round < 4; ++round) {
    lab_.in("h1", "ip link set " + bridge() + " mtu 1400");
    for (const uint64_t token : (*engine)->watches().wait(0)) (*engine)->handle_event(token);
    (*engine)->pass(worker::Look::kStirred, true);
    EXPECT_TRUE(succeeds("h1", "ip link show " + bridge() + " | grep -q mtu.1500")) << round;
  }
}

TEST_F(CrowdedHost, AnEndpointDoesNotReplaceTheHostsTable) {
  start(20ms);
  grow(2);
  const auto handle = [&] { return lab_.in("h1", "nft -a list table inet shoal | head -1"); };
  const std::string before = handle();
  grow(4);
  // This makes the plane compare the table with what it believes.
  lab_.in("h1", "nft 'add chain inet shoal passing; delete chain inet shoal passing'");
  catch_up();
  EXPECT_EQ(handle(), before);
  EXPECT_TRUE(succeeds("h1", "nft list set inet shoal open4 | grep -q " + address(4).str()));
}

TEST_F(CrowdedHost, ThePeriodicPassFindsTheRest) {
  start(50ms);
  grow(kCrowd);
  const std::string accept_ra = "net.ipv6.conf." + vxlan::port_name(id(kCrowd)) + ".accept_ra";
  expect_repaired({
      {"h1", "sysctl -qw " + accept_ra + "=1", "sysctl -n " + accept_ra + " | grep -q 0"},
  });
  lab_.remove_namespace(name(9));
  EXPECT_TRUE(eventually([&] { return gone() == std::set{id(9)}; }));
}

TEST_F(CrowdedHost, EndpointsOfOneProcessShareAPidfdAndAllSeeItsExit) {
  const auto pidfds = [] {
    return std::ranges::count_if(
        std::filesystem::directory_iterator("/proc/self/fd"), [](const auto& entry) {
          std::error_code closed;
          return read_symlink(entry.path(), closed).string().find("pidfd") != std::string::npos;
        });
  };
  worker::NamespaceRef process;
  process.pid = fork();
  ASSERT_GE(process.pid, 0);
  if (process.pid == 0) {
    alarm(60);
    while (true) pause();
  }
  auto first_watches = worker::WatchSet::make();
  auto second_watches = worker::WatchSet::make();
  ASSERT_TRUE(first_watches.ok() && second_watches.ok());
  worker::EndpointSet first(*first_watches);
  worker::EndpointSet second(*second_watches);
  for (const int number : {1, 2, 3}) EXPECT_TRUE(first.ensure(id(number), process).ok());
  EXPECT_TRUE(second.ensure(id(4), process).ok());
  second.erase(id(4));
  EXPECT_TRUE(second.ensure(id(5), process).ok());
  first.erase(id(1));
  EXPECT_EQ(pidfds(), 1);

  kill(process.pid, SIGKILL);
  waitpid(process.pid, nullptr, 0);
  const auto ended = [](worker::WatchSet& watches, worker::EndpointSet& endpoints) {
    for (const uint64_t token : watches.wait(0)) endpoints.handle_event(token);
    std::set<EndpointId> ids;
    for (const auto& [gone, reason] : endpoints.take_ended(false)) ids.insert(gone);
    for (const EndpointId& gone : ids) endpoints.erase(gone);
    return ids;
  };
  EXPECT_EQ(ended(*first_watches, first), (std::set{id(2), id(3)}));
  EXPECT_EQ(ended(*second_watches, second), std::set{id(5)});
  EXPECT_EQ(pidfds(), 0);
}

TEST_F(CrowdedHost, WorksWithoutTheCapabilityToShareMonitors) {
  // Capabilities belong to a thread, and the plane's threads inherit them.
  std::thread([&] {
    __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
    std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> sets{};
    ASSERT_EQ(syscall(SYS_capget, &header, sets.data()), 0);
    sets[0].effective &= ~(1U << CAP_NET_BROADCAST);
    ASSERT_EQ(syscall(SYS_capset, &header, sets.data()), 0);
    start(kNoPeriodicPass);
  }).join();
  ASSERT_NE(plane_, nullptr);
  grow(kCrowd);
  expect_repaired({{name(kCrowd), "nft flush ruleset", "nft list table ip shoal-dns"},
                   {name(kCrowd), "ip link delete eth0", "ip link show eth0 | grep -q ,UP"}});
}

TEST_F(CrowdedHost, ALackOfDescriptorsFailsOnlyTheNewEndpoint) {
  start(20ms);
  grow(kCrowd);
  const worker::HostEndpoint late = make_endpoint(kCrowd + 1);
  worker::NamespaceRef process;
  process.pid = getpid();
  rlimit limit{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &limit), 0);
  const rlimit none{0, limit.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
  const Status there = worker::still_there(process);
  add(late);
  worker::HostPass pass = apply();
  // The periodic pass meanwhile fails to check the endpoints whose sockets are closed.
  const bool scanned = eventually([&] { return apply().endpoint_errors.size() > 1; });
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &limit), 0);

  EXPECT_TRUE(scanned);
  ASSERT_FALSE(there.ok());
  EXPECT_EQ(there.error().code, ErrorClass::kResourceExhausted);
  ASSERT_TRUE(pass.endpoint_errors.contains(late.desired.id));
  const Error& error = pass.endpoint_errors.at(late.desired.id);
  EXPECT_EQ(error.code, ErrorClass::kResourceExhausted);
  EXPECT_NE(error.message.find("limit of open files"), std::string::npos) << error.message;
  EXPECT_TRUE(gone().empty());
  for (int number = 1; number <= kCrowd + 1; ++number) {
    EXPECT_TRUE(eventually([&] { return reaches_gateway(number); })) << number;
  }
}

}  // namespace
}  // namespace shoal::testing
