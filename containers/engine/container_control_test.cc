#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "containers/host/process_table.h"
#include "containers/host/usage_reader.h"
#include "containers/spec/resource_update.h"
#include "model/container/long_names.h"
#include "model/container/name_rules.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(LongNames, TheAbbreviationIsOneLabelAndNeverChanges) {
  const std::string name = "web." + std::string(100, 'x');
  EXPECT_EQ(abbreviate_name(name), "web-" + std::string(42, 'x') + "-d20cbd5a1ea1a37d");
  EXPECT_TRUE(is_host_name(abbreviate_name(name)));
  EXPECT_NE(abbreviate_name(name + "1"), abbreviate_name(name + "2"));
  EXPECT_EQ(abbreviate_name(name + "A"), abbreviate_name(name + "a"));
  EXPECT_EQ(short_form_of(std::string(63, 'x')), std::string(63, 'x'));
  EXPECT_TRUE(is_long_name(std::string(255, 'x')));
  EXPECT_FALSE(is_long_name(std::string(256, 'x')));
  EXPECT_FALSE(is_long_name(name + " "));
}

TEST(LongNames, ARedirectedLinkKeepsItsAlias) {
  const auto redirected = [](std::string link, const std::string& to) {
    return redirect_link(link, "db", to) ? link : "unchanged";
  };
  EXPECT_EQ(redirected("db", "old"), "old:db");
  EXPECT_EQ(redirected("db:sql", "old"), "old:sql");
  EXPECT_EQ(redirected("cache:db", "old"), "unchanged");
  EXPECT_TRUE(parse_link(redirected("db", std::string(200, 'x'))).ok());
  EXPECT_TRUE(parse_link(redirected("db", "a..b")).ok());
}

TEST(PsArguments, OnlyOptionsPass) {
  EXPECT_THAT(*ps_arguments(" "), ElementsAre("-ef"));
  EXPECT_THAT(*ps_arguments("-eo  pid=PID,%cpu:8"), ElementsAre("-eo", "pid=PID,%cpu:8"));
  EXPECT_TRUE(ps_arguments("-o user,pid=PID").ok());
  for (const char* text : {"aux; id", "$(id)", "aux\n-e", "-o 'pid'", "-o uid=PID", "-oppid=PID",
                           "-o pid=PID,ppid=PID"}) {
    EXPECT_FALSE(ps_arguments(text).ok()) << text;
  }
  EXPECT_FALSE(ps_arguments(std::string(1025, 'a')).ok());
}

TEST(PsOutput, KeepsTheContainersProcessesAndTheirThreads) {
  const auto table = parse_ps_output(
      "USER  PID  CMD\nroot  1  init\nroot  -  -\nwww  20  sh  -c  sleep\nwww  -  -\nwww 21\nodd\n",
      {20, 21});
  ASSERT_TRUE(table.ok());
  EXPECT_THAT(table->titles(), ElementsAre("USER", "PID", "CMD"));
  ASSERT_EQ(table->processes_size(), 3);
  EXPECT_THAT(table->processes(0).fields(), ElementsAre("www", "20", "sh -c sleep"));
  EXPECT_THAT(table->processes(1).fields(), ElementsAre("www", "-", "-"));
  EXPECT_THAT(table->processes(2).fields(), ElementsAre("www", "21", ""));
  EXPECT_FALSE(parse_ps_output("USER CMD\nroot init\n", {1}).ok());
  EXPECT_FALSE(parse_ps_output("", {1}).ok());
}

containers::ContainerStats usage_of(bool unified, std::map<std::string, std::string> files) {
  const auto read = [&](std::string_view, std::string_view file) {
    return files[std::string(file)];
  };
  containers::ContainerStats out;
  read_cgroup_usage({unified, read}, {.memory_bytes = 1U << 30}, out);
  return out;
}

TEST(Usage, CgroupV2) {
  const auto usage =
      usage_of(true, {{"cpu.stat",
                       "usage_usec 30\nuser_usec 20\nsystem_usec 10\nnr_periods 4\nnr_throttled 3\n"
                       "throttled_usec 7\n"},
                      {"memory.current", "4096\n"},
                      {"memory.max", "max\n"},
                      {"memory.events", "max 9\noom 2\noom_kill 1\n"},
                      {"memory.stat", "anon 100\ninactive_file 200\n"},
                      {"io.stat", "8:16 rbytes=11 wbytes=12 rios=1 wios=2 dbytes=5 dios=6\n7:0 \n"},
                      {"pids.current", "3\n"},
                      {"pids.max", "max\n"}});
  EXPECT_EQ(usage.cpu().ShortDebugString(),
            "total: 30000 kernel: 10000 user: 20000 periods: 4 throttled_periods: 3 "
            "throttled_time: 7000");
  EXPECT_EQ(usage.memory().usage(), 4096U);
  EXPECT_EQ(usage.memory().limit(), 1U << 30);
  EXPECT_EQ(usage.memory().failures(), 2U);
  EXPECT_EQ(usage.memory().details().at("inactive_file"), 200U);
  ASSERT_EQ(usage.block_bytes_size(), 2);
  EXPECT_EQ(usage.block_bytes(1).ShortDebugString(),
            "major: 8 minor: 16 operation: \"write\" value: 12");
  ASSERT_EQ(usage.block_operations_size(), 2);
  EXPECT_EQ(usage.block_operations(0).value(), 1U);
  EXPECT_EQ(usage.pids(), 3U);
  EXPECT_EQ(usage.pids_limit(), 0U);
}

