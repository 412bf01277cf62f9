#include "proto/rpc/table.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "proto/agent_copies.pb.h"
#include "proto/agent_exec.pb.h"
#include "proto/agent_host.pb.h"
#include "proto/agent_images.pb.h"
#include "proto/agent_ingress.pb.h"
#include "proto/agent_migration.pb.h"
#include "proto/agent_paths.pb.h"
#include "proto/agent_ports.pb.h"
#include "proto/agent_storage.pb.h"
#include "proto/agent_trace.pb.h"
#include "proto/agent_workloads.pb.h"
#include "proto/archives.pb.h"
#include "proto/bugreport.pb.h"
#include "proto/container_control.pb.h"
#include "proto/doctor.pb.h"
#include "proto/events.pb.h"
#include "proto/external.pb.h"
#include "proto/flows.pb.h"
#include "proto/images.pb.h"
#include "proto/metrics.pb.h"
#include "proto/overview.pb.h"
#include "proto/resources.pb.h"
#include "proto/rpc/call.h"
#include "proto/streams.pb.h"
#include "proto/why.pb.h"

namespace shoal::rpc {
namespace {

template <typename Request, typename Response>
void expect_declared(const Method<Request, Response>& method) {
  const auto* const found = descriptor_of(method.id);
  ASSERT_NE(found, nullptr) << method.name;
  EXPECT_EQ(found->input_type(), Request::descriptor()) << method.name;
  EXPECT_EQ(found->output_type(), Response::descriptor()) << method.name;
}

TEST(RpcTable, EachRowHasTheMessagesOfItsRpc) {
#define SHOAL_EXPECT_DECLARED(id, ...) expect_declared(k##id);
  SHOAL_RPC_TABLE(SHOAL_EXPECT_DECLARED)
#undef SHOAL_EXPECT_DECLARED
}

TEST(RpcTable, EachRpcHasOneRow) {
  std::multiset<std::string> declared;
  for (const auto* file : {control::InitRequest::descriptor()->file(),
                           containers::Container::descriptor()->file(),
                           streams::Exec::descriptor()->file(),
                           containers::TopRequest::descriptor()->file(),
                           images::DiskUsage::descriptor()->file(),
                           archives::Change::descriptor()->file(),
                           events::Event::descriptor()->file(),
                           resources::Filter::descriptor()->file(),
                           external::Owner::descriptor()->file(),
                           diagnose::RunDoctorRequest::descriptor()->file(),
                           diagnose::ExplainPathRequest::descriptor()->file(),
                           diagnose::GetOverviewRequest::descriptor()->file(),
                           diagnose::GetMetricsRequest::descriptor()->file(),
                           diagnose::CollectReportRequest::descriptor()->file(),
                           agent::TaskExec::descriptor()->file(),
                           agent::ListCopiesRequest::descriptor()->file(),
                           agent::CheckHostRequest::descriptor()->file(),
                           agent::ListenForProbesRequest::descriptor()->file(),
                           agent::ListFlowsRequest::descriptor()->file(),
                           diagnose::GetFlowsRequest::descriptor()->file(),
                           agent::RunMigrationStepRequest::descriptor()->file(),
                           agent::PruneNodeImagesRequest::descriptor()->file(),
                           agent::StorageStep::descriptor()->file(),
                           agent::CheckWorkloadsRequest::descriptor()->file(),
                           agent::ListPathsRequest::descriptor()->file(),
                           agent::DescribeWorkloadRequest::descriptor()->file(),
                           agent::TracePublishedPortRequest::descriptor()->file()}) {
    for (int i = 0; i < file->service_count(); ++i) {
      const auto& service = *file->service(i);
      for (int k = 0; k < service.method_count(); ++k) {
        declared.insert("/" + service.full_name() + "/" + service.method(k)->name());
      }
    }
  }
  std::multiset<std::string> rows;
  for (const MethodInfo& method : kMethods) rows.insert(method.name);
  EXPECT_EQ(rows, declared);
}

// CallStream finds the method by the request's type and the answer by the request's field number.
TEST(RpcTable, EachBatchedRequestHasTheAnswerOfItsRpc) {
  const auto& requests = *control::Call::descriptor()->FindOneofByName("request");
  const auto& cluster = *descriptor_of(MethodId::kCalls)->service();
  for (int i = 0; i < requests.field_count(); ++i) {
    const auto& request = *requests.field(i);
    const std::string& type = request.message_type()->name();
    const auto* const method = cluster.FindMethodByName(type.substr(0, type.rfind("Request")));
    const auto* const answer = control::Answer::descriptor()->FindFieldByNumber(request.number());
    ASSERT_TRUE(method != nullptr && answer != nullptr) << type;
    EXPECT_EQ(method->input_type(), request.message_type());
    EXPECT_EQ(method->output_type(), answer->message_type());
  }
}

}  // namespace
}  // namespace shoal::rpc
