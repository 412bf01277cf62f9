// Renames and edits attached endpoints; see sandboxes.h.
#include "base/runtime/log.h"
#include "model/container/name_rules.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::worker {

void Sandboxes::rename(const EndpointId& id, const std::string& name,
                       const std::function<void(Status)>& done) {
  const Error missing = not_found("this host has no endpoint " + id.str());
  const SandboxEndpoint* const found = table_.find(id);
  if (found == nullptr || found->leaving) {
    return leases_.holds(id) ? leases_.rename(id, name, done) : done(missing);
  }
  const OperationPtr operation = begin(found->scope, done);
  const auto finish = [this, operation, done](const Status& status) {
    end(operation);
    done(status);
  };
  // The lock of the namespace keeps the endpoint in the table during these steps.
  const auto await_names = step(operation, [this, operation, finish] {
    resolvers_.when_redirected(step(operation, [finish] { finish(ok_status()); }));
  });
  const auto announce = step(operation, [=, this](const Status& saved) {
    if (!saved) return finish(saved.error().wrap("cannot persist the endpoint's new name"));
    slot(operation->scope).driver->announce(table_.find(id)->record, await_names);
  });
  const auto persist = step(operation, [=, this](const Status& reserved) {
    if (!reserved) return finish(reserved);
    SandboxEndpoint& endpoint = *table_.find(id);
    table_.rename(endpoint, name);
    slot(operation->scope).store->save_endpoint(endpoint.record, announce);
  });
  lock(operation, lock_key(id, found->record.space, found->record.handed_over), [=, this] {
    const SandboxEndpoint* const endpoint = table_.find(id);
    if (endpoint == nullptr || endpoint->leaving || !endpoint->attached()) {
      if (!leases_.holds(id)) return finish(missing);
      end(operation);
      return leases_.rename(id, name, done);
    }
    operation->may_have_happened = true;
    slot(operation->scope).driver->rename(endpoint->record.endpoint, name, persist);
  });
}

void Sandboxes::amend(const EndpointId& id, const std::function<void(Attachment&)>& edit,
                      const std::function<void(Result<Attachment>)>& done) {
  SandboxEndpoint* const endpoint = find_attached(id);
  if (endpoint == nullptr) return done(not_found("this host has no endpoint " + id.str()));
  edit(endpoint->record);
  const Attachment record = endpoint->record;
  const OperationPtr operation = begin(endpoint->scope, done);
  operation->may_have_happened = true;
  const Status synced = sync(operation->scope, record.space);
  // The edit is in effect even if the disk is full, so the caller must continue from it.
  const auto finish = step(operation, [=, this](const Status& saved) {
    if (!saved || !synced) {
      log::warn("sandbox", "cannot apply a change of an endpoint endpoint={} name={} error={}",
                id.str(), record.endpoint.spec.name, (saved ? synced : saved).error().message);
    }
    end(operation);
    done(record);
  });
  slot(operation->scope).store->save_endpoint(record, finish);
}

void Sandboxes::redirect_links(Scope scope, const NetworkId& network, const std::string& from,
                               const std::string& to) {
  for (const auto& [id, each] : table_.all(scope)) {
    if (each.record.endpoint.network_id != network || each.leaving) continue;
    bool changed = false;
    for (std::string& link : table_.find(id)->record.endpoint.spec.names.links) {
      changed = redirect_link(link, from, to) || changed;
    }
    if (!changed) continue;
    const auto report = [id = id](const Status& status) {
      if (status) return;
      log::warn("sandbox", "cannot update a link to a renamed endpoint endpoint={} error={}",
                id.str(), status.error().message);
    };
    // A running attach saves its record and configures its resolver by itself.
    if (each.attached()) slot(scope).store->save_endpoint(each.record, report);
    if (each.plumbed) report(sync(scope, each.record.space));
  }
}

}  // namespace shoal::worker
