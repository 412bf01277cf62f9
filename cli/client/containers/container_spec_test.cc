#include "cli/client/containers/container_spec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/view/container_view.h"
#include "cli/commands/test_flags.h"
#include "model/settings/container_values.h"
#include "model/settings/mount_flags.h"
#include "model/settings/option_values.h"

namespace shoal::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

RunFlags flags() {
  RunFlags out;
  out.image = "busybox";
  return out;
}

Result<containers::ContainerSpec> spec_from(const RunFlags& flags) {
  std::vector<std::string> warnings;
  return container_spec(flags, warnings);
}

std::string refusal(const RunFlags& flags) {
  const auto spec = spec_from(flags);
  return spec ? "" : spec.error().message;
}

TEST(ContainerSpecFlags, BytesAreReadAsDockerReadsThem) {
  EXPECT_EQ(*parse_bytes("512m"), 512 << 20);
  EXPECT_EQ(*parse_bytes("2G"), int64_t{2} << 30);
  EXPECT_EQ(*parse_bytes("10MB"), 10 << 20);
  EXPECT_EQ(*parse_bytes("1KiB"), 1024);
  EXPECT_EQ(*parse_bytes("77"), 77);
  for (const char* text : {"", "m", "-1", "1x", "99999999999t"}) {
    EXPECT_FALSE(parse_bytes(text).ok()) << text;
  }
}

TEST(ContainerSpecFlags, TheFirstNetworkHasThePortsAndTheAddress) {
  RunFlags run = run_flags({"--network", "shop", "--network", "back", "-p", "8080:80"});
  run.endpoint.ip = "10.0.0.9";
  const auto spec = *spec_from(run);
  ASSERT_EQ(spec.networks_size(), 2);
  EXPECT_THAT(spec.networks(0).spec().ports(), ElementsAre("8080:80"));
  EXPECT_THAT(spec.networks(0).spec().addresses(), ElementsAre("10.0.0.9"));
  EXPECT_TRUE(spec.networks(1).spec().ports().empty());
  EXPECT_EQ(spec_from(flags())->networks(0).network(), "bridge");
}

TEST(ContainerSpecFlags, MountsInEachOfTheirForms) {
  const RunFlags run = run_flags(
      {"-v", "/a:/b:ro", "--mount", "type=bind,src=/c,dst=/d,readonly", "--tmpfs", "/e:size=1m"});
  const auto spec = *spec_from(run);
  ASSERT_EQ(spec.mounts_size(), 3);
  EXPECT_TRUE(spec.mounts(0).read_only() && spec.mounts(0).make_source());
  EXPECT_TRUE(spec.mounts(1).read_only() && !spec.mounts(1).make_source());
  EXPECT_EQ(spec.mounts(2).tmpfs_bytes(), 1U << 20);
}

TEST(ContainerSpecFlags, WhatIsNoPathIsAVolume) {
  const RunFlags run = run_flags({"-v", "data:/b:nocopy", "-v", "./data:/c", "--mount",
                                  "source=data,target=/d,volume-nocopy"});
  const auto spec = *spec_from(run);
  EXPECT_EQ(spec.mounts(0).type(), "volume");
  EXPECT_TRUE(spec.mounts(0).no_copy() && !spec.mounts(0).make_source());
  EXPECT_EQ(spec.mounts(1).type(), "bind");
  EXPECT_EQ(spec.mounts(2).type(), "volume");
  EXPECT_TRUE(spec.mounts(2).no_copy());
}

TEST(MountFlags, BooleansAreReadAsDockerReadsThem) {
  for (const std::string value : {"", "=true", "=True", "=TRUE", "=t", "=T", "=1"}) {
    EXPECT_TRUE(parse_mount("src=data,dst=/d,readonly" + value)->read_only()) << value;
    EXPECT_TRUE(parse_mount("src=data,dst=/d,ro" + value)->read_only()) << value;
    EXPECT_TRUE(parse_mount("src=data,dst=/d,volume-nocopy" + value)->no_copy()) << value;
  }
  for (const std::string value : {"false", "False", "FALSE", "f", "F", "0"}) {
    EXPECT_FALSE(parse_mount("src=data,dst=/d,ro,readonly=" + value)->read_only()) << value;
  }
}

