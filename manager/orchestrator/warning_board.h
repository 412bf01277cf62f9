// WarningBoard holds the leader's health warnings about services.
//
// Finding those of a service can read all nodes, so the board keeps them until the spec changes, or
// a node or network that they depend on. This is a pure core with one owner.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "manager/orchestrator/agenda.h"
#include "manager/orchestrator/network_labels.h"
#include "manager/orchestrator/slot_homes.h"

namespace shoal::manager {

class WarningBoard {
 public:
  // Returns the generic resources in a ServiceSpec::docker_form that release 0.2.0 stored.
  using FindUnreserved = std::function<GenericResources(const std::string&)>;
  // Returns a phrase for a log setting that only the docker_form has, or an empty string.
  using FindUnappliedLog = std::function<std::string(const ServiceSpec&)>;

  // The board wakes a service in `agenda` if its warnings need an update().
  WarningBoard(const Store& store, Agenda& agenda, FindUnreserved unreserved,
               FindUnappliedLog unapplied_log)
      : store_(store),
        agenda_(agenda),
        unreserved_(std::move(unreserved)),
        unapplied_log_(std::move(unapplied_log)) {}

  void load();
  void clear();
  void applied(const std::vector<Change>& changes);
  void note_node() { invalidate(Topic::kAnyNode); }
  void note_spec(const ServiceId& service) { standing_.erase(service); }
  // `passing` are the warnings of the service's latest plan.
  void update(const Service& service, const SlotHomes& homes, const ContainerSummary& container,
              std::vector<HealthWarning> passing);
  void remove(const ServiceId& service);

  std::vector<HealthWarning> all() const;
  // It grows whenever all() changes.
  uint64_t version() const { return version_; }

 private:
  enum class Topic { kAnyNode, kNetwork };

  void invalidate(Topic topic);
  std::vector<HealthWarning> find_standing(const Service& service, const SlotHomes& homes,
                                           const ContainerSummary& container);

  const Store& store_;
  Agenda& agenda_;
  const FindUnreserved unreserved_;
  const FindUnappliedLog unapplied_log_;
  UnknownPolicyNames unknown_names_;
  Watchers<Topic> watchers_;
  std::map<ServiceId, std::vector<HealthWarning>> standing_;
  std::map<ServiceId, std::vector<HealthWarning>> shown_;  // It has no empty lists.
  uint64_t version_ = 0;
};

}  // namespace shoal::manager
