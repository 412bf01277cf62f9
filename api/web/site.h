// Site answers the requests of the page that `shoal ui` serves.
//
//   /, /FILE                              the embedded files, which hold no data
//   /api/overview                         GetOverview as JSON
//   /api/findings                         the findings, as `shoal doctor --json` prints them, or
//                                         null while another request runs doctor
//   /api/service?id=...                   GetServiceDetails as JSON
//   /api/why?source=...&destination=...   ExplainPath, as `shoal why --json` prints it
//
// The paths below /api/ need the token. Their errors are {"message": "..."}.
//
// Thread rule: any thread.
#pragma once

#include <chrono>
#include <functional>
#include <mutex>

#include "api/http/server.h"
#include "api/web/access.h"
#include "proto/doctor.pb.h"
#include "proto/overview.pb.h"
#include "proto/why.pb.h"

namespace shoal::api::web {

// The functions block, and may be called concurrently.
struct Daemon {
  std::function<Result<diagnose::GetOverviewResponse>()> get_overview;
  std::function<Result<diagnose::ExplainPathResponse>(const diagnose::ExplainPathRequest&)>
      explain_path;
  std::function<Result<diagnose::GetServiceDetailsResponse>(
      const diagnose::GetServiceDetailsRequest&)>
      get_service_details{};
  std::function<Result<diagnose::RunDoctorResponse>()> run_doctor{};
};

class Site {
 public:
  // Browsers share an overview for this long, so more of them do not load the managers more.
  static constexpr std::chrono::seconds kOverviewLife{1};
  static constexpr std::chrono::seconds kFindingsLife{3};

  Site(Access access, Daemon daemon) : access_(std::move(access)), daemon_(std::move(daemon)) {}

  http::Response handle(const http::Request& request);

 private:
  http::Response route(const http::Request& request);
  http::Response overview();
  http::Response findings();
  http::Response service(const http::Request& request) const;
  http::Response why(const http::Request& request) const;

  const Access access_;
  const Daemon daemon_;
  std::mutex findings_mutex_;  // guards the next two members, and is held while doctor runs
  http::Response findings_;
  std::chrono::steady_clock::time_point findings_expire_;
  std::mutex mutex_;  // guards the members below, and is held while the daemon is asked for them
  http::Response overview_;
  std::chrono::steady_clock::time_point overview_expires_;
};

}  // namespace shoal::api::web
