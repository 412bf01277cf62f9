// `shoal bugreport` calls the daemon and writes the archive. The command line builds the archive
// itself, because a report is most needed when the daemon is down or hangs.
#include <sys/utsname.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <future>
#include <iostream>
#include <memory>

#include "cli/client/cluster/backup_file.h"
#include "cli/diagnose/commands.h"
#include "diagnose/bugreport/host_state.h"
#include "diagnose/bugreport/report.h"
#include "proto/agent_paths.pb.h"
#include "proto/bugreport.pb.h"
#include "proto/containers.pb.h"
#include "proto/doctor.pb.h"
#include "proto/events.pb.h"
#include "proto/metrics.pb.h"

namespace shoal::cli {
namespace {

// A call gets a part of --timeout: by default 7 seconds, and 15 for doctor. A manager needs 4
// seconds to conclude that it has no quorum, and then answers from its own store.
constexpr uint32_t kCallTimeDivisor = 4;
constexpr uint32_t kDoctorTimeDivisor = 2;

// The messages of a stream are merged into one.
template <typename Request, typename Response>
std::future<diagnose::bugreport::DaemonAnswer> request_file(
    const Client& user, const char* file, const Method<Request, Response>& method,
    const std::type_identity_t<Request>& request = {}, uint32_t divisor = kCallTimeDivisor) {
  const uint32_t seconds = std::max(user.timeout_seconds() / divisor, 1U);
  return std::async(std::launch::async, [&user, file, method, request, seconds] {
    const auto whole = std::make_shared<Response>();
    std::string notice;
    const Status status = [&]() -> Status {
      Call call = SHOAL_TRY(Call::open(user.socket(), method.name, seconds));
      call.send(request);
      call.end();
      for (Response part; SHOAL_TRY(call.receive(part));) whole->MergeFrom(part);
      notice = call.notice();
      return ok_status();
    }();
    return diagnose::bugreport::DaemonAnswer{file, whole, status, notice};
  });
}

// The calls run concurrently, so a daemon that hangs costs one timeout. The first answer is that
// of CollectReport.
std::vector<diagnose::bugreport::DaemonAnswer> ask_daemon(const Client& client, WallTime now) {
  control::InspectClusterRequest cluster;
  cluster.set_local(true);
  control::ListServicesRequest services;
  services.set_details(true);
  containers::ListRequest containers;
  containers.set_all(true);
  events::WatchRequest events;
  events.set_since(1);
  events.set_until(now.nanoseconds);
  std::future<diagnose::bugreport::DaemonAnswer> pending[] = {
      request_file(client, "configuration.json", kCollectReport),
      request_file(client, "status.json", kStatus),
      request_file(client, "doctor.json", kRunDoctor, {}, kDoctorTimeDivisor),
      request_file(client, "cluster.json", kInspectCluster, cluster),
      request_file(client, "nodes.json", kListNodes),
      request_file(client, "networks.json", kListNetworks),
      request_file(client, "endpoints.json", kListEndpoints),
      request_file(client, "services.json", kListServices, services),
      request_file(client, "tasks.json", kListTasks),
      request_file(client, "containers.json", kListContainers, containers),
      request_file(client, "raft.json", kGetRaftStatus),
      request_file(client, "events.json", kWatchEvents, events),
      request_file(client, "paths.json", kListPaths),
      request_file(client, "metrics.json", kGetMetrics),
  };
  std::vector<diagnose::bugreport::DaemonAnswer> answers;
  for (auto& answer : pending) answers.push_back(answer.get());
  return answers;
}

}  // namespace

Status run_diagnosis(Client& client, const Output&, const BugreportCommand& command,
                     std::string& out, int&) {
  const WallTime now = wall_now();
  utsname host{};
  uname(&host);
  std::string time = to_rfc3339(now).substr(0, sizeof "2026-01-01T00:00:00" - 1) + "Z";
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  const std::string name =
      "shoal-bugreport-" + diagnose::bugreport::file_name_of(host.nodename) + "-" + time;
  const std::string path = command.output.empty() ? name + ".tar.gz" : command.output;
  if (path != "-") {
    SHOAL_TRY(check_new_file(path));
  } else if (isatty(STDOUT_FILENO) == 1) {
    return invalid_argument(
        "refusing to write an archive to a terminal: redirect the output, or use -o FILE");
  }

  const std::vector<diagnose::bugreport::ReportFile> files = diagnose::bugreport::collect_report(
      [&] { return ask_daemon(client, now); }, client.socket(), host, now);
  const std::string archive = SHOAL_TRY(diagnose::bugreport::pack_report(name, files, now));
  if (path != "-") {
    SHOAL_TRY(write_secret_file(path, archive));
    out += path + "\n";
  } else if (std::fwrite(archive.data(), 1, archive.size(), stdout) != archive.size() ||
             std::fflush(stdout) != 0) {
    return internal_error(std::string("cannot write the archive: ") + std::strerror(errno));
  }
  std::cerr << diagnose::bugreport::missing_files(files);
  return ok_status();
}

}  // namespace shoal::cli
