#include "containers/engine/container_renamer.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "containers/containerd/task_calls.h"
#include "containers/endpoints/container_leases.h"
#include "containers/lifecycle/rules.h"
#include "containers/spec/container_spec.h"
#include "containers/table/emit_event.h"
#include "model/container/name_rules.h"

namespace shoal::worker {
namespace {

std::vector<std::string> endpoint_ids(const Container& container) {
  std::vector<std::string> ids;
  for (const common::Endpoint& endpoint : container.record.status().endpoints()) {
    ids.push_back(endpoint.id());
  }
  if (!ids.empty()) return ids;
  // Between two runs, its name is reserved by its parked leases.
  for (const StoredLease& lease : held_leases(container.record)) {
    ids.push_back(lease.endpoint.id.str());
  }
  return ids;
}

Status check_name_is_free(const std::map<std::string, std::shared_ptr<Container>>& all,
                          const std::string& name) {
  for (const auto& [id, other] : all) {
    if (other->spec().name() != name) continue;
    return already_exists(
        std::string("Conflict. The container name \"/")
            .append(name)
            .append("\" is already in use by container \"")
            .append(id)
            .append("\": remove or rename that container, or choose another name"));
  }
  return ok_status();
}

Status check_rename(const Container& container, const std::string& name) {
  const containers::ContainerSpec& spec = container.spec();
  if (container.gone) return no_such_container(spec.name());
  if (spec.name() == name) {
    return invalid_argument("Renaming a container with the same name as its current name");
  }
  if (container.is_task()) {
    return conflict("cannot rename container " + spec.name() +
                    ": it belongs to a service, and the managers name its tasks");
  }
  containers::ContainerSpec renamed;
  renamed.set_image(spec.image());
  renamed.set_name(name);
  return check_container_spec(renamed);
}

bool may_refer_to(const containers::ContainerSpec& spec, const std::string& name) {
  const std::string mode = "container:" + name;
  if (spec.network_mode() == mode || spec.pid_mode() == mode) return true;
  return std::ranges::any_of(spec.networks(), [&](const containers::Attachment& attachment) {
    return std::ranges::any_of(attachment.spec().names().links(), [&](const std::string& link) {
      return link.substr(0, link.find(':')) == name;
    });
  });
}

}  // namespace

Result<containers::RenameResponse> ContainerRenamer::rename(
    const containers::RenameRequest& request) {
  const std::string& name = request.name();
  if (name.empty() || request.container().empty()) {
    return invalid_argument("Neither old nor new names may be empty");
  }
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  const std::lock_guard renaming(of->rename_lock);
  std::string old_name;
  std::vector<ContainerPtr> dependents;
  const Status renamed = rename_now(of, name, old_name, dependents);
  // The dependents are known as soon as the name has changed, even if saving it failed.
  for (const ContainerPtr& dependent : dependents)
    follow_rename(dependent, of->id(), old_name, name);
  if (renamed) return containers::RenameResponse();
  if (lifecycle::is_transient(renamed)) {
    restore_endpoint_names_later(of);
  } else {
    restore_endpoint_names(of);
  }
  return renamed.error();
}

// With the rename lock held.
Status ContainerRenamer::rename_now(const ContainerPtr& of, const std::string& name,
                                    std::string& old_name, std::vector<ContainerPtr>& dependents) {
  SHOAL_TRY(table_.settle(of));
  const std::lock_guard turn(of->turn);
  std::unique_lock lock(table_.mutex());
  SHOAL_TRY(check_rename(*of, name));
  SHOAL_TRY(check_name_is_free(table_.all(), name));
  const std::vector<std::string> endpoints = endpoint_ids(*of);
  if (!endpoints.empty()) {
    of->record.mutable_status()->set_renaming(true);
    lock.unlock();
    SHOAL_TRY(records_.save(of));
    for (const std::string& id : endpoints) {
      const Status renamed = networks_.rename_endpoint(id, name);
      if (!renamed) return renamed.error().wrap("cannot rename container " + of->spec().name());
    }
    lock.lock();
    SHOAL_TRY(check_name_is_free(table_.all(), name));
  }
  old_name = of->spec().name();
  of->record.mutable_spec()->set_name(name);
  if (!of->gone) table_.add(of);
  containers::ContainerStatus& status = *of->record.mutable_status();
  status.clear_renaming();
  for (common::Endpoint& endpoint : *status.mutable_endpoints()) {
    endpoint.mutable_spec()->set_name(name);
  }
  for (const auto& [id, other] : table_.all()) {
    if (may_refer_to(other->spec(), old_name)) dependents.push_back(other);
  }
  emit_event(of->record, "rename", {{"oldName", "/" + old_name}});
  lock.unlock();
  driver_.reconfigure(of);
  log::info("containers", "renamed a container id={} name={} old_name={}", of->id(), name,
            old_name);
  SHOAL_TRY(records_.save(of));
  // Only people who use `ctr` read this label.
  containerd::UpdateContainerRequest label;
  label.mutable_container()->set_id(of->id());
  (*label.mutable_container()->mutable_labels())["shoal.name"] = name;
  label.mutable_update_mask()->add_paths("labels.shoal.name");
  (void)containerd_.call(kUpdateContainer, label);
  return ok_status();
}

// Makes `dependent` refer to the renamed container `id` at its next starts. The links of a running
// container have followed already, together with the endpoint.
void ContainerRenamer::follow_rename(const ContainerPtr& dependent, const std::string& id,
                                     const std::string& from, const std::string& to) {
  const std::lock_guard turn(dependent->turn);
  for (int i = 0; i < dependent->spec().networks_size(); ++i) {
    if (!networks_.is_same_network(dependent->spec().networks(i).network(), "bridge")) continue;
    const std::lock_guard lock(table_.mutex());
    auto& endpoint = *dependent->record.mutable_spec()->mutable_networks(i)->mutable_spec();
    for (std::string& link : *endpoint.mutable_names()->mutable_links()) {
      redirect_link(link, from, to);
    }
  }
  {
    const std::lock_guard lock(table_.mutex());
    containers::ContainerSpec& spec = *dependent->record.mutable_spec();
    const std::string mode = "container:" + from;
    if (spec.network_mode() == mode) spec.set_network_mode("container:" + id);
    if (spec.pid_mode() == mode) spec.set_pid_mode("container:" + id);
  }
  (void)records_.save(dependent);
}

void ContainerRenamer::restore_endpoint_names_later(const ContainerPtr& of, Duration waited) {
  const Duration delay = kCallBackoff.after(waited);
  crew_.after(delay, [this, of, delay] {
    const std::lock_guard renaming(of->rename_lock);
    restore_endpoint_names(of, delay);
  });
}

// With the rename lock held, but not the turn: waiting for the managers must not delay a stop.
void ContainerRenamer::restore_endpoint_names(const ContainerPtr& of, Duration waited) {
  std::unique_lock lock(table_.mutex());
  if (!of->record.status().renaming() || stopping_.stop_requested()) return;
  const std::string name = of->spec().name();
  const std::vector<std::string> endpoints = endpoint_ids(*of);
  lock.unlock();
  bool again = false;
  for (const std::string& id : endpoints) {
    const Status restored = networks_.rename_endpoint(id, name);
    again = again || lifecycle::is_transient(restored);
    if (restored || lifecycle::is_transient(restored)) continue;
    log::warn("containers", "cannot restore an endpoint's name endpoint={} name={} error={}", id,
              name, restored.error().message);
  }
  if (again) return restore_endpoint_names_later(of, waited);
  const std::lock_guard turn(of->turn);
  lock.lock();
  of->record.mutable_status()->clear_renaming();
  lock.unlock();
  (void)records_.save(of);
}

}  // namespace shoal::worker