TEST(MountFlags, KeysAndKeywordsIgnoreCaseButPathsDoNot) {
  const auto mount =
      parse_mount(R"(Type=BIND,"Source=/A,""b""",TARGET=/D,ReadOnly,bind-propagation=RShared)");
  ASSERT_TRUE(mount.ok()) << mount.error().message;
  EXPECT_EQ(mount->type(), "bind");
  EXPECT_EQ(mount->source(), R"(/A,"b")");
  EXPECT_EQ(mount->target(), "/D");
  EXPECT_EQ(mount->propagation(), "rshared");
  EXPECT_TRUE(mount->read_only());
}

TEST(MountFlags, AnInvalidValueIsNeverReplacedByADefault) {
  for (const std::string field :
       {"readonly=yes", "readonly=", "ro=2", "volume-nocopy=on", "source", "tmpfs-size=1m",
        "type=bind,bind-propagation=sharde", "type=bind,volume-nocopy", "type=tmpfs,tmpfs-mode=rwx",
        "type=tmpfs,tmpfs-mode=789", "\"src=a", "\"src=a\"b"}) {
    EXPECT_FALSE(parse_mount("dst=/d," + field).ok()) << field;
  }
  EXPECT_FALSE(parse_tmpfs("/d:mode=rwx").ok());
  EXPECT_FALSE(parse_volume("/a:/d:unshared").ok());
}

TEST(ContainerSpecFlags, AnUlimitIsOneNumberOrTwo) {
  EXPECT_EQ(parse_ulimit("nofile=64")->hard(), 64);
  const auto both = *parse_ulimit("nproc=5:-1");
  EXPECT_EQ(both.name(), "nproc");
  EXPECT_EQ(both.soft(), 5);
  EXPECT_EQ(both.hard(), -1);
  for (const char* text : {"nofile", "nofile=", "nofile=a", "nofile=1:2:3"}) {
    EXPECT_FALSE(parse_ulimit(text).ok()) << text;
  }
}

TEST(ContainerSpecFlags, DnsSettingsGoToTheFirstEndpointIfThereIsOne) {
  const auto spec = *spec_from(run_flags({"--dns", "192.0.2.53", "--link", "db"}));
  EXPECT_THAT(spec.networks(0).spec().names().servers(), ElementsAre("192.0.2.53"));
  EXPECT_THAT(spec.networks(0).spec().names().links(), ElementsAre("db"));
  const auto host = *spec_from(run_flags({"--dns", "192.0.2.53", "--network", "host"}));
  EXPECT_THAT(host.names().servers(), ElementsAre("192.0.2.53"));
}

TEST(ContainerSpecFlags, TheLastValueOfASwitchCounts) {
  EXPECT_TRUE(spec_from(run_flags({"--read-only=False", "--read-only"}))->read_only());
  EXPECT_TRUE(spec_from(run_flags({"--read-only=yes"}))->read_only());
  EXPECT_FALSE(spec_from(run_flags({"--privileged", "--privileged=F"}))->privileged());
  EXPECT_THAT(refusal(run_flags({"--no-healthcheck", "--health-retries", "2"})),
              HasSubstr("conflicts"));
}

TEST(ContainerSpecFlags, WhatCannotBeReadIsSaid) {
  RunFlags run = run_flags({"-v", ":/a"});
  EXPECT_THAT(refusal(run), HasSubstr("invalid volume specification"));
  run = run_flags({"--restart", "sometimes"});
  EXPECT_THAT(refusal(run), HasSubstr("unknown policy 'sometimes'"));
  run = run_flags({"--restart", "on-failure:x"});
  EXPECT_THAT(refusal(run), HasSubstr("must be an integer"));
  run = run_flags({"--network", "host", "-p", "80"});
  EXPECT_THAT(refusal(run), HasSubstr("conflicting options"));
  run = run_flags({"--cpus", "0"});
  EXPECT_THAT(refusal(run), HasSubstr("--cpus"));
}

TEST(ContainerView, TimesAndSizesAreRough) {
  using std::chrono::hours;
  using std::chrono::minutes;
  using std::chrono::seconds;
  EXPECT_EQ(rough_duration(seconds(0)), "Less than a second");
  EXPECT_EQ(rough_duration(seconds(59)), "59 seconds");
  EXPECT_EQ(rough_duration(seconds(61)), "About a minute");
  EXPECT_EQ(rough_duration(minutes(70)), "About an hour");
  EXPECT_EQ(rough_duration(hours(72)), "3 days");
  EXPECT_EQ(rough_size(4'260'000), "4.26MB");
}

TEST(ContainerView, ARowSaysWhatPsSays) {
  containers::Container container;
  container.set_id(std::string(64, 'a'));
  container.mutable_spec()->set_name("web");
  container.mutable_status()->set_state(containers::ContainerStatus::RUNNING);
  container.mutable_status()->set_health("healthy");
  container.mutable_status()->add_endpoints()->add_ports("0.0.0.0:8080:80/tcp");
  const Value row = container_row(container, {3'000'000'000}, false);
  EXPECT_EQ(row.find("ID")->text(), std::string(12, 'a'));
  EXPECT_EQ(row.find("Status")->text(), "Up 3 seconds (healthy)");
  EXPECT_EQ(row.find("Ports")->text(), "0.0.0.0:8080->80/tcp");
}

}  // namespace
}  // namespace shoal::cli
