// Report collects doctor's checklist and findings.
#pragma once

#include <string>
#include <vector>

#include "proto/doctor.pb.h"

namespace shoal::diagnose::doctor {

using Findings = std::vector<diagnose::Finding>;

class Report {
 public:
  // Adds a line to the checklist. Errors and warnings fail it. If a line with this name exists, it
  // keeps its detail.
  void check(const std::string& name, const std::string& detail, Findings findings = {});
  void skip(const std::string& name, const std::string& reason);
  // Fails a line whose findings are added separately.
  void fail(const std::string& name, diagnose::Finding::Severity severity);
  void add(diagnose::Finding finding);

  // Sorts the findings by severity, and merges those that many nodes repeat.
  diagnose::RunDoctorResponse finish() &&;

 private:
  diagnose::Hop* find_check(const std::string& name);

  diagnose::RunDoctorResponse response_;
  Findings findings_;
};

}  // namespace shoal::diagnose::doctor
