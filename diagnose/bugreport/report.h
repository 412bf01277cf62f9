// Collects the files of a bug report, and redacts them. It collects what it can, and lists the rest
// as missing.
#pragma once

#include <google/protobuf/message.h>
#include <sys/utsname.h>

#include <functional>
#include <memory>

#include "diagnose/bugreport/archive.h"

namespace shoal::diagnose::bugreport {

struct DaemonAnswer {
  std::string file;
  std::shared_ptr<google::protobuf::Message> message;
  Status status;
  std::string notice;
};

// The first answer of `ask_daemon` must be that of CollectReport. `socket` is the daemon's.
std::vector<ReportFile> collect_report(const std::function<std::vector<DaemonAnswer>()>& ask_daemon,
                                       const std::string& socket, const utsname& host,
                                       WallTime now);

// Returns one line for each reason, with the files that are missing for that reason.
std::string missing_files(const std::vector<ReportFile>& files);

}  // namespace shoal::diagnose::bugreport
