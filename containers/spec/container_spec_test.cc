#include "containers/spec/container_spec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "base/types/error_reason.h"

namespace shoal::worker {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

containers::ContainerSpec spec_of(const std::function<void(containers::ContainerSpec&)>& change) {
  containers::ContainerSpec spec;
  spec.set_image("busybox");
  change(spec);
  return spec;
}

ImageConfig image() {
  ImageConfig out;
  out.entrypoint = {"/entry"};
  out.command = {"serve"};
  out.env = {"A=image", "PATH=/bin"};
  out.working_dir = "/srv";
  return out;
}

TEST(ContainerProcess, TheUsersWordsTakeThePlaceOfTheImages) {
  const auto args = [](const auto& change) { return process_of(spec_of(change), image())->args; };
  EXPECT_THAT(args([](auto&) {}), ElementsAre("/entry", "serve"));
  EXPECT_THAT(args([](auto& spec) { spec.add_command("stop"); }), ElementsAre("/entry", "stop"));
  EXPECT_THAT(args([](auto& spec) { spec.add_entrypoint("sh"); }), ElementsAre("sh"));
  EXPECT_THAT(args([](auto& spec) {
                spec.set_no_entrypoint(true);
                spec.add_command("ls");
              }),
              ElementsAre("ls"));
  const auto nothing =
      process_of(spec_of([](auto& spec) { spec.set_no_entrypoint(true); }), image());
  EXPECT_THAT(nothing.error().message, HasSubstr("No command specified"));
}

TEST(ContainerProcess, TheEnvironmentIsMerged) {
  const auto process = process_of(spec_of([](auto& spec) {
                                    spec.set_hostname("web");
                                    spec.add_env("A=user");
                                    spec.add_env("B=2");
                                  }),
                                  image());
  EXPECT_THAT(process->env, ElementsAre("PATH=/bin", "HOSTNAME=web", "A=user", "B=2"));
  EXPECT_EQ(process->cwd, "/srv");
  EXPECT_THAT(merge_env({"A=1", "B=2"}, {"A"}), ElementsAre("B=2"));
  EXPECT_THAT(merge_env({"A=1", "B=2"}, {"C", "A", "B=3", "A=4"}), ElementsAre("B=3", "A=4"));
}

TEST(ContainerSpec, WhatCannotBeIsRefusedInDockersWords) {
  const std::vector<std::pair<std::function<void(containers::ContainerSpec&)>, std::string>> cases =
      {
          {[](auto& spec) { spec.set_name("a/b"); }, "Invalid container name (a/b)"},
          {[](auto& spec) { spec.set_image("Big"); }, "invalid reference format"},
          {[](auto& spec) { spec.set_working_dir("srv"); }, "absolute path"},
          {[](auto& spec) { spec.set_stop_signal("NEVER"); }, "Invalid signal: NEVER"},
          {[](auto& spec) { spec.mutable_resources()->set_memory(1024); }, "6MB"},
          {[](auto& spec) {
             spec.set_auto_remove(true);
             spec.mutable_restart()->set_condition(containers::RestartPolicy::ALWAYS);
           },
           "both --restart and --rm"},
          {[](auto& spec) {
             spec.set_network_mode("host");
             spec.add_networks()->set_network("shop");
           },
           "conflicting options"},
          {[](auto& spec) {
             auto& mount = *spec.add_mounts();
             mount.set_type("bind");
             mount.set_source("data");
             mount.set_target("/data");
           },
           "must be absolute"},
          {[](auto& spec) {
             for (int i = 0; i < 2; ++i) {
               auto& mount = *spec.add_mounts();
               mount.set_type("tmpfs");
               mount.set_target("/data");
             }
           },
           "Duplicate mount point"},
      };
  for (const auto& [change, words] : cases) {
    const Status checked = check_container_spec(spec_of(change));
    ASSERT_FALSE(checked.ok()) << words;
    EXPECT_THAT(checked.error().message, HasSubstr(words));
    EXPECT_EQ(checked.error().code, ErrorClass::kInvalidArgument);
  }
  EXPECT_TRUE(check_container_spec(spec_of([](auto&) {})).ok());
}

TEST(ContainerSpec, AMountOfTheUserTakesThePlaceOfItsFile) {
  const auto spec = spec_of([](auto& spec) {
    auto& hosts = *spec.add_mounts();
    hosts.set_type("bind");
    hosts.set_source("/srv/hosts");
    hosts.set_target("/etc/hosts");
    hosts.set_read_only(true);
    auto& memory = *spec.add_mounts();
    memory.set_type("tmpfs");
    memory.set_target("/tmp");
    memory.set_tmpfs_bytes(4096);
  });
  const OciContainer container = container_of(spec, {}, "/c/names");
  std::vector<std::string> sources;
  for (const OciMount& mount : container.mounts) sources.push_back(mount.source);
  EXPECT_THAT(sources,
              ElementsAre("/c/names/resolv.conf", "/c/names/hostname", "/srv/hosts", "tmpfs"));
  EXPECT_THAT(container.mounts[2].options, Contains("ro"));
  EXPECT_THAT(container.mounts[3].options, testing::IsSupersetOf({"mode=1777", "size=4096", "rw"}));
}

TEST(ContainerSpec, ASecretHasAPlaceOfItsOwn) {
  const auto spec = spec_of([](auto& spec) {
    spec.add_files("/run/secrets/key");
    auto& mount = *spec.add_mounts();
    mount.set_type("tmpfs");
    mount.set_target("/run");
  });
  EXPECT_TRUE(check_container_spec(spec).ok());
  const auto mounts = container_of(spec, {}, "/names").mounts;
  EXPECT_EQ(mounts.back().target, "/run/secrets/key") << "after what it may lie in";
  EXPECT_THAT(mounts.back().options, Contains("ro"));
  const auto twice = spec_of([](auto& spec) {
    spec.add_files("/a");
    auto& mount = *spec.add_mounts();
    mount.set_type("tmpfs");
    mount.set_target("/a");
  });
  EXPECT_THAT(check_container_spec(twice).error().message, HasSubstr("the same target /a"));
}

containers::Health inherited_health(containers::ContainerSpec spec, const ImageConfig& config) {
  inherit(config, spec);
  return spec.health();
}

TEST(Health, IsTheUsersElseTheImagesElseNothing) {
  ImageConfig config;
  EXPECT_TRUE(inherited_health(spec_of([](auto&) {}), config).test().empty());
  config.health = {.test = {"CMD-SHELL", "true"}, .interval = 5, .retries = 2};
  const auto inherited = inherited_health(spec_of([](auto&) {}), config);
  EXPECT_THAT(inherited.test(), ElementsAre("true"));
  EXPECT_TRUE(inherited.shell());
  EXPECT_EQ(inherited.interval(), 5);
  EXPECT_EQ(inherited.timeout(), 30'000'000'000);
  EXPECT_EQ(inherited.retries(), 2U);
  const auto none =
      inherited_health(spec_of([](auto& spec) { spec.mutable_health()->set_none(true); }), config);
  EXPECT_TRUE(none.test().empty());
}

TEST(ContainerLimits, ConflictingValuesAreRefused) {
  const auto error = [](const auto& change) {
    containers::Resources limits;
    change(limits);
    const Status checked = check_resources(limits);
    return checked ? "" : checked.error().message;
  };
  EXPECT_THAT(error([](auto& limits) { limits.set_memory_swap(1 << 30); }),
              HasSubstr("always set"));
  EXPECT_EQ(error([](auto& limits) { limits.set_memory_swap(-1); }), "");
  EXPECT_THAT(error([](auto& limits) { limits.set_cpu_quota(999); }), HasSubstr("CPU quota"));
  EXPECT_THAT(error([](auto& limits) {
                limits.set_memory(8 << 20);
                limits.set_memory_reservation(9 << 20);
              }),
              HasSubstr("reservation"));
  EXPECT_THAT(error([](auto& limits) {
                limits.set_nano_cpus(1'000'000'000);
                limits.set_cpu_period(50'000);
              }),
              HasSubstr("CPU Period cannot"));
}

TEST(ContainerLimits, MemoryLimitsAreRendered) {
  const auto spec = spec_of([](auto& each) {
    each.mutable_resources()->set_memory(20);
    each.mutable_resources()->set_memory_swap(30);
    each.mutable_resources()->set_memory_reservation(10);
  });
  OciContainer container = container_of(spec, {}, "/names");
  EXPECT_THAT(render_oci_spec(container), HasSubstr(R"({"reservation":10,"limit":20})"));
  container.counts_swap = true;
  EXPECT_THAT(render_oci_spec(container), HasSubstr(R"("limit":20,"swap":30})"));
}

TEST(ContainerAccess, DeviceRulesAreCheckedAndRendered) {
  const auto with_rule = [](const char* rule) {
    return spec_of([&](auto& spec) { spec.add_device_cgroup_rules(rule); });
  };
  for (const char* rule : {"", "c 7 rwm", "x 7:1 r", "c 7:1 ", "c 7:-1 r", "c :1 r", "c 7:1 rx"}) {
    EXPECT_FALSE(check_container_spec(with_rule(rule)).ok()) << rule;
  }
  EXPECT_THAT(render_oci_spec(container_of(with_rule("b 7:* rw"), {}, "/names")),
              HasSubstr(R"({"allow":true,"access":"rw","type":"b","major":7})"));
}

TEST(ContainerAccess, TheControlGroupStaysInsideTheHierarchy) {
  containers::Container container;
  container.set_id("id");
  EXPECT_EQ(cgroup_path_of(container, "shoal"), "/shoal/id");
  container.mutable_spec()->set_cgroup_parent("../../web/");
  EXPECT_EQ(cgroup_path_of(container, "shoal"), "/web/id");
}

TEST(ContainerPlatform, MustMatchTheImage) {
  ImageConfig config;
  config.platform = {"linux", "arm64", "v8"};
  const auto check = [&](const char* platform) {
    return check_platform(spec_of([&](auto& spec) { spec.set_platform(platform); }), config);
  };
  for (const char* same : {"", "linux/arm64", "Linux/aarch64/v8", "arm64"}) {
    EXPECT_TRUE(check(same).ok()) << same;
  }
  for (const char* other : {"linux/amd64", "windows/arm64", "linux/arm64/v9"}) {
    EXPECT_EQ(check(other).error().code, ErrorClass::kNotFound) << other;
  }
  EXPECT_EQ(check("linux//").error().code, ErrorClass::kInvalidArgument);
}

TEST(ContainerPorts, PublishAllSkipsAPortThatHasAMapping) {
  ImageConfig config;
  config.exposed = {"80/tcp", "80/udp"};
  auto spec = spec_of([](auto& each) {
    each.set_publish_all(true);
    each.add_networks()->mutable_spec()->add_ports("8080:80");
  });
  inherit(config, spec);
  EXPECT_THAT(spec.networks(0).spec().ports(), ElementsAre("8080:80", "80/udp"));
}

TEST(Signals, ByNameAndNumber) {
  EXPECT_EQ(*parse_signal("SIGRTMIN+3"), 37U);
  EXPECT_EQ(*parse_signal("rtmax"), 64U);
  for (const char* text : {"KILL", "SIGKILL", "kill", "9"}) EXPECT_EQ(*parse_signal(text), 9U);
  for (const char* text : {"", "0", "65", "9x", "SIG"})
    EXPECT_FALSE(parse_signal(text).ok()) << text;
}

TEST(StartError, IsWhatRuncSaid) {
  const Error error = start_error(internal_error(
      "failed to create shim task: OCI runtime create failed: runc create failed: unable to start "
      "container process: exec: \"nope\": executable file not found in $PATH: unknown"));
  EXPECT_EQ(error.message, "exec: \"nope\": executable file not found in $PATH");
  EXPECT_EQ(error.code, ErrorClass::kInvalidArgument);
}

TEST(StartError, HasTheReasonThatDecidesTheExitCode) {
  const auto reason = [](const char* text) { return start_error(internal_error(text)).reason; };
  EXPECT_EQ(reason("exec: \"x\": executable file not found in $PATH"),
            ErrorReason::kCommandNotFound);
  EXPECT_EQ(reason("exec /x: no such file or directory"), ErrorReason::kCommandNotFound);
  EXPECT_EQ(reason("exec: \"/x\": permission denied"), ErrorReason::kCommandNotExecutable);
  EXPECT_EQ(reason("exec: \"/etc\": is a directory"), ErrorReason::kCommandIsDirectory);
  EXPECT_EQ(reason("error mounting \"proc\": permission denied"), ErrorReason::kStartDenied);
  EXPECT_EQ(reason("executable file `x` not found in $PATH: No such file or directory: unknown"),
            ErrorReason::kCommandNotFound);
  EXPECT_EQ(reason("open executable: Permission denied"), ErrorReason::kCommandNotExecutable);
  EXPECT_EQ(reason("OCI runtime create failed: unable to retrieve OCI runtime error (open "
                   "log.json: no such file or directory): fork/exec /usr/sbin/runc: resource "
                   "temporarily unavailable"),
            ErrorReason::kNone);
  EXPECT_EQ(reason("cannot allocate memory"), ErrorReason::kNone);
}

TEST(ContainerSysctls, NoRangeForPingWhereTheHostHasOnlySomeGroups) {
  const auto has_range = Contains(testing::Key("net.ipv4.ping_group_range"));
  EXPECT_THAT(container_of({}, {}, "/names", true).sysctls, has_range);
  EXPECT_THAT(container_of({}, {}, "/names", false).sysctls, Not(has_range));
}

}  // namespace
}  // namespace shoal::worker
