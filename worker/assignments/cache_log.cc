#include "worker/assignments/cache_log.h"

#include <algorithm>
#include <map>

#include "model/wire/common_wire.h"
#include "model/wire/service_messages.h"
#include "worker/session/wire.h"

namespace shoal::worker {
namespace {

template <typename Id, typename Object>
void merge_logged(std::span<const Assignments> changes, std::vector<Id> Assignments::*removed,
                  std::vector<Object> Assignments::*changed, Assignments& cache) {
  std::map<Id, Object> objects;
  for (Object& each : cache.*changed) objects.insert_or_assign(Id(each.id), std::move(each));
  for (const Assignments& change : changes) {
    for (const Id& id : change.*removed) objects.erase(id);
    for (const Object& each : change.*changed) objects.insert_or_assign(each.id, each);
  }
  (cache.*changed).clear();
  for (auto& [id, object] : objects) (cache.*changed).push_back(std::move(object));
}

}  // namespace

Bytes begin_cache_log(ByteView cache) {
  ByteWriter out;
  out.bytes(encode_frame(kCacheLogKind, cache.last(std::min(cache.size(), sizeof(uint32_t)))));
  return out.take();
}

Bytes encode_cache_changes(std::span<const Assignments> changes) {
  ByteWriter out;
  for (const Assignments& change : changes) {
    dispatch::Assignments message = to_wire(change);
    for (const BackendEdit& edit : change.backend_edits) {
      *message.add_backend_edits() = manager::wire::to_wire(edit);
    }
    for (const EndpointIdentity& identity : change.identities) {
      *message.add_identities() = manager::wire::to_wire(identity);
    }
    for (const EndpointId& id : change.removed_identities) message.add_removed_identities(id.str());
    out.bytes(encode_frame(kCacheLogKind, as_bytes(message.SerializeAsString())));
  }
  return out.take();
}

std::vector<Assignments> decode_cache_log(ByteView log, ByteView cache) {
  const Bytes head = begin_cache_log(cache);
  ByteReader in(log);
  std::vector<Assignments> out;
  if (!std::ranges::equal(in.raw(head.size()), head)) return out;
  while (in.ok() && !in.done()) {
    const Result<Bytes> payload = decode_frame(kCacheLogKind, in.bytes(kMaxCacheFile), "");
    dispatch::Assignments message;
    if (!payload || !message.ParseFromArray(payload->data(), static_cast<int>(payload->size()))) {
      break;
    }
    Result<Assignments> change = from_wire(message);
    if (!change) break;
    out.push_back(std::move(*change));
  }
  return out;
}

void apply_cache_changes(std::span<const Assignments> changes, Assignments& cache) {
  merge_logged(changes, &Assignments::removed_endpoints, &Assignments::endpoints, cache);
  merge_logged(changes, &Assignments::removed_identities, &Assignments::identities, cache);
  std::map<ServiceId, ServiceView::Backends*> backends;
  for (ServiceView& service : cache.services) backends[service.id] = &service.backends;
  for (const Assignments& change : changes) {
    for (const BackendEdit& edit : change.backend_edits) {
      const auto service = backends.find(edit.service);
      if (service == backends.end()) continue;
      service->second->erase({.task = edit.task});
      if (edit.backend) service->second->insert(*edit.backend);
    }
  }
}

}  // namespace shoal::worker
