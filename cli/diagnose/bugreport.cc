// `shoal bugreport` collects what it can, and lists the rest as missing. The command line builds
// the archive itself, because a report is most needed when the daemon is down or hangs.
#include <sys/utsname.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <future>
#include <iostream>
#include <map>
#include <memory>

#include "base/codec/unicode.h"
#include "base/version/version.h"
#include "cli/client/backup_file.h"
#include "cli/diagnose/commands.h"
#include "diagnose/bugreport/documents.h"
#include "diagnose/bugreport/host_state.h"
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
constexpr size_t kMaxReportFile = 32U << 20;

struct DaemonAnswer {
  std::string file;
  std::shared_ptr<google::protobuf::Message> message;
  Status status;
  std::string notice;
};

// The messages of a stream are merged into one.
template <typename Request, typename Response>
std::future<DaemonAnswer> request_file(const Client& user, const char* file,
                                       const Method<Request, Response>& method,
                                       const std::type_identity_t<Request>& request = {},
                                       uint32_t divisor = kCallTimeDivisor) {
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
    return DaemonAnswer{file, whole, status, notice};
  });
}

// The calls run concurrently, so a daemon that hangs costs one timeout. The first answer is that
// of CollectReport.
std::vector<DaemonAnswer> ask_daemon(const Client& client, WallTime now) {
  control::InspectClusterRequest cluster;
  cluster.set_local(true);
  control::ListServicesRequest services;
  services.set_details(true);
  containers::ListRequest containers;
  containers.set_all(true);
  events::WatchRequest events;
  events.set_since(1);
  events.set_until(now.nanoseconds);
  std::future<DaemonAnswer> pending[] = {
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
  std::vector<DaemonAnswer> answers;
  for (auto& answer : pending) answers.push_back(answer.get());
  return answers;
}

std::string operating_system() {
  constexpr std::string_view kKey = "PRETTY_NAME=";
  std::ifstream release("/etc/os-release");
  for (std::string line; std::getline(release, line);) {
    if (!line.starts_with(kKey)) continue;
    std::erase(line, '"');
    return line.substr(kKey.size());
  }
  return "unknown";
}

std::vector<ReportFile> collect_report(const Client& client, const utsname& host, WallTime now) {
  auto journal = std::async(std::launch::async, read_journal);
  const std::vector<DaemonAnswer> answers = ask_daemon(client, now);
  const auto& daemon = static_cast<const diagnose::CollectReportResponse&>(*answers[0].message);
  Redactor redactor;
  redactor.allow("shoal");
  redactor.allow(host.nodename);
  redactor.allow(client.socket());
  for (const DaemonAnswer& answer : answers) learn_values(*answer.message, redactor);
  const std::string run_dir =
      answers[0].status ? daemon.run_dir()
                        : std::filesystem::absolute(client.socket()).parent_path().string();
  const std::vector<ReportFile> kernel = read_kernel_state(run_dir, redactor);

  const Value versions =
      Value::object({{"time", to_rfc3339(now)},
                     {"hostname", host.nodename},
                     {"shoal", version_and_commit()},
                     {"shoald", answers[0].status ? daemon.version() : "unknown"},
                     {"os", operating_system()},
                     {"kernel", host.release},
                     {"architecture", host.machine}});
  std::vector<ReportFile> files{{"versions.json", versions.json(1) + "\n"}};
  for (const DaemonAnswer& answer : answers) {
    if (!answer.status) {
      files.push_back({answer.file, answer.status.error()});
      continue;
    }
    Value document = report_document(*answer.message, redactor);
    if (!answer.notice.empty()) document.set("notice", redactor.redact(answer.notice));
    files.push_back({answer.file, document.json(1) + "\n"});
  }
  files.push_back({"shoald.log", redactor.redact_log(daemon.log())});
  if (!answers[0].status) files.back().content = answers[0].status.error();
  files.push_back({"journal.log", journal.get()});
  if (auto& text = files.back().content) *text = redactor.redact_log(*text);
  files.insert(files.end(), kernel.begin(), kernel.end());
  for (ReportFile& file : files) {
    if (!file.content) {
      file.content =
          Error{file.content.error().code, redactor.redact(file.content.error().message)};
    } else if (file.content->size() > kMaxReportFile) {
      file.content->resize(kMaxReportFile);
      *file.content += "\n(truncated)\n";
    }
  }
  return files;
}

// Returns one line for each reason, with the files that are missing for that reason.
std::string missing_files(const std::vector<ReportFile>& files) {
  std::map<std::string, std::string> by_reason;
  for (const ReportFile& file : files) {
    if (file.content) continue;
    std::string& names = by_reason[file.content.error().message];
    names += (names.empty() ? "" : ", ") + file.name;
  }
  std::string out;
  for (const auto& [reason, names] : by_reason)
    out += "  " + names + ": " + escape_line(reason) + "\n";
  if (out.empty()) return out;
  if (geteuid() != 0)
    out += "Run `sudo shoal bugreport` to include all kernel state and the journal.\n";
  return "Not collected:\n" + out;
}

constexpr char kReportReadme[] =
    "This is the output of `shoal bugreport`.\n\n"
    "It holds hostnames, addresses, firewall rules, and the names of networks, services, "
    "containers\n"
    "and images. It leaves out keys, tokens, the data of secrets and configs, environment "
    "variables,\n"
    "command lines, labels, and the options of plugins and volumes. In logs and error messages, "
    "an\n"
    "unknown word is replaced by a placeholder such as [#3]. Equal words have equal placeholders.\n"
    "A field that is empty, zero or false is absent.\n\n";

}  // namespace

Status run_diagnosis(Client& client, const Output&, const BugreportCommand& command,
                     std::string& out, int&) {
  const WallTime now = wall_now();
  utsname host{};
  uname(&host);
  std::string time = to_rfc3339(now).substr(0, sizeof "2026-01-01T00:00:00" - 1) + "Z";
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  const std::string name = "shoal-bugreport-" + file_name_of(host.nodename) + "-" + time;
  const std::string path = command.output.empty() ? name + ".tar.gz" : command.output;
  if (path != "-") {
    SHOAL_TRY(check_new_file(path));
  } else if (isatty(STDOUT_FILENO) == 1) {
    return invalid_argument(
        "refusing to write an archive to a terminal: redirect the output, or use -o FILE");
  }

  std::vector<ReportFile> files = collect_report(client, host, now);
  const std::string missing = missing_files(files);
  files.insert(files.begin(), {"README.txt", kReportReadme + missing});
  const std::string archive = SHOAL_TRY(pack_report(name, files, now));
  if (path != "-") {
    SHOAL_TRY(write_secret_file(path, archive));
    out += path + "\n";
  } else if (std::fwrite(archive.data(), 1, archive.size(), stdout) != archive.size() ||
             std::fflush(stdout) != 0) {
    return internal_error(std::string("cannot write the archive: ") + std::strerror(errno));
  }
  std::cerr << missing;
  return ok_status();
}

}  // namespace shoal::cli
