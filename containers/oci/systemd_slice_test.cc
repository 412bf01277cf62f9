#include "containers/oci/systemd_slice.h"

#include <gtest/gtest.h>

#include "containers/spec/container_spec.h"

namespace shoal::worker {
namespace {

std::string cgroup_below(const std::string& parent) {
  containers::Container container;
  container.set_id("id");
  container.mutable_spec()->set_cgroup_parent(parent);
  return cgroup_path_of(container, "shoal");
}

TEST(SystemdSlice, NestsAtEachDash) {
  EXPECT_EQ(cgroup_below("apps.slice"), "/apps.slice/shoal-id.scope");
  EXPECT_EQ(cgroup_below("a-b-c.slice"), "/a.slice/a-b.slice/a-b-c.slice/shoal-id.scope");
  EXPECT_EQ(cgroup_below("/apps-web.slice/"), "/apps.slice/apps-web.slice/shoal-id.scope");
  EXPECT_EQ(cgroup_below("-.slice"), "/shoal-id.scope");
  EXPECT_EQ(cgroup_below("/apps.slice/apps-web.slice"), "/apps.slice/apps-web.slice/id");
}

TEST(SystemdSlice, NeedsTheSystemdDriverOnlyUnderSystemd) {
  containers::ContainerSpec spec;
  EXPECT_EQ(systemd_scope_of(spec, "id", true), std::nullopt);
  spec.set_cgroup_parent("apps-web.slice");
  EXPECT_EQ(systemd_scope_of(spec, "id", true), "apps-web.slice:shoal:id");
  EXPECT_EQ(systemd_scope_of(spec, "id", false), std::nullopt);
}

TEST(SystemdSlice, RefusesInvalidNames) {
  for (const char* name :
       {".slice", "-a.slice", "a-.slice", "a--b.slice", "a:b.slice", "a b.slice"}) {
    EXPECT_FALSE(SystemdSlice::parse(name).ok()) << name;
  }
}

}  // namespace
}  // namespace shoal::worker
