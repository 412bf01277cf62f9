#include "api/view/task_documents.h"

#include <gtest/gtest.h>

#include "api/view/service_documents.h"
#include "model/spec/host_ports.h"
#include "model/task_conditions.h"

namespace shoal::cli {
namespace {

using manager::TaskState;

control::ListedTask listed_in(TaskState state, const std::string& message = "", int32_t code = 0) {
  control::ListedTask out;
  out.mutable_task()->set_desired(kTaskRunning);
  services::TaskStatus& status = *out.mutable_task()->mutable_status();
  status.set_state(static_cast<uint32_t>(state));
  status.set_message(message);
  status.set_exit_code(code);
  if (state != TaskState::kRejected) status.set_container("c");
  return out;
}

std::string status_of(const control::ListedTask& listed, const char* member) {
  return docker_task(listed, {}).find("Status")->find(member)->text();
}

TEST(TaskDocuments, TheMessageIsSwarmsLastStep) {
  EXPECT_EQ(status_of(listed_in(TaskState::kPending, "no suitable node"), "Message"),
            "pending task scheduling");
  EXPECT_EQ(status_of(listed_in(TaskState::kReady), "Message"), "prepared");
  auto failed = listed_in(TaskState::kFailed, "why", 3);
  EXPECT_EQ(status_of(failed, "Message"), "starting");
  failed.mutable_task()->mutable_status()->set_running_at(1);
  EXPECT_EQ(status_of(failed, "Message"), "started");
  EXPECT_EQ(status_of(listed_in(TaskState::kRejected, "no such image"), "Message"), "preparing");
}

TEST(TaskDocuments, AnErrorBeginsWithSwarmsWordsForTheExitCode) {
  EXPECT_EQ(status_of(listed_in(TaskState::kFailed, "exit code 3: see the log", 3), "Err"),
            "task: non-zero exit (3): see the log");
  EXPECT_EQ(status_of(listed_in(TaskState::kFailed, "unhealthy", 137), "Err"),
            "task: non-zero exit (137): unhealthy");
  EXPECT_EQ(status_of(listed_in(TaskState::kRejected, "no such image"), "Err"), "no such image");
}

TEST(TaskDocuments, ATaskIsRejectedOnlyBeforeItHasAContainer) {
  auto listed = listed_in(TaskState::kRejected, "not found");
  EXPECT_EQ(status_of(listed, "State"), "rejected");
  EXPECT_EQ(status_of(listed, "ContainerStatus"), R"({"ContainerID":"","PID":0,"ExitCode":0})");
  listed.mutable_task()->mutable_status()->set_container("c");
  EXPECT_EQ(status_of(listed, "State"), "failed");
  EXPECT_EQ(status_of(listed, "Message"), "starting");
  EXPECT_EQ(status_of(listed, "Err"), "starting container failed: not found");
}

TEST(TaskDocuments, ATaskOnAnotherNodeHasItsProcessAndPorts) {
  auto listed = listed_in(TaskState::kRunning, "unhealthy", manager::kStoppingExitCode);
  listed.mutable_task()->mutable_status()->set_pid(4711);
  services::Port& port = *listed.add_ports();
  port.set_target(80);
  port.set_published(32768);
  port.set_mode(services::HOST);
  EXPECT_EQ(status_of(listed, "ContainerStatus"), R"({"ContainerID":"c","PID":4711,"ExitCode":0})");
  EXPECT_EQ(status_of(listed, "PortStatus"), R"({"Ports":[{"Protocol":"tcp","TargetPort":80,)"
                                             R"("PublishedPort":32768,"PublishMode":"host"}]})");
  listed.mutable_task()->mutable_status()->set_state(static_cast<uint32_t>(TaskState::kPreparing));
  EXPECT_EQ(status_of(listed, "PortStatus"), "{}");
}

TEST(TaskDocuments, APortOnAllAddressesIsListedOnce) {
  containers::ContainerStatus container;
  for (const char* text : {"0.0.0.0:32768:80/tcp", "[::]:32768:80/tcp", "127.0.0.1:90:90/udp"}) {
    (container.endpoints().empty() ? container.add_endpoints() : container.mutable_endpoints(0))
        ->add_ports(text);
  }
  const auto ports = host_ports_of(container);
  ASSERT_EQ(ports.size(), 2U);
  EXPECT_EQ(ports[0].published, 32768);
  EXPECT_FALSE(ports[0].address);
  EXPECT_EQ(ports[1].address, *Ip::parse("127.0.0.1"));
}

TEST(TaskDocuments, AReadyTaskIsWantedReadyUntilItEnds) {
  for (const bool is_job : {false, true}) {
    services::Task task = listed_in(TaskState::kReady).task();
    EXPECT_EQ(docker_desired_state(task, is_job), is_job ? "complete" : "running");
    task.set_desired(static_cast<uint32_t>(TaskState::kReady));
    EXPECT_EQ(docker_desired_state(task, is_job), "ready");
    task.mutable_status()->set_state(static_cast<uint32_t>(TaskState::kRejected));
    EXPECT_EQ(docker_desired_state(task, is_job), "shutdown");
  }
}

TEST(ServiceDocuments, TheIngressAddressComesFirstAndIsOnlyIpv4) {
  control::ServiceState state;
  state.mutable_ingress_vip()->set_network_id("ingress");
  state.mutable_ingress_vip()->add_addresses("10.0.0.5/24");
  state.mutable_ingress_vip()->add_addresses("fd00::5/64");
  state.add_vips()->set_network_id("shop");
  state.mutable_vips(0)->add_addresses("10.0.1.2/24");
  const Value document = docker_service(state.service(), docker_vips(state, state.vips()));
  EXPECT_EQ(document.find("Endpoint")->find("VirtualIPs")->json(),
            R"([{"NetworkID":"ingress","Addr":"10.0.0.5/24"},)"
            R"({"NetworkID":"shop","Addr":"10.0.1.2/24"}])");
}

TEST(ServiceDocuments, TheStatusCountsTasksAsSwarmDoes) {
  control::ServiceState state;
  state.set_wanted(3);
  state.set_running(3);
  state.set_stopping(1);
  EXPECT_EQ(docker_service_status(state).json(),
            R"({"RunningTasks":4,"DesiredTasks":3,"CompletedTasks":0})");
  state.mutable_service()->mutable_spec()->set_mode(services::GLOBAL_JOB);
  state.set_running(0);
  state.set_stopping(0);
  state.set_completed(2);
  state.set_given_up(1);
  EXPECT_EQ(docker_service_status(state).json(),
            R"({"RunningTasks":0,"DesiredTasks":0,"CompletedTasks":2})");
}

}  // namespace
}  // namespace shoal::cli
