// Turns everything that doctor has learned into one report, in which one cause gives one finding.
// It does no IO.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "diagnose/verdict/doctor/report.h"
#include "diagnose/verdict/doctor/survey.h"
#include "proto/agent_host.pb.h"
#include "proto/agent_paths.pb.h"
#include "proto/control_cluster.pb.h"

namespace shoal::diagnose::doctor {

// The result of a check of the cluster's objects.
struct ObjectCheck {
  std::string name;
  std::string detail;
  bool skipped = false;  // `detail` then says why.
  Findings findings;
};

struct Examination {
  Survey survey;
  // By node. An entry is empty if the node was not asked or did not answer.
  std::vector<std::optional<agent::CheckHostResponse>> hosts;
  std::vector<std::optional<agent::CheckPathsResponse>> paths;
  std::optional<control::GetRaftStatusResponse> raft;  // only on a running manager
  std::vector<ObjectCheck> objects;
  bool named_managers = false;  // The user asked CheckHost to test some addresses.
};

diagnose::RunDoctorResponse judge_cluster(const Examination& examination);
diagnose::RunDoctorResponse judge_single_host(const agent::CheckHostResponse& host,
                                              const std::vector<ObjectCheck>& objects);

}  // namespace shoal::diagnose::doctor
