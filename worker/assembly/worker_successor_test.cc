// A workload that starts again and wants the name of the one that ended.
#include <gtest/gtest.h>

#include "worker/assembly/worker_test_host.h"

namespace shoal::worker {
namespace {

// An attach that is answered when it is.
struct Pending {
  Pending(Host& host, const std::string& network, const std::string& space,
          const std::string& name) {
    AttachRequest request;
    request.network = network;
    request.space.path = space;
    request.spec.name = name;
    host.worker->sandboxes().attach(Scope::kOverlay, request,
                                    [this](Result<Attached> got) { answer = std::move(got); });
    host.loop.run();
  }
  std::optional<Result<Attached>> answer;
};

TEST(WorkerSuccessor, HasTheNameThoughNobodyNoticedTheEnd) {
  Host host;
  const auto first = host.attach("front", "/ns/a", "web");
  ASSERT_TRUE(first.ok());
  host.kernel.spaces["/ns/a"] = 101;  // made anew
  const auto second = host.attach("front", "/ns/a", "web");
  ASSERT_TRUE(second.ok()) << second.error().message;
  EXPECT_NE(second->endpoint.id, first->endpoint.id);
  ASSERT_EQ(host.kernel.state.local.size(), 1U);
  EXPECT_EQ(host.kernel.state.local[0].id, second->endpoint.id);
  host.worker->on_endpoint_gone(first->endpoint.id, "told late");
  ASSERT_TRUE(host.detach("web").ok());
  host.expect_clean();
}

TEST(WorkerSuccessor, OfOneThatRunsIsRefusedAtOnce) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  EXPECT_EQ(host.attach("front", "/ns/b", "web").error().code, ErrorClass::kAlreadyExists);
  EXPECT_EQ(host.kernel.state.local.size(), 1U);
  EXPECT_EQ(host.disk.saved.attachments.size(), 1U);
  EXPECT_EQ(host.managers.attach_calls, 2);
}

TEST(WorkerSuccessor, WaitsUntilTheLeaseIsGivenBack) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  host.managers.detach_error = unavailable("an election");
  ASSERT_TRUE(host.detach("web").ok());
  const Pending again(host, "front", "/ns/b", "web");
  EXPECT_FALSE(again.answer.has_value());
  host.managers.detach_error.reset();
  host.loop.advance(OverlayLeases::kReleaseRetry);
  ASSERT_TRUE(again.answer.has_value());
  EXPECT_TRUE(again.answer->ok());
  EXPECT_EQ(host.managers.leases.size(), 1U);
}

TEST(WorkerSuccessor, IsRefusedWhenTheLeaseCannotBeGivenBack) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  host.managers.detach_error = unavailable("an election without end");
  ASSERT_TRUE(host.detach("web").ok());
  const Pending again(host, "front", "/ns/b", "web");
  host.loop.advance(OverlayLeases::kManagerTimeout - OverlayLeases::kReleaseRetry);
  EXPECT_FALSE(again.answer.has_value());
  host.loop.advance(OverlayLeases::kReleaseRetry);
  ASSERT_TRUE(again.answer.has_value());
  EXPECT_EQ(again.answer->error().code, ErrorClass::kAlreadyExists);
  host.managers.detach_error.reset();
  host.loop.advance(OverlayLeases::kReleaseRetry);
  host.expect_clean();
}

// The record of an attachment need not outlive the power: then only the managers know of it.
TEST(WorkerSuccessor, HasTheNameAfterALossOfPower) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  host.kernel.spaces["/ns/a"] = 101;
  host.boot({}, false);
  const Pending again(host, "front", "/ns/a", "web");
  EXPECT_FALSE(again.answer.has_value()) << "the managers have not said what is this host's";
  host.connect();
  ASSERT_TRUE(again.answer.has_value());
  EXPECT_TRUE(again.answer->ok());
  EXPECT_EQ(host.managers.leases.size(), 1U);
}

TEST(WorkerSuccessor, DoesNotWaitForAnotherNode) {
  Host host;
  manager::Endpoint elsewhere;
  elsewhere.id = EndpointId(id_text("elsewhere"));
  elsewhere.network_id = network("front").id;
  elsewhere.spec.name = "web";
  host.managers.leases[elsewhere.id] = elsewhere;
  EXPECT_EQ(host.attach("front", "/ns/a", "web").error().code, ErrorClass::kAlreadyExists);
  // Nor for what else leaves here.
  ASSERT_TRUE(host.attach("front", "/ns/a", "db").ok());
  host.managers.detach_error = unavailable("an election");
  ASSERT_TRUE(host.detach("db").ok());
  EXPECT_EQ(host.attach("front", "/ns/a", "web").error().code, ErrorClass::kAlreadyExists);
}

}  // namespace
}  // namespace shoal::worker
