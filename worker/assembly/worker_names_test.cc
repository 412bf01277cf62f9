#include "worker/assembly/worker_test_host.h"

namespace shoal::worker {
namespace {

TEST(WorkerNames, ALongNameIsLeasedWhole) {
  Host host;
  const std::string name(200, 'a');
  const Result<Attached> attached = host.attach("front", "/ns/a", name);
  ASSERT_TRUE(attached.ok());
  EXPECT_EQ(attached->endpoint.spec.name, name);
  EXPECT_EQ(host.managers.leases.at(attached->endpoint.id).spec.name, name);
  EXPECT_EQ(host.attach("front", "/ns/b", name).error().code, ErrorClass::kAlreadyExists);
  EXPECT_TRUE(host.detach(name).ok());
  host.expect_clean();
}

TEST(WorkerNames, ARenameReachesTheManagersAndTheDisk) {
  Host host;
  const EndpointId id = host.attach("front", "/ns/a", "web")->endpoint.id;
  Status renamed = internal_error("not answered");
  host.sandboxes.rename(id, "shop", [&](const Status& status) { renamed = status; });
  host.loop.run();
  ASSERT_TRUE(renamed.ok());
  EXPECT_EQ(host.managers.leases.at(id).spec.name, "shop");
  EXPECT_EQ(host.disk.saved.attachments.at(id).endpoint.spec.name, "shop");
  EXPECT_EQ(host.detach("web").error().code, ErrorClass::kNotFound);
  EXPECT_TRUE(host.detach("shop").ok());
  host.expect_clean();
}

}  // namespace
}  // namespace shoal::worker
