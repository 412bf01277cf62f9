// Reading what containers wrote; see containers.h.
#include <filesystem>

#include "model/container/log_tag.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containers.h"

namespace shoal::worker {

Containers::LogView::LogView(Containers& containers, std::shared_ptr<Container> of,
                             LogReader reader)
    : containers_(containers), of_(std::move(of)), reader_(std::move(reader)) {}

Containers::LogView::~LogView() {
  {
    const std::lock_guard lock(containers_.mutex_);
    if (--of_->readers > 0 || !of_->gone) return;
  }
  containers_.crew_.post(
      [&containers = containers_, of = of_] { containers.remove_unread_log(of); });
}

bool Containers::LogView::is_running() const {
  const std::lock_guard lock(containers_.mutex_);
  return of_->is_active();
}

bool Containers::LogView::may_run() const {
  const std::lock_guard lock(containers_.mutex_);
  const containers::ContainerStatus& status = of_->record.status();
  const bool begins = status.state() == containers::ContainerStatus::CREATED &&
                      status.error().empty() && !of_->gone;
  return begins || of_->is_active();
}

std::string Containers::LogView::tag() const {
  const std::lock_guard lock(containers_.mutex_);
  const containers::ContainerSpec& spec = of_->spec();
  const auto tag = expand_log_tag(
      spec.log_tag(), {of_->id(), spec.name(), of_->record.image_digest(), spec.image()});
  return tag ? *tag : spec.log_tag();
}

// A short job with auto_remove may be gone before `run` asks for its output.
Result<Containers::Ptr> Containers::find_log(const std::string& reference) {
  auto found = find(reference);
  if (found) return found;
  const std::lock_guard lock(mutex_);
  const auto departed = departed_.find(reference);
  if (departed == departed_.end()) return found;
  Ptr of = departed->second.container.lock();
  if (of == nullptr || !of->awaited) return found;
  return of;
}

// Readers do not delay the removal of a container. Only its directory stays until they are done.
void Containers::remove_unread_log(const Ptr& of) {
  {
    const std::lock_guard lock(mutex_);
    if (!of->gone || of->readers > 0 || of->awaited) return;
  }
  std::error_code ignored;  // the next daemon tries again
  std::filesystem::remove_all(directory_of(of), ignored);
}

Result<std::unique_ptr<Containers::LogView>> Containers::logs(
    const containers::LogsRequest& request) {
  const Ptr of = SHOAL_TRY(find_log(request.container()));
  if (of->spec().log_driver() == "none") {
    return unimplemented("configured logging driver does not support reading");
  }
  if (has_direct_pipes(of)) {
    return conflict("container " + of->spec().name() +
                    " has no logs: Shoal 0.1.0 ran it with -i or -t and without -d, so its output "
                    "went only to the attached client");
  }
  std::optional<uint64_t> tail;
  if (request.has_tail()) tail = request.tail();
  LogReader reader(directory_of(of) + "/log", tail);
  const std::lock_guard lock(mutex_);
  ++of->readers;
  of->awaited = false;
  return std::unique_ptr<LogView>(new LogView(*this, of, std::move(reader)));
}

}  // namespace shoal::worker
