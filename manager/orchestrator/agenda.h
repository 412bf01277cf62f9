// Agenda knows which services are to be planned, and when. The services take turns, so a large one
// delays each of the others by at most one plan. Watchers knows which services wait for an event.
//
// Both are pure cores with one owner. Each call takes O(log services).
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/types/id.h"
#include "base/types/time.h"
#include "model/objects.h"

namespace shoal::manager {

class Agenda {
 public:
  void wake(const ServiceId& service);
  // Of several times, the earliest counts.
  void wake_at(const ServiceId& service, WallTime time);
  void wake_due(WallTime now);
  std::optional<WallTime> next_deadline() const;

  // The number of services that are awake and not held.
  size_t ready() const { return ready_.size(); }
  // Takes the next of them. There must be one. Its timer ends, because each plan sets its own.
  ServiceId take();
  // A held service gets no turn. It does not miss a call of wake(), though.
  void hold(const ServiceId& service);
  void release(const ServiceId& service);

 private:
  std::set<ServiceId> ready_;
  std::map<ServiceId, bool> held_;  // with whether it is awake
  ServiceId last_taken_;
  std::set<std::pair<WallTime, ServiceId>> timers_;
  std::map<ServiceId, WallTime> times_;
};

template <typename Topic>
class Watchers {
 public:
  // Replaces the topics of the service.
  void set(const ServiceId& service, std::vector<Topic> topics) {
    std::vector<Topic>& own = topics_[service];
    if (own != topics) {
      for (const Topic& topic : own) {
        if (services_[topic].erase(service); services_[topic].empty()) services_.erase(topic);
      }
      for (const Topic& topic : topics) services_[topic].insert(service);
      own = std::move(topics);
    }
    if (own.empty()) topics_.erase(service);
  }
  bool has(const ServiceId& service) const { return topics_.contains(service); }
  const std::set<ServiceId>& of(const Topic& topic) const {
    const auto found = services_.find(topic);
    return found == services_.end() ? none_ : found->second;
  }

 private:
  std::map<ServiceId, std::vector<Topic>> topics_;
  std::map<Topic, std::set<ServiceId>> services_;
  std::set<ServiceId> none_;
};

}  // namespace shoal::manager
