#include "manager/api/task_exec_relay.h"

#include "manager/manager_test_fixture.h"

namespace shoal::manager::test {
namespace {

using ::testing::HasSubstr;

class TaskExecAccessTest : public ManagerTest {
 protected:
  // Sends a step to the cluster port of `at`, with the certificate of `caller`.
  static grpc::Status send(Host& caller, Host& at, const agent::TaskExecRequest& request) {
    grpc::ClientContext context;
    set_deadline(context);
    agent::TaskExecResponse response;
    return rpc::Cluster::NewStub(manager_channel(caller.files, at.port.address().str()))
        ->ExecInTask(&context, request, &response);
  }

  // Returns one request of each kind. They name a service and a node that do not exist.
  static std::vector<agent::TaskExecRequest> steps() {
    std::vector<agent::TaskExecRequest> all(5);
    all[0].mutable_start()->set_target("web");
    all[1].mutable_read();
    all[2].mutable_write()->set_input("x");
    all[3].mutable_stop();
    all[4].mutable_start()->set_node("absent");
    for (auto& step : all) step.mutable_exec()->set_node_id(std::string(kIdLength, 'n'));
    return all;
  }
};

TEST_F(TaskExecAccessTest, AWorkersCertificateIsRefused) {
  Host& worker = add_worker("w");
  for (const auto& step : steps()) {
    EXPECT_EQ(send(worker, *hosts_[0], step).error_code(), grpc::StatusCode::PERMISSION_DENIED);
  }
}

TEST_F(TaskExecAccessTest, ADemotedManagerIsRefusedAlthoughItsCertificateIsValid) {
  Host& leader = *hosts_[0];
  Host& other = add_manager("b", leader);
  for (const auto& step : steps()) {
    EXPECT_EQ(send(other, leader, step).error_code(), grpc::StatusCode::NOT_FOUND);
  }
  ASSERT_TRUE(set_role(leader, other.id, common::ROLE_WORKER).ok());
  for (const auto& step : steps()) {
    const grpc::Status status = send(other, leader, step);
    EXPECT_EQ(status.error_code(), grpc::StatusCode::PERMISSION_DENIED);
    EXPECT_THAT(status.error_message(), HasSubstr("was demoted to a worker"));
  }
}

TEST_F(TaskExecAccessTest, CallNodeCannotBypassTheEvents) {
  for (const char* method : {shoal::rpc::kExecOnNode.name, shoal::rpc::kStartInContainer.name}) {
    grpc::ClientContext context;
    set_deadline(context);
    rpc::CallNodeRequest request;
    request.set_node_id(hosts_[0]->id.str());
    request.set_method(method);
    rpc::CallNodeResponse response;
    EXPECT_EQ(hosts_[0]->stub->CallNode(&context, request, &response).error_code(),
              grpc::StatusCode::PERMISSION_DENIED);
  }
}

TEST_F(TaskExecAccessTest, ANodeExcludesAService) {
  agent::TaskExecRequest request;
  request.mutable_start()->set_target("web");
  request.mutable_start()->set_node(hosts_[0]->id.str());
  EXPECT_EQ(send(*hosts_[0], *hosts_[0], request).error_code(), grpc::StatusCode::INVALID_ARGUMENT);
}

}  // namespace
}  // namespace shoal::manager::test
