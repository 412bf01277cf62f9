// Reads the logs of several services concurrently: first what they have, and then what follows.
#include <cstdio>
#include <iostream>
#include <mutex>
#include <thread>

#include "base/runtime/until.h"
#include "cli/client/containers/container_spec.h"
#include "cli/client/terminal/terminal.h"
#include "cli/compose/project_log.h"
#include "cli/compose/verbs.h"

namespace shoal::cli::compose {
namespace {

// A longer history is sorted in parts.
constexpr size_t kMaxSortedBytes = size_t{64} << 20;
// The leader serves a limited number of readers.
constexpr size_t kConcurrentReads = 16;

class LogReaders {
 public:
  LogReaders(const Context& context, ProjectLog::Options options)
      : context_(context), log_(options) {}

  Status read_all(const Names& keys, const control::ServiceLogsRequest& request) {
    std::vector<std::jthread> readers;
    for (const std::string& key : keys) {
      if (!request.follow() && readers.size() == kConcurrentReads) readers.clear();
      readers.emplace_back([this, &key, &request] { read_one(key, request); });
    }
    readers.clear();
    flush(request);
    if (!failure_) return ok_status();
    return failure_->wrap("the logs are incomplete");
  }

 private:
  void read_one(const std::string& key, control::ServiceLogsRequest request) {
    request.set_target(context_.deployment.services.at(key).state.service().id());
    std::unique_lock lock(mutex_);
    std::map<std::string, services::LogPosition>& positions = positions_[key];
    lock.unlock();
    for (const auto& [task, position] : positions) *request.add_read() = position;
    const auto take = [&](const control::ServiceLogsResponse& response) {
      for (const auto& position : response.piece().tasks())
        positions[position.task_id()] = position;
      const std::lock_guard held(mutex_);
      log_.add(key, response);
      if (request.follow() || log_.held_bytes() > kMaxSortedBytes) flush(request);
      for (const std::string& notice : response.notices()) warn(key, notice);
    };
    const Status read = Client(context_.client).each(kServiceLogs, request, kForEver, take);
    if (read) return;
    lock.lock();
    failure_ = read.error();
    if (request.follow()) warn(key, read.error().message);
  }

  void flush(const control::ServiceLogsRequest& request) {
    const bool cuts = request.has_tail() && !request.follow();
    const std::string text = log_.take(cuts ? std::optional(request.tail()) : std::nullopt);
    std::fwrite(text.data(), 1, text.size(), stdout);
    flush_output_or_exit();
  }

  void warn(const std::string& key, const std::string& text) {
    if (std::exchange(warnings_[key], text) != text)
      std::cerr << "shoal: " << key << ": " << text << "\n";
  }

  const Context& context_;
  std::mutex mutex_;  // guards the members below
  ProjectLog log_;
  std::map<std::string, std::map<std::string, services::LogPosition>> positions_;
  std::map<std::string, std::string> warnings_;
  std::optional<Error> failure_;
};

}  // namespace

Status print_logs(const Context& context, const Names& keys) {
  const Arguments& arguments = context.arguments;
  ProjectLog::Options options{.prefix = !arguments.is_on("no-log-prefix"),
                              .timestamps = arguments.is_on("timestamps")};
  options.index = SHOAL_TRY(arguments.number("index"));
  control::ServiceLogsRequest request;
  if (const auto tail = SHOAL_TRY(parse_tail(arguments.last("tail", "all"))))
    request.set_tail(*tail);
  if (const std::string since = arguments.last("since"); !since.empty()) {
    request.set_since(SHOAL_TRY(parse_until(since, wall_now())).nanoseconds);
  }
  if (const std::string until = arguments.last("until"); !until.empty()) {
    if (arguments.is_on("follow"))
      return invalid_argument("--until cannot be combined with --follow");
    options.until = SHOAL_TRY(parse_until(until, wall_now())).nanoseconds;
  }
  LogReaders readers(context, options);
  SHOAL_TRY(readers.read_all(keys, request));
  request.set_follow(true);
  return arguments.is_on("follow") ? readers.read_all(keys, request) : ok_status();
}

}  // namespace shoal::cli::compose
