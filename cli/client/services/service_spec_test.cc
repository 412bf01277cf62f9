#include "cli/client/services/service_spec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/commands/test_flags.h"
#include "model/port.h"
#include "model/settings/service_ports.h"
#include "model/settings/service_spec.h"
#include "model/settings/service_table.h"

namespace shoal::cli {
namespace {

using settings::add_ports;
using settings::container_of;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::SizeIs;

services::ServiceSpec made(const ServiceFlags& flags) {
  services::ServiceSpec spec = settings::default_service_spec();
  const auto status = apply_flags(flags, spec);
  EXPECT_TRUE(status.ok()) << (status.ok() ? "" : status.error().message);
  return spec;
}
std::string refusal(const ServiceFlags& flags) {
  services::ServiceSpec spec = settings::default_service_spec();
  const auto status = apply_flags(flags, spec);
  return status.ok() ? "" : status.error().message;
}

std::vector<services::Port> ports(const std::string& text) {
  google::protobuf::RepeatedPtrField<services::Port> out;
  const Status status = add_ports(text, out);
  EXPECT_TRUE(status.ok()) << text;
  return {out.begin(), out.end()};
}
std::string refused_port(const std::string& text) {
  google::protobuf::RepeatedPtrField<services::Port> out;
  const Status status = add_ports(text, out);
  return status.ok() ? "" : status.error().message;
}

TEST(ServiceSpecFlags, PortsInBothForms) {
  const auto shorter = ports("8080:80/udp");
  ASSERT_THAT(shorter, SizeIs(1));
  EXPECT_EQ(shorter[0].published(), 8080U);
  EXPECT_EQ(shorter[0].target(), 80U);
  EXPECT_EQ(shorter[0].protocol(), services::UDP);
  EXPECT_EQ(shorter[0].mode(), services::INGRESS);
  EXPECT_EQ(ports("80")[0].published(), 0U) << "drawn";
  EXPECT_EQ(ports("127.0.0.1:8080:80")[0].address(), "127.0.0.1");
  EXPECT_EQ(ports("[fd00::1]:8080:80")[0].address(), "fd00::1");
  const auto range = ports("8000-8002:80-82");
  ASSERT_THAT(range, SizeIs(3));
  EXPECT_EQ(range[2].published(), 8002U);
  EXPECT_EQ(range[2].target(), 82U);
  const auto longer = ports("published=53,target=5353,protocol=udp,mode=host,ip=192.0.2.1");
  EXPECT_EQ(longer[0].mode(), services::HOST);
  EXPECT_EQ(longer[0].address(), "192.0.2.1");
  EXPECT_FALSE(longer[0].prefer_local());
  EXPECT_EQ(ports("Target=80,Mode=HOST,protocol=UDP")[0].protocol(), services::UDP);
  EXPECT_TRUE(ports("published=80,target=80,traffic=local")[0].prefer_local());
  EXPECT_FALSE(ports("published=80,target=80,traffic=cluster")[0].prefer_local());
}

TEST(ServiceSpecFlags, PortsThatCannotBeSayWhy) {
  EXPECT_THAT(refused_port("here:8080:80"), HasSubstr("here"));
  EXPECT_NE(refused_port("target=80,ip="), "") << "it would be published everywhere";
  EXPECT_THAT(refused_port("8000-8002:80-81"), HasSubstr("must be the same size"));
  EXPECT_THAT(refused_port("published=8080"), HasSubstr("target=80"));
  EXPECT_THAT(refused_port("target=80,mode=both"), HasSubstr("mode=both"));
  EXPECT_THAT(refused_port("target=80,traffic=far"), HasSubstr("traffic=far"));
  EXPECT_THAT(refused_port("80/icmp"), HasSubstr("icmp"));
  for (const char* bad : {"", "0", "65536", "80x", "90-80", "8080:"}) {
    EXPECT_EQ(refused_port(bad), parse_port_spec(bad).error().message) << bad;
  }
}

TEST(ServiceSpecFlags, PortsTakeEveryFormThatContainersTake) {
  EXPECT_EQ(ports("127.0.0.1::80")[0].address(), "127.0.0.1");
  EXPECT_EQ(ports("127.0.0.1::80")[0].published(), 0U);
  EXPECT_EQ(ports(":80")[0].published(), 0U);
  EXPECT_EQ(ports("8081:80/UDP")[0].protocol(), services::UDP);
  for (const char* text : {"8000-8010:80", "published=8000-8010,target=80"}) {
    const auto range = ports(text);
    ASSERT_THAT(range, SizeIs(11));
    EXPECT_EQ(range[10].published(), 8010U);
    EXPECT_EQ(range[10].target(), 80U);
  }
}

TEST(ServiceSpecFlags, ANewServiceHasDockersDefaults) {
  ServiceFlags flags;
  flags.image = "busybox";
  const services::ServiceSpec spec = made(flags);
  EXPECT_EQ(spec.replicas(), 1U);
  EXPECT_EQ(spec.update().parallelism(), 1U);
  EXPECT_EQ(spec.update().monitor(), 5'000'000'000);
  EXPECT_EQ(spec.task().restart().delay(), 5'000'000'000);
  EXPECT_EQ(spec.task().container(), "") << "all as the image says";
}

TEST(ServiceSpecFlags, ACapabilityIsDroppedHoweverItIsSpelt) {
  services::ServiceSpec spec = made(create_flags({"--cap-add", "SYS_ADMIN"}));
  ASSERT_TRUE(apply_flags(update_flags({"--cap-drop", "cap_sys_admin"}), spec).ok());
  EXPECT_TRUE(container_of(spec.task())->cap_add().empty());
}

TEST(ServiceSpecFlags, ThatEachClientHasOneTaskIsSaidAndTakenBack) {
  ServiceFlags flags;
  flags.image = "busybox";
  services::ServiceSpec spec = made(flags);
  for (const bool wanted : {true, false}) {
    const ServiceFlags change =
        update_flags({wanted ? "--client-affinity" : "--client-affinity=false"});
    ASSERT_TRUE(apply_flags(change, spec).ok());
    ASSERT_TRUE(apply_flags(ServiceFlags(), spec).ok());
    EXPECT_EQ(spec.client_affinity(), wanted);
  }
}

TEST(ServiceSpecFlags, AnUpdateChangesWhatItNames) {
  ServiceFlags flags = create_flags(
      {"--env=A=1", "--env=B=2", "--mount=type=bind,source=/srv,target=/www", "--dns=192.0.2.53",
       "--host=db:10.0.0.9", "--hostname=web-{{.Task.Slot}}", "--cap-drop=ALL",
       "--stop-grace-period=1500ms", "--limit-cpu=0.5", "--reserve-memory=64m", "-p=8080:80",
       "-p=8443:443", "--network=name=shop,alias=www", "--constraint=node.role==worker",
       "--placement-pref=spread=node.labels.zone"});
  flags.args = {"httpd", "-f"};
  services::ServiceSpec spec = made(flags);
  EXPECT_THAT(spec.task().placement().spread(), ElementsAre("node.labels.zone"));
  EXPECT_THAT(spec.task().networks(0).aliases(), ElementsAre("www"));

  ServiceFlags change =
      update_flags({"--env-add=A=3", "--env-rm=B", "--mount-add=type=tmpfs,target=/www",
                    "--host-rm=db", "--cap-add=ALL", "--health-cmd=wget -q localhost",
                    "--publish-rm=443", "--publish-add=published=8080,target=80,mode=host",
                    "--network-rm=shop", "--constraint-rm=node.role==worker"});
  ASSERT_TRUE(apply_flags(change, spec).ok());
  const auto container = *container_of(spec.task());
  EXPECT_THAT(container.command(), ElementsAre("httpd", "-f"));
  EXPECT_THAT(container.env(), ElementsAre("A=3"));
  ASSERT_EQ(container.mounts_size(), 1);
  EXPECT_EQ(container.mounts(0).type(), "tmpfs");
  EXPECT_THAT(container.names().servers(), ElementsAre("192.0.2.53"));
  EXPECT_TRUE(container.names().hosts().empty());
  EXPECT_EQ(container.hostname(), "web-{{.Task.Slot}}");
  EXPECT_THAT(container.cap_add(), ElementsAre("ALL"));
  EXPECT_TRUE(container.cap_drop().empty());
  EXPECT_EQ(container.stop_timeout(), 2U) << "whole seconds, and not less";
  EXPECT_EQ(container.resources().nano_cpus(), 500'000'000);
  EXPECT_THAT(container.health().test(), ElementsAre("wget -q localhost"));
  EXPECT_EQ(spec.task().reserved_memory(), 64 << 20);
  ASSERT_EQ(spec.ports_size(), 1);
  EXPECT_EQ(spec.ports(0).published(), 8080U);
  EXPECT_EQ(spec.ports(0).mode(), services::HOST) << "said anew";
  EXPECT_TRUE(spec.task().networks().empty());
  EXPECT_TRUE(spec.task().placement().constraints().empty());
}

// Other bytes would be another revision, and all tasks would be replaced.
TEST(ServiceSpecFlags, WhatIsNotChangedKeepsItsBytes) {
  std::vector<std::string> labels;
  for (int i = 0; i < 50; ++i) {
    labels.push_back("--container-label=label" + std::to_string(i) + "=" + std::to_string(i));
  }
  services::ServiceSpec spec = made(create_flags(labels));
  const std::string before = spec.task().container();
  ServiceFlags scale = update_flags({"--replicas=5"});
  ASSERT_TRUE(apply_flags(scale, spec).ok());
  EXPECT_EQ(spec.task().container(), before);
  containers::ContainerSpec others;
  others.set_user("www");
  spec.mutable_task()->set_container(others.SerializeAsString());
  ASSERT_TRUE(apply_flags(scale, spec).ok());
  EXPECT_EQ(spec.task().container(), others.SerializeAsString());
  ASSERT_TRUE(apply_flags(update_flags({"--dns-rm=192.0.2.53", "--user=www"}), spec).ok());
  EXPECT_EQ(spec.task().container(), others.SerializeAsString());
}

TEST(ServiceSpecFlags, TheNodesOwnNetworkStandsAlone) {
  const auto with = [](const std::string& first, const std::string& second) {
    return refusal(create_flags({"--network=" + first, "--network=" + second}));
  };
  services::ServiceSpec spec = made(create_flags({"--network=host"}));
  EXPECT_EQ(container_of(spec.task())->network_mode(), "host");
  EXPECT_EQ(refusal(create_flags({"--network=host", "-p=published=80,target=80,mode=host"})), "");
  EXPECT_THAT(with("host", "shop"),
              HasSubstr("network host cannot be combined with other networks"));
  EXPECT_THAT(with("host", "none"), HasSubstr("network host cannot be combined with network none"));
  EXPECT_THAT(with("bridge", "host"),
              HasSubstr("network bridge cannot be combined with network host"));
  EXPECT_TRUE(made(create_flags({"--network=bridge"})).task().networks().empty())
      << "there it is when nothing is said";
  EXPECT_THAT(with("bridge", "shop"),
              HasSubstr("network bridge cannot be combined with other networks"));
  EXPECT_THAT(refusal(create_flags({"--network=name=host,alias=a"})), HasSubstr("no aliases"));
  ASSERT_TRUE(apply_flags(update_flags({"--network-rm=host", "--network-add=shop"}), spec).ok());
  EXPECT_EQ(container_of(spec.task())->network_mode(), "");
  EXPECT_THAT(spec.task().networks(), SizeIs(1));
}

TEST(ServiceSpecFlags, WhatDoesNotFitIsSaid) {
  EXPECT_THAT(refusal(create_flags({"--replicas=3", "--mode=global"})),
              HasSubstr("one task per node"));
  EXPECT_THAT(refusal(create_flags({"--update-order=start-first", "--mode=replicated-job"})),
              HasSubstr("not supported for jobs"));
  EXPECT_THAT(refusal(create_flags({"--placement-pref=binpack"})),
              HasSubstr("spread=node.labels.NAME"));
  EXPECT_THAT(refusal(update_flags({"--publish-rm=8080:80"})), HasSubstr("80 or 80/udp"));
}

TEST(ServiceSpecFlags, OneTargetHasADrawnPortInEachMode) {
  EXPECT_THAT(made(create_flags({"-p=target=80", "-p=target=80,mode=host"})).ports(), SizeIs(2));
}

TEST(ServiceSpecFlags, OnePortAtTwoAddressesIsRefused) {
  EXPECT_THAT(refusal(create_flags({"-p=127.0.0.1:8080:80", "-p=10.0.0.5:8080:80"})),
              HasSubstr("published twice"));
  EXPECT_THAT(made(create_flags({"-p=127.0.0.1:8080:80", "-p=10.0.0.5:8081:80"})).ports(),
              SizeIs(2));
}

// In a script, --replicas "$N" with an unset variable must not scale the service to zero.
TEST(ServiceSpecFlags, AnEmptyNumberIsRefused) {
  for (const char* flag : {"--replicas", "--update-parallelism", "--update-max-failure-ratio"}) {
    const auto result = parse({"service", "update", flag, "", "web"});
    EXPECT_TRUE(std::holds_alternative<Message>(result)) << flag;
  }
}

TEST(ServiceSpecFlags, TheEntrypointIsOneWordAsInTheReleases) {
  EXPECT_THAT(
      container_of(made(create_flags({"--entrypoint", "/Bob's app/run"})).task())->entrypoint(),
      ElementsAre("/Bob's app/run"));
}

TEST(ServiceSpecFlags, GenericResourcesAreNumbersOfAKind) {
  EXPECT_EQ(refusal(create_flags({"--generic-resource=gpu=1", "--generic-resource=ssd=2"})), "");
  EXPECT_THAT(refusal(create_flags({"--generic-resource=gpu"})), HasSubstr("KIND=VALUE"));
  EXPECT_THAT(refusal(create_flags({"--generic-resource=gpu=-1"})), HasSubstr("from 0"));
  EXPECT_THAT(refusal(create_flags({"--generic-resource=gpu=a"})), HasSubstr("by name"));
  EXPECT_THAT(refusal(create_flags({"--generic-resource=gpu=1", "--generic-resource=gpu=2"})),
              HasSubstr("more than once"));
  EXPECT_THAT(refusal(update_flags({"--generic-resource-rm=gpu"})), HasSubstr("has no generic"));
}

TEST(ServiceSpecFlags, FlagsWithoutEffectAreRefusedWithTheReason) {
  EXPECT_THAT(refusal(create_flags({"--credential-spec=file://a"})), HasSubstr("Windows"));
  EXPECT_EQ(refusal(create_flags({"--isolation=default"})), "");
}

}  // namespace
}  // namespace shoal::cli
