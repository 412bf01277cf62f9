#include "worker/assignments/cache_log.h"

#include <algorithm>
#include <map>

#include "model/wire/service_messages.h"
#include "worker/session/wire.h"

namespace shoal::worker {
namespace {

// The first record is compared as bytes, so it keeps the version with which logs began.
constexpr FrameKind kLogHeadKind{kCacheLogKind.magic, 1, kCacheLogKind.noun};
constexpr FrameKind kClusterRecordKind{{'S', 'H', 'C', 'I'}, 1, kCacheLogKind.noun};

// One list of the cache, while the changes are applied.
template <typename Object>
class LoggedList {
 public:
  using Id = decltype(Object::id);

  explicit LoggedList(std::vector<Object>& list) : list_(list) {
    for (Object& each : list) objects.insert_or_assign(Id(each.id), std::move(each));
  }
  void merge(const std::vector<Id>& removed, const std::vector<Object>& changed) {
    for (const Id& id : removed) objects.erase(id);
    for (const Object& each : changed) objects.insert_or_assign(each.id, each);
  }
  void write_back() {
    list_.clear();
    for (auto& [id, object] : objects) list_.push_back(std::move(object));
  }

  std::map<Id, Object> objects;

 private:
  std::vector<Object>& list_;
};

void apply_logged_services(const Assignments& change, std::map<ServiceId, ServiceView>& services) {
  for (const ServiceId& id : change.removed_services) services.erase(id);
  for (const ServiceView& view : change.services) {
    ServiceView::Backends backends = std::move(services[view.id].backends);
    (services[view.id] = view).backends = std::move(backends);
  }
  for (const BackendEdit& edit : change.backend_edits) {
    const auto service = services.find(edit.service);
    if (service == services.end()) continue;
    service->second.backends.erase({.task = edit.task});
    if (edit.backend) service->second.backends.insert(*edit.backend);
  }
}

// Returns nothing if the record is damaged, or of another kind.
template <typename Value, typename Message>
std::optional<Value> decode_logged(const FrameKind& kind, ByteView record) {
  const Result<Bytes> payload = decode_frame(kind, record, "");
  Message message;
  if (!payload || !message.ParseFromArray(payload->data(), static_cast<int>(payload->size()))) {
    return std::nullopt;
  }
  Result<Value> value = from_wire(message);
  return value ? std::optional(std::move(*value)) : std::nullopt;
}

}  // namespace

Bytes begin_cache_log(ByteView cache) {
  ByteWriter out;
  out.bytes(encode_frame(kLogHeadKind, cache.last(std::min(cache.size(), sizeof(uint32_t)))));
  return out.take();
}

Bytes encode_cache_changes(const CacheChanges& changes) {
  ByteWriter out;
  for (const Assignments& change : changes.lists) {
    dispatch::Assignments message = manager::wire::assignments_to_wire(change);
    for (const ServiceView& view : change.departed_services) {
      *message.add_departed_services() = manager::wire::to_wire(view);
    }
    out.bytes(encode_frame(kCacheLogKind, as_bytes(message.SerializeAsString())));
  }
  if (changes.cluster) {
    const std::string cluster = to_wire(*changes.cluster).SerializeAsString();
    out.bytes(encode_frame(kClusterRecordKind, as_bytes(cluster)));
  }
  return out.take();
}

CacheChanges decode_cache_log(ByteView log, ByteView cache) {
  const Bytes head = begin_cache_log(cache);
  ByteReader in(log);
  CacheChanges out;
  if (!std::ranges::equal(in.raw(head.size()), head)) return out;
  while (in.ok() && !in.done()) {
    const ByteView record = in.bytes(kMaxCacheFile);
    if (auto lists = decode_logged<Assignments, dispatch::Assignments>(kCacheLogKind, record)) {
      out.lists.push_back(std::move(*lists));
      continue;
    }
    auto cluster = decode_logged<ClusterInfo, dispatch::ClusterInfo>(kClusterRecordKind, record);
    if (!cluster) break;
    out.cluster = std::move(cluster);
  }
  return out;
}

void apply_cache_changes(const CacheChanges& changes, ClusterInfo& cluster, Assignments& cache) {
  if (changes.cluster) cluster = *changes.cluster;
  LoggedList networks(cache.networks);
  LoggedList nodes(cache.nodes);
  LoggedList endpoints(cache.endpoints);
  LoggedList identities(cache.identities);
  LoggedList services(cache.services);
  LoggedList departed(cache.departed_services);
  for (const Assignments& change : changes.lists) {
    if (change.complete) {
      nodes.objects.clear();
      endpoints.objects.clear();
      identities.objects.clear();
    }
    for (const NetworkId& network : change.reset_identities) {
      std::erase_if(identities.objects,
                    [&network](const auto& each) { return each.second.network == network; });
    }
    networks.merge(change.removed_networks, change.networks);
    nodes.merge(change.removed_nodes, change.nodes);
    endpoints.merge(change.removed_endpoints, change.endpoints);
    identities.merge(change.removed_identities, change.identities);
    departed.merge({}, change.departed_services);
    apply_logged_services(change, services.objects);
    cache.removed_tasks.insert(cache.removed_tasks.end(), change.removed_tasks.begin(),
                               change.removed_tasks.end());
  }
  networks.write_back();
  nodes.write_back();
  endpoints.write_back();
  identities.write_back();
  services.write_back();
  departed.write_back();
}

}  // namespace shoal::worker
