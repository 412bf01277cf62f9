#include "worker/tasks/service_volumes.h"

#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/strings.h"
#include "containers/engine/containers.h"

namespace shoal::worker {

ServiceVolumes::ServiceVolumes(Containers& containers, SessionClient& session, Strand& strand,
                               Clock& clock)
    : containers_(containers),
      session_(session),
      clock_(clock),
      path_(containers.places().directory + "/removed-volumes"),
      timer_(strand.make_timer()) {
  const Result<std::string> saved = read_file(path_);
  for (const std::string_view line : split(saved ? std::string_view(*saved) : "", '\n')) {
    const std::string name(line);
    if (unreported_.size() < kMaxUnreported && check_volume_name(name)) unreported_.insert(name);
  }
  report_later();
}

ServiceVolumes::~ServiceVolumes() { timer_->cancel(); }

void ServiceVolumes::find_needed(const std::function<void(const Answer&)>& done) { call({}, done); }

void ServiceVolumes::find_global_user(const std::string& name,
                                      const std::function<void(const Answer&)>& done) {
  dispatch::SyncVolumesRequest request;
  request.set_global_volume(name);
  call(std::move(request), done);
}

void ServiceVolumes::report_removal(const std::string& name, const std::function<void()>& done) {
  if (unreported_.size() < kMaxUnreported) unreported_.insert(name);
  save();
  report(done);
}

void ServiceVolumes::call(dispatch::SyncVolumesRequest request,
                          const std::function<void(const Answer&)>& done) {
  const Instant start = clock_.now();
  if (start < failing_until_) return done(failure_);
  session_.sync_volumes(std::move(request), start + kTimeout,
                        [weak = weak_from_this(), start, done](const Answer& answer) {
                          const auto self = weak.lock();
                          if (self && !answer && self->clock_.now() - start > kTimeout / 2) {
                            self->failure_ = answer.error();
                            self->failing_until_ = self->clock_.now() + kReportInterval;
                          }
                          done(answer);
                        });
}

void ServiceVolumes::report(const std::function<void()>& done) {
  const auto exists_again = [this](const std::string& name) {
    const std::filesystem::path files = containers_.volumes().store().path_of(name);
    std::error_code error;
    return std::filesystem::exists(files.parent_path(), error);
  };
  if (std::erase_if(unreported_, exists_again) != 0) save();
  if (unreported_.empty() || !session_.reachable()) {
    report_later();
    return done();
  }
  dispatch::SyncVolumesRequest request;
  for (const std::string& name : unreported_) request.add_removed(name);
  call(std::move(request),
       [weak = weak_from_this(), sent = unreported_, done](const Answer& answer) {
         if (const auto self = weak.lock()) {
           if (answer) {
             for (const std::string& name : sent) self->unreported_.erase(name);
             self->save();
           }
           self->report_later();
         }
         done();
       });
}

void ServiceVolumes::report_later() {
  if (unreported_.empty()) return;
  timer_->wake_at(clock_.now() + kReportInterval, [this] { report([] {}); });
}

// A lost file only keeps a slot on its node, so the strand does not wait for the disk.
void ServiceVolumes::save() const {
  std::string text;
  for (const std::string& name : unreported_) text.append(name).append("\n");
  const Status saved = write_file_atomic(path_, text, 0600, Outlives::kProcess);
  if (!saved)
    log::warn("volumes", "cannot persist removed volumes error={}", saved.error().message);
}

}  // namespace shoal::worker
