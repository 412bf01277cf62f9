// Waiting for a container's exit or removal; see containers.h.
#include <utility>

#include "worker/runtime/container.h"
#include "worker/runtime/containers.h"

namespace shoal::worker {

void Containers::wait(const containers::WaitRequest& request, Done<containers::WaitResponse> done) {
  const Done<int32_t> answer = [done = std::move(done)](const Result<int32_t>& code) {
    if (!code) return done(code.error());
    containers::WaitResponse response;
    response.set_exit_code(*code);
    done(response);
  };
  const auto found = table_.find(request.container());
  if (!found) {
    const std::optional<int32_t> code = table_.departed_exit_code(request.container());
    return code ? answer(*code) : answer(found.error());
  }
  const Ptr& of = *found;
  if (!request.exec().empty()) return execs_.processes().wait(of, request.exec(), answer);
  const std::lock_guard turn(of->turn);
  const Status settled = settle(of);
  std::unique_lock lock(table_.mutex());
  if (of->is_active()) return of->waiters.push_back(answer);
  const int32_t code = of->record.status().exit_code();
  lock.unlock();
  if (!settled) return answer(settled.error());
  answer(code);
}

Status Containers::wait_for(const streams::WaitForRequest& request, Done<int32_t> done,
                            std::function<bool()> is_abandoned) {
  const auto found = table_.find(request.container());
  if (!found) {
    const std::optional<int32_t> code = table_.departed_exit_code(request.container());
    if (!code) return found.error();
    done(*code);
    return ok_status();
  }
  const Ptr& of = *found;
  const std::lock_guard turn(of->turn);
  SHOAL_TRY(settle(of));
  std::unique_lock lock(table_.mutex());
  const streams::WaitForRequest::Condition condition = request.condition();
  if (of->gone || (condition == streams::WaitForRequest::NOT_RUNNING && !of->is_active())) {
    const int32_t code = of->record.status().exit_code();
    lock.unlock();
    done(code);
    return ok_status();
  }
  std::erase_if(of->watchers, [](const Watcher& watcher) { return watcher.is_abandoned(); });
  of->watchers.push_back(
      {condition == streams::WaitForRequest::REMOVED, std::move(done), std::move(is_abandoned)});
  return ok_status();
}

// Answers the waits for an exit. After a removal, or with the error of a failed removal, it also
// answers those for the removal.
void Containers::tell_watchers(const Ptr& of, const Status& removal) {
  std::vector<Watcher> due;
  std::unique_lock lock(table_.mutex());
  const int32_t code = of->record.status().exit_code();
  for (Watcher& watcher : std::exchange(of->watchers, {})) {
    (watcher.until_removed && !of->gone && removal ? of->watchers : due)
        .push_back(std::move(watcher));
  }
  lock.unlock();
  for (const Watcher& watcher : due) {
    watcher.done(watcher.until_removed && !removal ? Result<int32_t>(removal.error()) : code);
  }
}

// Answers the callers that wait for a container that neither runs nor restarts.
void Containers::tell_waiters(const Ptr& of) {
  std::vector<Done<int32_t>> waiters;
  int32_t code = 0;
  {
    const std::lock_guard lock(table_.mutex());
    std::swap(waiters, of->waiters);
    code = of->record.status().exit_code();
  }
  for (const auto& waiter : waiters) waiter(code);
  tell_watchers(of);
}

}  // namespace shoal::worker
