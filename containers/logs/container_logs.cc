#include "containers/logs/container_logs.h"

#include <optional>
#include <utility>

#include "containers/host/docker_directory.h"
#include "containers/logs/log_pipes.h"
#include "containers/logs/log_settings.h"
#include "containers/table/container.h"
#include "model/container/log_tag.h"

namespace shoal::worker {
namespace {

constexpr std::chrono::seconds kReaderTime{10};

}  // namespace

LogView::LogView(ContainerLogs& logs, ContainerTable& table, ContainerPtr of, LogReader reader,
                 const LogAttributes& attributes)
    : logs_(logs),
      table_(table),
      of_(std::move(of)),
      reader_(std::move(reader)),
      tag_(attributes.contains("tag") ? attributes.at("tag") : ""),
      details_(format_log_details(attributes)) {
  const std::lock_guard lock(table_.mutex());
  ++of_->readers;
  of_->awaited = false;
}

LogView::~LogView() {
  {
    const std::lock_guard lock(table_.mutex());
    if (--of_->readers > 0 || !of_->gone) return;
  }
  logs_.remove_unread_log_later(of_);
}

bool LogView::is_running() const {
  const std::lock_guard lock(table_.mutex());
  return of_->is_active();
}

bool LogView::may_run() const {
  const std::lock_guard lock(table_.mutex());
  const containers::ContainerStatus& status = of_->record.status();
  const bool begins = status.state() == containers::ContainerStatus::CREATED &&
                      status.error().empty() && !of_->gone;
  return begins || of_->is_active();
}

// A short job with auto_remove may be gone before `run` asks for its output.
Result<ContainerPtr> ContainerLogs::find_log(const std::string& reference) {
  auto found = table_.find(reference);
  if (found) return found;
  const std::lock_guard lock(table_.mutex());
  ContainerPtr of = table_.departed(reference);
  if (of == nullptr || !of->awaited) return found;
  return of;
}

void ContainerLogs::remove_unread_log(const ContainerPtr& of) {
  {
    const std::lock_guard lock(table_.mutex());
    if (!of->gone || of->readers > 0 || of->awaited) return;
  }
  // After a failure, the next daemon tries again.
  (void)remove_container_directories(table_.directory(), of->id());
}

Result<std::unique_ptr<LogView>> ContainerLogs::open(const containers::LogsRequest& request) {
  const ContainerPtr of = SHOAL_TRY(find_log(request.container()));
  std::unique_lock lock(table_.mutex());
  const containers::Container record = of->record;
  lock.unlock();
  if (log_bounds_of(record).files == 0) {
    return unimplemented("configured logging driver does not support reading");
  }
  if (pipe_exists(table_.io_of(of) + kDirectStdoutPipe)) {
    return conflict("container " + of->spec().name() +
                    " has no logs: Shoal 0.1.0 ran it with -i or -t and without -d, so its output "
                    "went only to the attached client");
  }
  std::optional<uint64_t> tail;
  if (request.has_tail()) tail = request.tail();
  LogReader reader(log_path_of(table_.directory(), record), tail);
  return std::make_unique<LogView>(*this, table_, of, std::move(reader), log_attributes_of(record));
}

void ContainerLogs::remove_unread_log_later(const ContainerPtr& of) {
  crew_.post([this, of] { remove_unread_log(of); });
}

void ContainerLogs::await_reader(const ContainerPtr& of, bool started) {
  const auto give_up = [this, of] {
    {
      const std::lock_guard lock(table_.mutex());
      of->awaited = false;
    }
    remove_unread_log(of);
  };
  if (!started) return give_up();
  crew_.after(kReaderTime, give_up);
}

}  // namespace shoal::worker
