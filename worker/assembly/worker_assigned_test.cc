// Attaches whose endpoint the managers made with a task.
#include <gtest/gtest.h>

#include "worker/assembly/worker_test_host.h"

namespace shoal::worker {
namespace {

const manager::TaskId kTask(id_text("task"));

class WorkerAssigned : public testing::Test {
 protected:
  // The managers make an endpoint for a task.
  EndpointId make(const std::string& tail, const std::string& on = "front") {
    manager::Endpoint endpoint;
    endpoint.id = EndpointId(id_text(tail));
    endpoint.network_id = network(on).id;
    endpoint.node_id = kSelf;
    endpoint.task_id = kTask;
    endpoint.spec.name = "web.1." + tail;
    endpoint.spec.aliases = {"www"};
    endpoint.addresses = {*Prefix::parse("10.0.1.50/24")};
    endpoint.mac = Mac::from_random(50);
    host_.managers.leases[endpoint.id] = endpoint;
    return endpoint.id;
  }
  void tell() {
    host_.worker->assignments().publish(host_.complete(), host_.loop.now());
    host_.loop.run();
  }
  void attach(const EndpointId& id, const std::string& space, const std::string& on = "front") {
    answer_.reset();
    AttachRequest request;
    request.network = network(on).id.str();
    request.space.path = space;
    request.endpoint_id = id;
    request.spec.name = "web.1." + id.str();
    request.spec.names.hostname = "one";
    host_.worker->sandboxes().attach(Scope::kOverlay, request,
                                     [this](Result<Attached> got) { answer_ = std::move(got); });
    host_.loop.run();
  }

  Host host_;
  std::optional<Result<Attached>> answer_;
};

TEST_F(WorkerAssigned, IsNotDetachedByAVanishedNameThatBeginsItsId) {
  const EndpointId id = make("e1");
  tell();
  attach(id, "/ns/a");
  const std::string name = id.str().substr(0, 2);
  ASSERT_TRUE(host_.attach("front", "/ns/b", name).ok());
  ASSERT_TRUE(host_.detach(name).ok());
  EXPECT_FALSE(host_.detach(name).ok());
  EXPECT_TRUE(host_.detach(id.str().substr(0, 1)).ok());
}

TEST_F(WorkerAssigned, TakesItsLeaseFromTheAssignments) {
  const EndpointId id = make("e1");
  tell();
  EXPECT_EQ(host_.managers.detach_calls, 0) << "not its own, and not given back";
  EXPECT_TRUE(host_.gossip.entries.empty()) << "nobody is told before it is attached";
  attach(id, "/ns/a");
  ASSERT_TRUE(answer_ && answer_->ok());
  EXPECT_EQ((*answer_)->endpoint.addresses, host_.managers.leases.at(id).addresses);
  EXPECT_EQ((*answer_)->endpoint.spec.name, "web.1.e1");
  EXPECT_EQ((*answer_)->endpoint.spec.names.hostname, "one");
  EXPECT_EQ(host_.managers.attach_calls, 0);
  EXPECT_EQ(host_.gossip.entries.at(network("front").id).size(), 1U);
  // Its end leaves the lease to the managers, who release it with the task.
  ASSERT_TRUE(host_.detach(id.str()).ok());
  EXPECT_EQ(host_.managers.detach_calls, 0);
  EXPECT_EQ(host_.disk.intents(), 0U);
  host_.managers.leases.clear();
  tell();
  host_.expect_clean();
}

TEST_F(WorkerAssigned, NamesAreLookedForInTheOrderOfAttachesAndNotOnIngress) {
  manager::Network ingress = network("ingress");
  ingress.spec.ingress = true;
  host_.managers.networks.emplace("ingress", ingress);
  for (const auto& [tail, on] :
       {std::pair("e1", "ingress"), std::pair("e3", "front"), std::pair("e2", "back")}) {
    const EndpointId id = make(tail, on);
    tell();
    attach(id, "/ns/a", on);
    ASSERT_TRUE(answer_ && answer_->ok()) << on;
  }
  ASSERT_EQ(host_.resolvers.served.size(), 1U);
  EXPECT_EQ(host_.resolvers.served.begin()->second.networks,
            (std::vector{network("front").id, network("back").id}));
}

TEST_F(WorkerAssigned, WaitsAMomentForIt) {
  attach(EndpointId(id_text("e1")), "/ns/a");
  EXPECT_FALSE(answer_);
  make("e1");
  tell();
  ASSERT_TRUE(answer_ && answer_->ok());
  attach(EndpointId(id_text("e2")), "/ns/b");
  host_.loop.advance(OverlayLeases::kManagerTimeout);
  ASSERT_TRUE(answer_);
  EXPECT_EQ(answer_->error().code, ErrorClass::kNotFound);
}

// A start of its container was cut short with this daemon, and is made again.
TEST_F(WorkerAssigned, IsTakenAgainByTheNextStart) {
  const EndpointId id = make("e1");
  tell();
  attach(id, "/ns/a");
  host_.loop.advance(AssignmentCache::kDelay * 2);
  host_.boot(host_.disk.saved, true);
  host_.kernel.spaces["/ns/a"] = 101;
  attach(id, "/ns/b");
  ASSERT_TRUE(answer_ && answer_->ok());
  EXPECT_EQ(host_.managers.detach_calls, 0);
  ASSERT_EQ(host_.kernel.state.local.size(), 1U);
  EXPECT_EQ(host_.kernel.state.local[0].space.path, "/ns/b");
  // While it is somewhere it is not taken.
  attach(id, "/ns/a");
  host_.loop.advance(OverlayLeases::kManagerTimeout);
  ASSERT_TRUE(answer_);
  EXPECT_EQ(answer_->error().code, ErrorClass::kConflict);
}

TEST_F(WorkerAssigned, AnUnfinishedOneIsNotWrittenDown) {
  const EndpointId id = make("e1");
  tell();
  host_.kernel.endpoint_error = unimplemented("no vxlan in this kernel");
  const size_t before = host_.disk.history.size();
  attach(id, "/ns/a");
  ASSERT_TRUE(answer_);
  EXPECT_EQ(answer_->error().code, ErrorClass::kUnimplemented);
  for (size_t i = before; i < host_.disk.history.size(); ++i) {
    EXPECT_TRUE(host_.disk.history[i].attachments.empty()) << "the next start would give it back";
  }
  EXPECT_EQ(host_.managers.detach_calls, 0);
  EXPECT_TRUE(host_.kernel.state.local.empty());
}

}  // namespace
}  // namespace shoal::worker
