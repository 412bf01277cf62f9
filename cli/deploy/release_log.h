// ReleaseLog: reads and writes the releases that the managers keep for one project.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/deploy/plan/plan.h"
#include "model/command.h"

namespace shoal::cli::deploy {

// Only the release with the number `with_document` has its document.
Result<manager::ProjectHistory> read_history(Client& client, const std::string& project,
                                             uint64_t with_document = 0);

class ReleaseLog {
 public:
  ReleaseLog(Client& client, std::string project) : client_(client), project_(std::move(project)) {}

  // Stores the plan as a release unless it changes nothing, and labels its services. If the
  // managers have no room for it, the deployment goes on, and the result is a warning.
  Result<std::string> begin_deployment(Plan& plan, const Facts& facts);
  Status end_deployment(bool succeeded);

  Status record(manager::RecordRelease::Kind kind, manager::Release release);

  // Returns the lines of release_report.h, or "" if the managers do not answer.
  std::string describe_after_failure();

 private:
  Result<std::map<manager::TaskFileId, uint64_t>> newest_versions();

  Client& client_;
  const std::string project_;
  uint64_t number_ = 0;  // of the deployment's release; 0: it has none
  bool was_good_ = false;
};

}  // namespace shoal::cli::deploy
