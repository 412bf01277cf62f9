// Streams the logs of a service or a task.
#include <map>

#include "api/docker/services/handlers.h"
#include "api/docker/streams/frames.h"
#include "api/view/service_view.h"
#include "api/view/task_documents.h"

namespace shoal::api::docker::swarm_services {
namespace {

// A stream that follows for months must not collect notices without a limit.
constexpr size_t kMaxNoticeBytes = 4096;

bool has_terminal(const services::TaskSpec& task) { return cli::readable_container(task).tty(); }

class ServiceLogWriter {
 public:
  ServiceLogWriter(Exchange& exchange, bool tty)
      : exchange_(exchange),
        format_{tty, exchange.query_bool("timestamps"), exchange.query_bool("details")},
        stdout_(exchange.query_bool("stdout")),
        stderr_(exchange.query_bool("stderr")) {}

  Status run(const std::string& target) {
    if (!stdout_ && !stderr_) {
      return invalid_argument("Bad parameters: you must choose at least one stream");
    }
    control::ServiceLogsRequest request;
    request.set_target(target);
    request.set_follow(exchange_.query_bool("follow"));
    request.set_since(SHOAL_TRY(exchange_.query_time("since")));
    if (const std::string tail = exchange_.query("tail"); !tail.empty() && tail != "all") {
      const Result<int64_t> lines = exchange_.query_int("tail", 0);
      if (!lines || *lines < 0) {
        return invalid_argument("tail value must be a positive integer or \"all\"");
      }
      request.set_tail(static_cast<uint64_t>(*lines));
    }
    SHOAL_TRY(exchange_.begin_stream(output_content_type(format_.tty, exchange_.api_version())));
    const Status end =
        exchange_.stream(rpc::kServiceLogs, std::move(request),
                         [this](const control::ServiceLogsResponse& each) { return take(each); });
    if (!end) notices_ += "\n" + end.error().message;
    if (notices_.empty()) return ok_status();
    // A client stops reading at an error, so the notices come last.
    std::string out;
    append_output(out, format_.tty, OutputStream::kSystemError,
                  "warning: incomplete log stream:" + notices_ + "\n");
    return exchange_.write(out);
  }

 private:
  Status take(const control::ServiceLogsResponse& response) {
    for (const control::ListedTask& listed : response.tasks()) {
      if (!format_.details) break;
      const services::Task& task = listed.task();
      std::string details;
      append_log_detail(details, "com.docker.swarm.node.id", task.node_id());
      append_log_detail(details, "com.docker.swarm.service.id", task.service_id());
      append_log_detail(details, "com.docker.swarm.task.id", task.id());
      details_[task.id()] = std::move(details);
    }
    for (const std::string& notice : response.notices()) {
      if (notices_.size() < kMaxNoticeBytes) notices_ += "\n" + notice;
    }
    const services::LogPiece& piece = response.piece();
    std::vector<std::string> details;
    for (const services::LogPosition& task : piece.tasks()) {
      details.push_back(format_.details ? details_[task.task_id()] : "");
      const auto own = piece.details().find(task.task_id());
      if (own != piece.details().end()) {
        details.back() += (details.back().empty() ? "" : ",") + own->second;
      }
    }
    std::string out;
    for (const services::LogPiece::Line& line : piece.lines()) {
      if (!(line.from_stderr() ? stderr_ : stdout_) || line.task() >= details.size()) continue;
      format_.append(out, line.from_stderr(), {line.time()}, details[line.task()], line.text());
    }
    return out.empty() ? ok_status() : exchange_.write(out);
  }

  Exchange& exchange_;
  const LogFormat format_;
  const bool stdout_;
  const bool stderr_;
  std::map<std::string, std::string> details_;  // by task
  std::string notices_;
};

}  // namespace

Status service_logs(Exchange& exchange) {
  const control::InspectServiceResponse found = SHOAL_TRY(find_service(exchange));
  const services::Service& service = found.service().service();
  return ServiceLogWriter(exchange, has_terminal(service.spec().task())).run(service.id());
}

Status task_logs(Exchange& exchange) {
  const control::ListTasksResponse list = SHOAL_TRY(find_task(exchange));
  const services::Task& task = list.tasks(0).task();
  bool tty = false;
  for (const services::Service& service : list.services()) {
    if (service.id() != task.service_id()) continue;
    const services::TaskSpec* const spec = cli::task_spec_of(service, task.revision());
    tty = spec != nullptr && has_terminal(*spec);
  }
  return ServiceLogWriter(exchange, tty).run(task.id());
}

}  // namespace shoal::api::docker::swarm_services
