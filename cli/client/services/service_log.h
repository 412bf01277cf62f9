// ServiceLog: what tasks wrote, as `service logs` prints it:
//
//     web.1.k3v0s9x2m1qa@h1    | GET /
//
// A function of what the managers send.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "proto/control.pb.h"

namespace shoal::cli {

class ServiceLog {
 public:
  struct Options {
    bool timestamps = false;
    bool raw = false;  // lines alone
    bool no_resolve = false;
    bool no_task_ids = false;
    bool full_ids = false;
    bool details = false;  // the log tag before each line
  };
  struct Text {
    bool is_error = false;  // for standard error
    std::string text;
  };

  explicit ServiceLog(Options options) : options_(options) {}

  // In the order in which it is to be printed.
  std::vector<Text> render(const control::ServiceLogsResponse& response);

 private:
  struct Source {
    std::string name;   // "web.1.k3v0s9x2m1qa@h1"
    size_t digits = 1;  // of its slot
  };

  void meet(const control::ListedTask& task);
  std::string prefix_of(const std::string& task) const;

  const Options options_;
  std::map<std::string, Source> sources_;  // by the task's id
  size_t most_digits_ = 1;
};

}  // namespace shoal::cli
