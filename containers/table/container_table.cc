#include "containers/table/container_table.h"

#include <algorithm>
#include <array>

#include "base/codec/text.h"
#include "base/runtime/system_ports.h"
#include "base/types/error_reason.h"
#include "containers/host/host_files.h"
#include "containers/spec/container_names.h"
#include "containers/table/container.h"
#include "containers/table/container_record.h"

namespace shoal::worker {
namespace {

bool may_be_id(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789abcdef") == text.npos;
}

Result<ContainerPtr> unless_placeholder(const ContainerPtr& of) {
  if (!is_placeholder(of->record)) return of;
  return data_loss("cannot use container " + of->spec().name() + " (" +
                   of->record.status().error() + "): `shoal rm " +
                   of->id().substr(0, kShortContainerId) + "` removes it and keeps its volumes");
}

}  // namespace

std::string new_id() {
  SystemRng rng;
  std::array<uint8_t, 32> bytes{};
  for (size_t i = 0; i < bytes.size(); i += 8) {
    const uint64_t number = rng.next();
    std::copy_n(reinterpret_cast<const uint8_t*>(&number), 8, bytes.begin() + i);
  }
  return to_hex(bytes);
}

Error no_such_container(const std::string& reference) {
  return not_found("No such container: " + reference)
      .because(ErrorReason::kNoSuchContainer, reference);
}

std::string ContainerTable::directory_of(const ContainerPtr& of) const {
  return directory_ + "/" + of->id();
}

Result<std::vector<ContainerNews>> ContainerTable::follow(Listener listener) {
  SHOAL_TRY(ready());
  std::vector<ContainerNews> out;
  const std::lock_guard lock(mutex_);
  listener_ = std::make_shared<const Listener>(std::move(listener));
  for (const auto& [id, of] : containers_) {
    if (of->made) out.push_back({of->record, false, news_});
  }
  return out;
}

void ContainerTable::tell(const ContainerPtr& of) {
  std::shared_ptr<const Listener> listener;
  ContainerNews news;
  {
    const std::lock_guard lock(mutex_);
    // An ended task stays in the history, and never runs again.
    const bool ended = of->record.status().state() == containers::ContainerStatus::EXITED;
    if (ended && is_task_spec(of->spec())) ignored_.remove(of->id());
    if (!listener_) return;
    listener = listener_;
    news = {of->record, of->gone, ++news_};
    if (!of->health_log.empty()) {
      *news.container.mutable_status()->add_health_log() = of->health_log.back();
    }
  }
  (*listener)(news);
}

Result<ContainerPtr> ContainerTable::find(const std::string& reference) const {
  SHOAL_TRY(ready());
  const std::lock_guard lock(mutex_);
  const auto exact = containers_.find(reference);
  if (exact != containers_.end()) return unless_placeholder(exact->second);
  for (const auto& [id, of] : containers_) {
    if (of->spec().name() == reference) return unless_placeholder(of);
  }
  if (may_be_id(reference)) {
    const auto first = containers_.lower_bound(reference);
    if (first != containers_.end() && first->first.starts_with(reference)) {
      const auto second = std::next(first);
      if (second == containers_.end() || !second->first.starts_with(reference)) {
        return unless_placeholder(first->second);
      }
      return invalid_argument("multiple IDs found with provided prefix: " + reference +
                              ": use a longer prefix");
    }
  }
  return not_found("No such container: " + reference.substr(0, 128) + ": see `shoal ps -a`")
      .because(ErrorReason::kNoSuchContainer, reference.substr(0, 128));
}

Result<ContainerPtr> ContainerTable::running(const std::string& reference) const {
  const ContainerPtr of = SHOAL_TRY(find(reference));
  const std::lock_guard lock(mutex_);
  if (of->is_running()) return of;
  return conflict("container " + of->spec().name() +
                  " is not running: start it with `shoal start " + of->spec().name() + "`")
      .because(ErrorReason::kContainerNotRunning);
}

// The name is taken from now on, and given back when the container cannot be made.
Result<ContainerPtr> ContainerTable::reserve(containers::ContainerSpec spec) {
  const auto of = std::make_shared<Container>();
  of->record.set_id(new_id());
  of->record.set_created_at(wall_now());
  of->record.set_has_log_drivers(true);
  const std::lock_guard lock(mutex_);
  if (containers_.size() >= kMostContainers) {
    return resource_exhausted("this host has reached the limit of " +
                              std::to_string(kMostContainers) +
                              " containers: remove some with `shoal rm`");
  }
  const auto holder = [&](const std::string& name) {
    return std::find_if(containers_.begin(), containers_.end(),
                        [&](const auto& item) { return item.second->spec().name() == name; });
  };
  if (spec.name().empty()) {
    for (uint64_t i = 0; spec.name().empty() || holder(spec.name()) != containers_.end(); ++i) {
      spec.set_name(made_up_name(static_cast<uint64_t>(of->record.created_at()) + i));
    }
  } else if (const auto found = holder(spec.name()); found != containers_.end()) {
    return already_exists("Conflict. The container name \"" + spec.name() +
                          "\" is already in use by container " +
                          found->first.substr(0, kShortContainerId) +
                          ": remove it with `shoal rm`, or choose another name");
  }
  const bool own = spec.network_mode().empty() || spec.network_mode() == "none";
  if (spec.hostname().empty() && own) spec.set_hostname(of->id().substr(0, kShortContainerId));
  *of->record.mutable_spec() = std::move(spec);
  add(of);
  return of;
}

bool ContainerTable::wait_for_end(const ContainerPtr& of, uint64_t run, Duration time) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, time, [&] {
    return stopping_.stop_requested() || of->gone || of->run != run || !of->is_running();
  });
}

// A client that started a container with auto_remove may ask only after its removal.
std::optional<int32_t> ContainerTable::departed_exit_code(const std::string& id) const {
  std::unique_lock lock(mutex_);
  const auto departed = departed_.find(id);
  if (departed == departed_.end()) return std::nullopt;
  const int32_t code = departed->second.exit_code;
  const ContainerPtr leaving = departed->second.container.lock();
  lock.unlock();
  if (leaving != nullptr) {
    const std::lock_guard turn(leaving->turn);  // its removal may be under way
  }
  return code;
}

ContainerPtr ContainerTable::get(const std::string& id) const {
  const auto found = containers_.find(id);
  return found == containers_.end() ? nullptr : found->second;
}

ContainerPtr ContainerTable::departed(const std::string& id) const {
  const auto found = departed_.find(id);
  return found == departed_.end() ? nullptr : found->second.container.lock();
}

void ContainerTable::add(const ContainerPtr& of) {
  containers_[of->id()] = of;
  ignored_.add(of->record);
}

void ContainerTable::erase(const ContainerPtr& of) {
  of->gone = true;
  containers_.erase(of->id());
  ignored_.remove(of->id());
  if (of->spec().auto_remove()) {
    departed_[of->id()] = {of->record.status().exit_code(), of};
    departures_.push_back(of->id());
  }
  if (departures_.size() > kMostDeparted) {
    departed_.erase(departures_.front());
    departures_.pop_front();
  }
  changed_.notify_all();
}

}  // namespace shoal::worker
