// Explains the lookups that keep failing in containers, with the findings of `shoal why`.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "api/backend/caller.h"
#include "proto/agent_workloads.pb.h"

namespace shoal::diagnose::doctor {

class FailingLookups {
 public:
  // One task stands for all tasks of its service.
  void add(const std::string& node_id, const agent::Symptoms& symptoms);
  // Repeats each lookup in its container. A name that resolves by now has no finding. It blocks.
  std::vector<Finding> explain(const api::Caller& caller) const;

  struct Lookup {
    std::string node_id;
    std::string container;
    std::string service;
    std::string name;
  };

 private:
  std::map<std::pair<std::string, std::string>, Lookup> lookups_;  // by client and name
};

}  // namespace shoal::diagnose::doctor