TEST(Usage, CgroupV1) {
  const auto usage = usage_of(
      false, {{"cpuacct.usage", "50\n"},
              {"cpuacct.usage_percpu", "20 30 \n"},
              {"cpuacct.stat", "user 2\nsystem 1\n"},
              {"memory.limit_in_bytes", "9223372036854771712\n"},
              {"blkio.throttle.io_service_bytes_recursive", "Total 0\n"},
              {"blkio.bfq.io_service_bytes_recursive", "8:0 Read 5\n8:0 Write 6\nTotal 11\n"},
              {"pids.max", "32\n"}});
  EXPECT_EQ(usage.cpu().ShortDebugString(),
            "total: 50 kernel: 10000000 user: 20000000 per_cpu: 20 per_cpu: 30");
  EXPECT_EQ(usage.memory().limit(), 1U << 30);
  ASSERT_EQ(usage.block_bytes_size(), 2);
  EXPECT_EQ(usage.block_bytes(0).ShortDebugString(), "major: 8 operation: \"Read\" value: 5");
  EXPECT_EQ(usage.pids_limit(), 32U);
}

TEST(Usage, Interfaces) {
  containers::ContainerStats usage;
  read_interface_usage(
      "Inter-|   Receive  |  Transmit\n"
      " face |bytes packets errs drop fifo frame compressed multicast|bytes packets errs drop fifo "
      "colls carrier compressed\n"
      "    lo: 9 9 0 0 0 0 0 0 9 9 0 0 0 0 0 0\n"
      "  eth0:1 2 3 4 0 0 0 0 5 6 7 8 0 0 0 0\n",
      usage);
  ASSERT_EQ(usage.interfaces_size(), 1);
  EXPECT_EQ(usage.interfaces(0).ShortDebugString(),
            "name: \"eth0\" rx_bytes: 1 rx_packets: 2 rx_errors: 3 rx_dropped: 4 tx_bytes: 5 "
            "tx_packets: 6 tx_errors: 7 tx_dropped: 8");
}

TEST(ResourceUpdate, ChangesOnlyWhatIsGiven) {
  containers::ContainerSpec spec;
  spec.mutable_resources()->set_cpu_shares(512);
  spec.mutable_resources()->set_pids(10);
  spec.mutable_restart()->set_condition(containers::RestartPolicy::ALWAYS);
  containers::UpdateRequest update;
  update.mutable_resources()->set_memory(8 << 20);
  update.mutable_resources()->set_pids(-1);
  const auto updated = updated_spec(spec, update);
  ASSERT_TRUE(updated.ok());
  EXPECT_EQ(updated->resources().ShortDebugString(), "memory: 8388608 cpu_shares: 512");
  EXPECT_EQ(updated->restart().condition(), containers::RestartPolicy::ALWAYS);
  update.mutable_restart();
  EXPECT_EQ(updated_spec(spec, update)->restart().condition(), containers::RestartPolicy::NO);
}

TEST(ResourceUpdate, ConflictsWithWhatStays) {
  containers::ContainerSpec spec;
  spec.mutable_resources()->set_nano_cpus(500'000'000);
  spec.mutable_resources()->set_memory(8 << 20);
  spec.mutable_resources()->set_memory_swap(16 << 20);
  containers::UpdateRequest update;
  update.mutable_resources()->set_cpu_quota(5000);
  EXPECT_THAT(updated_spec(spec, update).error().message, HasSubstr("NanoCPUs has already"));
  update.mutable_resources()->Clear();
  update.mutable_resources()->set_memory(32 << 20);
  EXPECT_EQ(updated_spec(spec, update).error().code, ErrorClass::kConflict);
  update.mutable_resources()->set_memory_swap(-1);
  EXPECT_TRUE(updated_spec(spec, update).ok());
}

TEST(ResourceUpdate, TheRuntimeIsToldOfRemovedLimits) {
  containers::Resources changed;
  changed.set_pids(-1);
  changed.set_cpu_quota(-1);
  EXPECT_EQ(
      *oci_resource_update(R"({"linux":{"resources":{"devices":[],"cpu":{"shares":2}}}})", changed),
      R"({"cpu":{"shares":2,"quota":-1},"pids":{"limit":-1}})");
}

}  // namespace
}  // namespace shoal::worker
