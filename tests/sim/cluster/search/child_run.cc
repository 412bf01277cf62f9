#include "tests/sim/cluster/search/child_run.h"

#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <iomanip>
#include <iostream>
#include <sstream>
#include <string>
#include <system_error>

namespace shoal::cluster_sim {
namespace {

// A run that takes this many seconds of real time is stuck.
constexpr unsigned kRunTimeout = 3600;

RunResult failed_run(const std::string& kind, const std::string& text) {
  RunResult result;
  result.report.violations.push_back({kind, text});
  return result;
}

std::string encode_result(const RunResult& result) {
  std::ostringstream out;
  out << result.digest;
  for (const auto& [kind, text] : result.report.violations) {
    out << " V" << std::quoted(kind) << std::quoted(text);
  }
  for (const auto& [name, count] : result.report.seen) out << " S" << std::quoted(name) << count;
  for (const auto& [name, count] : result.report.exceptions) {
    out << " X" << std::quoted(name) << count;
  }
  return out.str();
}

RunResult decode_result(const std::string& text) {
  RunResult result;
  Report& report = result.report;
  std::istringstream in(text);
  in >> result.digest;
  std::string name;
  for (char tag = 0; in >> tag >> std::quoted(name);) {
    if (tag == 'V') in >> std::quoted(report.violations.emplace_back(Violation{name, ""}).text);
    if (tag == 'S') in >> report.seen[name];
    if (tag == 'X') in >> report.exceptions[name];
  }
  return result;
}

[[noreturn]] void run_and_exit(const std::function<RunResult()>& run, int output) {
  alarm(kRunTimeout);
  std::cout << std::unitbuf;  // An abort must not lose the end of a trace.
  std::string text;
  try {
    text = encode_result(run());
  } catch (const std::exception& error) {
    text = encode_result(failed_run("run/throws", error.what()));
  }
  _exit(write(output, text.data(), text.size()) == std::ssize(text) ? EXIT_SUCCESS : EXIT_FAILURE);
}

}  // namespace

RunResult run_in_child(const std::function<RunResult()>& run) {
  std::array<int, 2> ends{};
  std::cout.flush();
  const pid_t child = pipe(ends.data()) == 0 ? fork() : -1;
  if (child < 0) throw std::system_error(errno, std::generic_category(), "cannot start a run");
  if (child == 0) run_and_exit(run, ends[1]);
  close(ends[1]);
  std::string text;
  std::array<char, 4096> chunk{};
  for (ssize_t size = 0; (size = read(ends[0], chunk.data(), chunk.size())) > 0;) {
    text.append(chunk.data(), static_cast<size_t>(size));
  }
  close(ends[0]);
  int status = 0;
  waitpid(child, &status, 0);
  if (WIFSIGNALED(status)) {
    if (WTERMSIG(status) == SIGALRM) return failed_run("run/hangs", "the run does not end");
    return failed_run("run/aborts", "the run got signal " + std::to_string(WTERMSIG(status)));
  }
  if (status == 0 && !text.empty()) return decode_result(text);
  return failed_run("run/aborts", "the run exited with " + std::to_string(WEXITSTATUS(status)));
}

}  // namespace shoal::cluster_sim
