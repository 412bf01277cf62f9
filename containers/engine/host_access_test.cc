#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json/serialize.hpp>

#include "containers/oci/seccomp.h"
#include "containers/oci/seccomp_file.h"
#include "containers/spec/container_spec.h"

namespace shoal::worker {
namespace {

using testing::HasSubstr;
using testing::Not;

TEST(DefaultSeccomp, AllowsDockersRecentCallsAndDeniesTwoAddressFamilies) {
  const boost::json::object profile = seccomp_profile({});
  const std::string text = boost::json::serialize(profile);
  for (const std::string name : {"fchmodat2", "cachestat", "futex_wake", "map_shadow_stack",
                                 "mseal", "statmount", "name_to_handle_at", "process_vm_readv"}) {
    EXPECT_THAT(text, HasSubstr('"' + name + '"'));
  }
  for (const std::string name : {"io_uring_setup", "keyctl", "unshare", "mount"}) {
    EXPECT_THAT(text, Not(HasSubstr('"' + name + '"')));
  }
  std::vector<int64_t> denied;
  for (int64_t family = 0; family <= 45; ++family) {
    bool allowed = false;
    for (const boost::json::value& rule : profile.at("syscalls").as_array()) {
      if (rule.at("names").at(0) != "socket") continue;
      const boost::json::value& argument = rule.at("args").at(0);
      const int64_t value = argument.at("value").as_int64();
      allowed |= argument.at("op") == "SCMP_CMP_LT"   ? family < value
                 : argument.at("op") == "SCMP_CMP_EQ" ? family == value
                                                      : family != value;
    }
    if (!allowed) denied.push_back(family);
  }
  EXPECT_THAT(denied, testing::ElementsAre(38, 40));
}

TEST(SeccompFile, KeepsTheRulesWhoseConditionsHold) {
  const auto profile = convert_seccomp_profile(
      R"({"defaultAction": "SCMP_ACT_ERRNO", "defaultErrnoRet": 1, "archMap": [
            {"architecture": "SCMP_ARCH_S390X", "subArchitectures": null},
            {"architecture": "SCMP_ARCH_X86_64", "subArchitectures": ["SCMP_ARCH_X86"]},
            {"architecture": "SCMP_ARCH_AARCH64", "subArchitectures": ["SCMP_ARCH_ARM"]}],
          "syscalls": [
            {"name": "kept1", "action": "SCMP_ACT_ALLOW", "comment": "", "args": null},
            {"names": ["kept2"], "action": "SCMP_ACT_LOG", "includes": {"minKernel": "5.9"}},
            {"names": ["kept3"], "action": "SCMP_ACT_LOG", "includes": {"caps": ["A"]},
             "excludes": {"arches": ["s390x"]}},
            {"names": ["gone"], "action": "SCMP_ACT_LOG", "includes": {"minKernel": "5.11"}},
            {"names": ["gone"], "action": "SCMP_ACT_LOG", "includes": {"caps": ["A", "B"]}},
            {"names": ["gone"], "action": "SCMP_ACT_LOG", "excludes": {"caps": ["A", "B"]}},
            {"names": ["gone"], "action": "SCMP_ACT_LOG", "includes": {"arches": ["s390x"]}}]})",
      {"A"}, {5, 10});
  ASSERT_TRUE(profile.ok()) << profile.error().message;
  EXPECT_EQ(profile->at("architectures").as_array().size(), 2U);
  EXPECT_EQ(profile->at("defaultErrnoRet"), 1);
  EXPECT_EQ(profile->at("syscalls").as_array().size(), 3U);
  EXPECT_THAT(boost::json::serialize(*profile), Not(HasSubstr("gone")));
}

TEST(SeccompFile, AMalformedProfileIsRefusedByName) {
  const auto with_rule = [](const std::string& rule) {
    return R"({"defaultAction": "SCMP_ACT_ERRNO", "syscalls": [)" + rule + "]}";
  };
  const std::pair<std::string, std::string> cases[] = {
      {"{}", "defaultAction"},
      {R"({"defaultAction": "SCMP_ACT_ERRNO", "syscalls": 1})", "syscalls"},
      {with_rule("1"), "a rule"},
      {with_rule(R"({"action": "SCMP_ACT_ALLOW"})"), "names"},
      {with_rule(R"({"name": "a", "action": "allow"})"), "action"},
      {with_rule(R"({"name": "a", "action": "SCMP_ACT_ALLOW", "include": {}})"), "\"include\""},
      {with_rule(R"({"name": "a", "action": "SCMP_ACT_LOG", "includes": {"minKernel": "x"}})"),
       "kernel version"}};
  for (const auto& [text, words] : cases) {
    const auto profile = convert_seccomp_profile(text, {}, {6, 1});
    ASSERT_FALSE(profile.ok()) << text;
    EXPECT_THAT(profile.error().message, HasSubstr(words));
  }
}

// After a restart of the daemon, `exec` and health checks start from this copy of the process.
TEST(HostAccess, TheRestrictionsOfAProcessAreReadBack) {
  OciContainer container;
  container.process.no_new_privileges = true;
  container.process.apparmor_profile = "custom";
  const OciProcess read = parse_oci_process(render_oci_spec(container));
  EXPECT_TRUE(read.no_new_privileges);
  EXPECT_EQ(read.apparmor_profile, "custom");
}

TEST(HostAccess, GroupsAreResolvedInTheImage) {
  containers::ContainerSpec spec;
  for (const char* group : {"video", "44", "7", "33"}) spec.add_group_add(group);
  OciUser user{33, 33, {}};
  ASSERT_TRUE(add_groups(spec, "video:x:44:\n", user).ok());
  EXPECT_THAT(user.groups, testing::ElementsAre(44, 7));
  EXPECT_THAT(add_groups(spec, "", user).error().message, HasSubstr("unable to find group video"));
}

}  // namespace
}  // namespace shoal::worker
