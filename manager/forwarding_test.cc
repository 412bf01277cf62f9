// Sessions through a follower, with real TLS and gRPC on loopback.
#include "manager/api/replica.h"
#include "manager/manager_test_fixture.h"
#include "model/session_messages.h"

namespace shoal::manager::test {
namespace {

// A stream that `from` opens at `to`. With kOnBehalfOfMetadata, it is a ForwardSession.
class DialedSession {
 public:
  DialedSession(const Host& from, const Host& to, const std::string& key, const std::string& value,
                const std::string& host_id = "original")
      : stub_(dispatch::Dispatcher::NewStub(manager_channel(from.files, to.port.address().str()))) {
    set_deadline(context_);
    context_.AddMetadata(key, value);
    stream_ =
        key == kOnBehalfOfMetadata ? stub_->ForwardSession(&context_) : stub_->Session(&context_);
    dispatch::WorkerMessage hello;
    hello.mutable_register_()->mutable_description()->set_hostname("w");
    hello.mutable_register_()->mutable_description()->set_state_version(state_version());
    hello.mutable_register_()->mutable_host()->set_host_id(host_id);
    stream_->Write(hello);
  }
  ~DialedSession() { context_.TryCancel(); }

  // Returns the next message of that kind, or an empty one if the stream ends first.
  dispatch::ManagerMessage next(dispatch::ManagerMessage::MessageCase kind) {
    for (dispatch::ManagerMessage message; stream_->Read(&message);) {
      if (message.message_case() == kind) return message;
    }
    return {};
  }
  bool is_forwarded() {
    return next(dispatch::ManagerMessage::kRegistered).registered().forwarded();
  }
  void send_quiet_heartbeat() {
    dispatch::WorkerMessage message;
    message.mutable_heartbeat()->set_quiet(true);
    stream_->Write(message);
  }
  grpc::StatusCode end() {
    next(dispatch::ManagerMessage::MESSAGE_NOT_SET);
    return stream_->Finish().error_code();
  }

 private:
  std::unique_ptr<dispatch::Dispatcher::Stub> stub_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientReaderWriter<dispatch::WorkerMessage, dispatch::ManagerMessage>>
      stream_;
};

class ForwardingTest : public ManagerTest {
 protected:
  void SetUp() override {
    ManagerTest::SetUp();
    add_manager("b", leader());
    add_worker("w");
  }
  Host& leader() { return *hosts_.at(0); }
  Host& follower() { return *hosts_.at(1); }
  Host& worker() { return *hosts_.at(2); }
  DialedSession through_follower(const std::string& host_id = "original") {
    return {worker(), follower(), kUnreachableMetadata, leader().port.address().str(), host_id};
  }
  grpc::Status attach_at_follower(dispatch::AttachEndpointResponse& response) {
    grpc::ClientContext context;
    set_deadline(context);
    dispatch::AttachEndpointRequest request;
    request.set_network("web");
    request.set_endpoint_id(endpoint_id());
    const auto channel = manager_channel(worker().files, follower().port.address().str());
    return dispatch::Dispatcher::NewStub(channel)->AttachEndpoint(&context, request, &response);
  }
  grpc::Status detach_for_worker(const Host& from) {
    grpc::ClientContext context;
    set_deadline(context);
    dispatch::DetachEndpointRequest inner;
    inner.set_endpoint_id(endpoint_id());
    dispatch::ForwardCallRequest request;
    request.set_node_id(worker().id.str());
    request.set_type(inner.GetTypeName());
    request.set_request(inner.SerializeAsString());
    dispatch::ForwardCallResponse response;
    const auto channel = manager_channel(from.files, leader().port.address().str());
    return dispatch::Dispatcher::NewStub(channel)->ForwardCall(&context, request, &response);
  }
};

TEST_F(ForwardingTest, ASessionAndItsCallsBelongToTheWorkerUntilItIsRemoved) {
  ASSERT_TRUE(create_network(leader(), "web").ok());
  dispatch::AttachEndpointResponse lease;
  EXPECT_EQ(attach_at_follower(lease).error_code(), grpc::UNAVAILABLE);
  DialedSession session = through_follower();
  ASSERT_TRUE(session.is_forwarded());
  EXPECT_EQ(session.next(dispatch::ManagerMessage::kCluster).cluster().node().id(),
            worker().id.str());
  ASSERT_TRUE(attach_at_follower(lease).ok());
  EXPECT_EQ(lease.endpoint().node_id(), worker().id.str());

  grpc::ClientContext context;
  set_deadline(context);
  rpc::RemoveNodeRequest request;
  request.set_node(worker().id.str());
  request.set_force(true);
  rpc::RemoveNodeResponse response;
  ASSERT_TRUE(leader().stub->RemoveNode(&context, request, &response).ok());
  EXPECT_EQ(session.end(), grpc::PERMISSION_DENIED);
  EXPECT_EQ(through_follower().end(), grpc::PERMISSION_DENIED);
}

TEST_F(ForwardingTest, ACloneIsRefusedWhileTheOriginalAnswers) {
  DialedSession original = through_follower();
  ASSERT_TRUE(original.is_forwarded());
  DialedSession clone = through_follower("clone");
  ASSERT_TRUE(clone.next(dispatch::ManagerMessage::kHeartbeatAck).has_heartbeat_ack());
  original.send_quiet_heartbeat();
  EXPECT_EQ(clone.end(), grpc::ALREADY_EXISTS);
}

TEST_F(ForwardingTest, OnlyAPresentManagerSpeaksForAnotherNode) {
  const auto for_worker = [this](const Host& from) {
    return DialedSession(from, leader(), kOnBehalfOfMetadata, worker().id.str());
  };
  const Host& other = add_worker("other");
  EXPECT_EQ(for_worker(other).end(), grpc::UNAVAILABLE);
  EXPECT_EQ(DialedSession(follower(), leader(), kOnBehalfOfMetadata, "x").end(),
            grpc::INVALID_ARGUMENT);
  EXPECT_FALSE(detach_for_worker(follower()).ok()) << "it does not forward the session";

  DialedSession session = for_worker(follower());
  ASSERT_TRUE(session.next(dispatch::ManagerMessage::kRegistered).has_registered());
  EXPECT_TRUE(detach_for_worker(follower()).ok());
  EXPECT_FALSE(detach_for_worker(other).ok());

  ASSERT_TRUE(set_role(leader(), follower().id, common::ROLE_WORKER).ok());
  EXPECT_THAT(session.end(), testing::AnyOf(grpc::CANCELLED, grpc::UNAVAILABLE));
  EXPECT_FALSE(detach_for_worker(follower()).ok());
  EXPECT_EQ(for_worker(follower()).end(), grpc::UNAVAILABLE);
}

TEST_F(ForwardingTest, AFollowerForwardsOnlyToItsLeaderAndOnlyWhileItRuns) {
  const std::string elsewhere = worker().port.address().str();
  EXPECT_EQ(DialedSession(worker(), follower(), kUnreachableMetadata, elsewhere).end(),
            grpc::UNAVAILABLE);
  DialedSession session = through_follower();
  ASSERT_TRUE(session.is_forwarded());
  follower().stop();
  EXPECT_THAT(session.end(), testing::AnyOf(grpc::CANCELLED, grpc::UNAVAILABLE));
}

}  // namespace
}  // namespace shoal::manager::test
