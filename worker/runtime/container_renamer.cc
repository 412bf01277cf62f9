// Renames containers; see containers.h.
//
// The endpoints of a running container get the new name first, because a network may refuse it. The
// record is marked as `renaming` before that. If the rename fails or the daemon is killed, the mark
// makes restore_endpoint_names() give all endpoints the record's name again.
#include <algorithm>

#include "base/runtime/log.h"
#include "model/container/name_rules.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containerd/task_calls.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/emit_event.h"

namespace shoal::worker {
namespace {

// The operation may have taken effect, and may succeed when it is repeated.
bool is_uncertain(const Status& status) {
  return !status && (status.error().code == ErrorClass::kUnavailable ||
                     status.error().code == ErrorClass::kDeadlineExceeded);
}

std::vector<std::string> endpoint_ids(const Container& container) {
  std::vector<std::string> ids;
  for (const common::Endpoint& endpoint : container.record.status().endpoints()) {
    ids.push_back(endpoint.id());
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

Result<containers::RenameResponse> Containers::rename(const containers::RenameRequest& request) {
  const std::string& name = request.name();
  if (name.empty() || request.container().empty()) {
    return invalid_argument("Neither old nor new names may be empty");
  }
  const Ptr of = SHOAL_TRY(table_.find(request.container()));
  const std::lock_guard renaming(of->rename_lock);
  std::string old_name;
  std::vector<Ptr> dependents;
  const Status renamed = rename_now(of, name, old_name, dependents);
  // The dependents are known as soon as the name has changed, even if saving it failed.
  for (const Ptr& dependent : dependents) follow_rename(dependent, of->id(), old_name, name);
  if (renamed) return containers::RenameResponse();
  if (is_uncertain(renamed)) {
    restore_endpoint_names_later(of);
  } else {
    restore_endpoint_names(of);
  }
  return renamed.error();
}

// With the rename lock held.
Status Containers::rename_now(const Ptr& of, const std::string& name, std::string& old_name,
                              std::vector<Ptr>& dependents) {
  const std::lock_guard turn(of->turn);
  SHOAL_TRY(settle(of));
  std::unique_lock lock(table_.mutex());
  SHOAL_TRY(check_rename(*of, name));
  SHOAL_TRY(check_name_is_free(table_.all(), name));
  const std::vector<std::string> endpoints = endpoint_ids(*of);
  if (!endpoints.empty()) {
    of->record.mutable_status()->set_renaming(true);
    lock.unlock();
    SHOAL_TRY(save(of));
    for (const std::string& id : endpoints) {
      const Status renamed = networks_.rename_endpoint(id, name);
      if (!renamed) return renamed.error().wrap("cannot rename container " + of->spec().name());
    }
    lock.lock();
    SHOAL_TRY(check_name_is_free(table_.all(), name));
  }
  old_name = of->spec().name();
  of->record.mutable_spec()->set_name(name);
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
  log::info("containers", "renamed a container id={} name={} old_name={}", of->id(), name,
            old_name);
  SHOAL_TRY(save(of));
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
void Containers::follow_rename(const Ptr& dependent, const std::string& id, const std::string& from,
                               const std::string& to) {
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
  (void)save(dependent);
}

void Containers::restore_endpoint_names_later(const Ptr& of, Duration waited) {
  const Duration delay = kCallBackoff.after(waited);
  crew_.after(delay, [this, of, delay] {
    const std::lock_guard renaming(of->rename_lock);
    restore_endpoint_names(of, delay);
  });
}

// With the rename lock held, but not the turn: waiting for the managers must not delay a stop.
void Containers::restore_endpoint_names(const Ptr& of, Duration waited) {
  std::unique_lock lock(table_.mutex());
  if (!of->record.status().renaming() || is_stopping()) return;
  const std::string name = of->spec().name();
  const std::vector<std::string> endpoints = endpoint_ids(*of);
  lock.unlock();
  bool again = false;
  for (const std::string& id : endpoints) {
    const Status restored = networks_.rename_endpoint(id, name);
    again = again || is_uncertain(restored);
    // Managers that cannot rename have not renamed anything.
    if (restored || is_uncertain(restored) || restored.error().code == ErrorClass::kUnimplemented) {
      continue;
    }
    log::warn("containers", "cannot restore an endpoint's name endpoint={} name={} error={}", id,
              name, restored.error().message);
  }
  if (again) return restore_endpoint_names_later(of, waited);
  const std::lock_guard turn(of->turn);
  lock.lock();
  of->record.mutable_status()->clear_renaming();
  lock.unlock();
  (void)save(of);
}

}  // namespace shoal::worker
