#include "diagnose/bugreport/report.h"

#include <unistd.h>

#include <filesystem>
#include <future>
#include <map>

#include "base/codec/unicode.h"
#include "base/runtime/files.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "base/version/version.h"
#include "diagnose/bugreport/documents.h"
#include "diagnose/bugreport/host_state.h"
#include "proto/bugreport.pb.h"

namespace shoal::diagnose::bugreport {
namespace {

constexpr size_t kMaxReportFile = 32U << 20;

std::string operating_system() {
  constexpr std::string_view kKey = "PRETTY_NAME=";
  const Result<std::string> release = read_file("/etc/os-release");
  if (!release) return "unknown";
  for (const std::string_view line : split(*release, '\n')) {
    if (!line.starts_with(kKey)) continue;
    std::string name(line.substr(kKey.size()));
    std::erase(name, '"');
    return name;
  }
  return "unknown";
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

std::vector<ReportFile> collect_report(const std::function<std::vector<DaemonAnswer>()>& ask_daemon,
                                       const std::string& socket, const utsname& host,
                                       WallTime now) {
  auto journal = std::async(std::launch::async, read_journal);
  const std::vector<DaemonAnswer> answers = ask_daemon();
  const auto& daemon = static_cast<const diagnose::CollectReportResponse&>(*answers[0].message);
  Redactor redactor;
  redactor.allow("shoal");
  redactor.allow(host.nodename);
  redactor.allow(socket);
  for (const DaemonAnswer& answer : answers) learn_values(*answer.message, redactor);
  const std::string run_dir = answers[0].status
                                  ? daemon.run_dir()
                                  : std::filesystem::absolute(socket).parent_path().string();
  const std::vector<ReportFile> kernel = read_kernel_state(run_dir, redactor);

  const cli::Value versions =
      cli::Value::object({{"time", to_rfc3339(now)},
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
    cli::Value document = report_document(*answer.message, redactor);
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
  files.insert(files.begin(), {"README.txt", kReportReadme + missing_files(files)});
  return files;
}

std::string missing_files(const std::vector<ReportFile>& files) {
  std::map<std::string, std::vector<std::string>> by_reason;
  for (const ReportFile& file : files) {
    if (!file.content) by_reason[file.content.error().message].push_back(file.name);
  }
  std::string out;
  for (const auto& [reason, names] : by_reason)
    out += format("  {}: {}\n", join(names, ", "), escape_line(reason));
  if (out.empty()) return out;
  if (geteuid() != 0)
    out += "Run `sudo shoal bugreport` to include all kernel state and the journal.\n";
  return "Not collected:\n" + out;
}

}  // namespace shoal::diagnose::bugreport
