// Renames endpoints, and updates what this host keeps under their names. See local_networks.h.
#include "worker/host/local/local_networks.h"
#include "worker/host/local/published.h"

namespace shoal::worker {

void LocalNetworks::rename_endpoint(const EndpointId& id, const std::string& name,
                                    const std::function<void(Status)>& done) {
  const SandboxEndpoint* const before = ports_.sandboxes.table().find(id);
  const std::string old_name = before == nullptr ? name : before->record.endpoint.spec.name;
  ports_.sandboxes.rename(id, name, [=, this, owner = lifetime_.watch()](const Status& status) {
    const SandboxEndpoint* const after =
        owner.ended() ? nullptr : ports_.sandboxes.table().find(id);
    if (after != nullptr && after->record.endpoint.spec.name != old_name) {
      ports_.host_ports.rename(id, owner_text(after->record));
      // As in Docker, a link on the default bridge refers to a container, and elsewhere to a name.
      if (after->record.endpoint.network_id == default_bridge_) {
        ports_.sandboxes.redirect_links(Scope::kLocal, default_bridge_, old_name, name);
      }
    }
    done(status);
  });
}

void LocalNetworks::rename(const manager::Endpoint& endpoint, const std::string& name,
                           const Done<void>& done) {
  // The default bridge may have dropped a parked lease.
  done(book_->has_lease(endpoint.id) ? book_->rename(endpoint.id, name) : ok_status());
}

}  // namespace shoal::worker
