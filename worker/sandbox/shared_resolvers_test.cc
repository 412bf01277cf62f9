#include "worker/sandbox/shared_resolvers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/host/local/local_fakes.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

TEST(SharedResolversTest, ServesTheUnionUntilTheLastIsGone) {
  fakes::FakeResolvers server;
  SharedResolvers shared(server);
  Resolvers& overlays = shared.part(Part::kOverlays);
  Resolvers& local = shared.part(Part::kLocal);
  NamespaceRef space;
  space.device = 4;
  space.inode = 7;
  const NetworkId a("aaaaaaaaaaaaaaaaaaaaaaaaa");
  const NetworkId b("bbbbbbbbbbbbbbbbbbbbbbbbb");
  const uint16_t port = *local.serve("4:7", space, {b}, false);
  EXPECT_EQ(*overlays.serve("4:7", space, {a}, true), port);
  EXPECT_THAT(server.served.at("4:7").networks, ElementsAre(a, b));
  EXPECT_TRUE(server.served.at("4:7").may_forward);
  EXPECT_TRUE(shared.served(Part::kOverlays, space));
  EXPECT_TRUE(local.configure("4:7", {.hostname = "local", .search = {"b.example"}}).ok());
  EXPECT_TRUE(overlays.configure("4:7", {.search = {"a.example"}}).ok());
  EXPECT_EQ(server.served.at("4:7").names.hostname, "local");
  EXPECT_THAT(server.served.at("4:7").names.search, ElementsAre("a.example", "b.example"));
  overlays.stop("4:7");
  EXPECT_THAT(server.served.at("4:7").names.search, ElementsAre("b.example"));
  EXPECT_FALSE(overlays.configure("4:7", {}).ok());
  EXPECT_THAT(server.served.at("4:7").networks, ElementsAre(b));
  EXPECT_FALSE(server.served.at("4:7").may_forward);
  EXPECT_FALSE(shared.served(Part::kOverlays, space));
  EXPECT_TRUE(shared.served(Part::kLocal, space));
  local.stop("4:7");
  EXPECT_THAT(server.served, IsEmpty());
  EXPECT_FALSE(local.update("4:7", {b}, true).ok());
}

}  // namespace
}  // namespace shoal::worker
