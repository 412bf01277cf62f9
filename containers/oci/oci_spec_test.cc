#include "containers/oci/oci_spec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json/serialize.hpp>

#include "base/codec/json.h"

namespace shoal::worker {
namespace {

namespace json = boost::json;
using testing::Contains;
using testing::HasSubstr;
using testing::Not;
using testing::SizeIs;

json::value spec_of(const OciContainer& container) {
  const auto spec = parse_json(render_oci_spec(container));
  EXPECT_TRUE(spec.ok());
  return *spec;
}

std::string at(const json::value& value, const char* pointer) {
  boost::json::error_code error;
  const json::value* found = value.find_pointer(pointer, error);
  return found == nullptr ? "absent" : json::serialize(*found);
}

TEST(Capabilities, AreDockersWithWhatWasAddedAndDropped) {
  const auto usual = *capabilities({}, {}, false);
  EXPECT_THAT(usual, SizeIs(14));
  EXPECT_THAT(usual, Contains("CAP_NET_BIND_SERVICE"));
  EXPECT_THAT(usual, Not(Contains("CAP_NET_ADMIN")));
  EXPECT_THAT(*capabilities({"net_admin"}, {}, false), Contains("CAP_NET_ADMIN"));
  EXPECT_THAT(*capabilities({"CAP_CHOWN"}, {"all"}, false), testing::ElementsAre("CAP_CHOWN"));
  const auto most = *capabilities({"ALL"}, {"MKNOD"}, false);
  EXPECT_THAT(most, Contains("CAP_SYS_ADMIN"));
  EXPECT_THAT(most, Not(Contains("CAP_MKNOD")));
  EXPECT_THAT(*capabilities({}, {"MKNOD"}, true), Contains("CAP_MKNOD"));
  EXPECT_THAT(capabilities({"FLY"}, {}, false).error().message, HasSubstr("\"FLY\""));
}

TEST(Capabilities, AreNoneThatTheHostLacks) {
  const auto all = *capabilities({}, {}, true);
  EXPECT_THAT(available_capabilities(all, 1U << 21U), testing::ElementsAre("CAP_SYS_ADMIN"));
  EXPECT_EQ(available_capabilities(all, UINT64_MAX), all);
}

TEST(OciSpec, HasNamespacesOfItsOwnAndHidesTheHost) {
  OciContainer container;
  container.process.args = {"sh"};
  container.hostname = "web";
  const json::value spec = spec_of(container);
  EXPECT_EQ(at(spec, "/hostname"), "\"web\"");
  EXPECT_EQ(at(spec, "/process/apparmorProfile"), "absent");
  EXPECT_EQ(at(spec, "/linux/namespaces/4"), R"({"type":"network"})");
  EXPECT_THAT(at(spec, "/linux/maskedPaths"), HasSubstr("/proc/kcore"));
  EXPECT_THAT(at(spec, "/linux/seccomp/defaultAction"), HasSubstr("ERRNO"));
  EXPECT_EQ(at(spec, "/linux/resources/memory"), "absent");
  EXPECT_EQ(at(spec, "/linux/resources/devices/0/allow"), "false");

  container.privileged = true;
  container.netns = "/proc/7/ns/net";
  const json::value open = spec_of(container);
  EXPECT_EQ(at(open, "/linux/seccomp"), "absent");
  EXPECT_EQ(at(open, "/linux/maskedPaths"), "absent");
  EXPECT_EQ(at(open, "/linux/namespaces/4/path"), "\"/proc/7/ns/net\"");
}

TEST(OciSpec, LimitsAreInTheKernelsUnits) {
  OciContainer container;
  container.memory = 512 << 20;
  container.nano_cpus = 1'500'000'000;
  container.pids = 100;
  const json::value spec = spec_of(container);
  EXPECT_EQ(at(spec, "/linux/resources/memory/limit"), "536870912");
  EXPECT_EQ(at(spec, "/linux/resources/cpu/quota"), "150000");
  EXPECT_EQ(at(spec, "/linux/resources/cpu/period"), "100000");
  EXPECT_EQ(at(spec, "/linux/resources/pids/limit"), "100");
}

TEST(OciSpec, AlwaysSetsTheOomScore) {
  OciContainer container;
  EXPECT_EQ(at(spec_of(container), "/process/oomScoreAdj"), "0");
  container.oom_score_adj = -500;
  EXPECT_EQ(at(spec_of(container), "/process/oomScoreAdj"), "-500");
}

TEST(OciSpec, AMountTakesThePlaceOfTheUsualOne) {
  OciContainer container;
  container.mounts = {{"bind", "/srv/shm", "/dev/shm", {"rbind", "ro"}}};
  const std::string mounts = at(spec_of(container), "/mounts");
  EXPECT_THAT(mounts, HasSubstr("/srv/shm"));
  EXPECT_THAT(mounts, Not(HasSubstr("mode=1777")));
}

TEST(OciSpec, ItsProcessIsReadBack) {
  OciContainer container;
  OciProcess& process = container.process;
  process.args = {"httpd", "-f"};
  process.env = {"A=1", "B=2"};
  process.cwd = "/srv";
  process.user = {1000, 100, {5, 6}};
  process.terminal = true;
  process.capabilities = {"CAP_CHOWN"};
  const OciProcess read = parse_oci_process(render_oci_spec(container));
  EXPECT_EQ(read.args, process.args);
  EXPECT_EQ(read.env, process.env);
  EXPECT_EQ(read.cwd, process.cwd);
  EXPECT_EQ(read.user, process.user);
  EXPECT_EQ(read.capabilities, process.capabilities);
  EXPECT_TRUE(read.terminal);
  EXPECT_TRUE(parse_oci_process("{").args.empty());
}

}  // namespace
}  // namespace shoal::worker
