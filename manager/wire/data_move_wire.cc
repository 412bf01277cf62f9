// Translates stored moves; see store_messages.h.
#include <utility>

#include "manager/wire/store_messages.h"
#include "model/wire/checks.h"

namespace shoal::manager::wire {

store::DataMove to_wire(const DataMove& move) {
  store::DataMove out;
  out.set_id(move.id);
  out.set_stage(std::to_underlying(move.stage));
  out.set_from_node(move.from.str());
  out.set_to_node(move.to.str());
  for (const MovedService& service : move.services) {
    store::DataMove::Service& added = *out.add_services();
    added.set_id(service.id.str());
    added.set_name(service.name);
    added.set_starts(service.starts);
    added.mutable_constraints()->Assign(service.constraints.begin(), service.constraints.end());
  }
  for (const MovedStorage& storage : move.storage) {
    store::DataMove::Storage& added = *out.add_storage();
    added.set_source(storage.source);
    added.set_target(storage.target);
    added.set_read_only(storage.read_only);
    added.set_of_project(storage.of_project);
    added.set_copies(storage.copies);
    added.set_replaces(storage.replaces);
    added.set_source_fingerprint(storage.source_fingerprint);
    added.set_target_fingerprint(storage.target_fingerprint);
  }
  out.set_dry_run(move.dry_run);
  out.set_replace(move.replace);
  out.set_switched(move.switched);
  out.set_returning(move.returning);
  out.mutable_log()->Assign(move.log.begin(), move.log.end());
  out.set_failure(move.failure);
  out.set_version(move.version);
  put_unknown(move.unknown, out);
  return out;
}

Result<DataMove> from_wire(const store::DataMove& move) {
  if (!is_id(move.id()) || move.stage() > std::to_underlying(DataMove::Stage::kEnded)) {
    return invalid_argument("a move has an invalid ID or stage");
  }
  DataMove out;
  out.id = move.id();
  out.stage = static_cast<DataMove::Stage>(move.stage());
  out.from = SHOAL_TRY(NodeId::parse(move.from_node()));
  out.to = SHOAL_TRY(NodeId::parse(move.to_node()));
  for (const store::DataMove::Service& service : move.services()) {
    const ServiceId id = SHOAL_TRY(ServiceId::parse(service.id()));
    out.services.push_back({id, service.name(), service.starts()});
    out.services.back().constraints.assign(service.constraints().begin(),
                                           service.constraints().end());
  }
  if (out.services.empty()) return invalid_argument("a move has no service");
  for (const store::DataMove::Storage& storage : move.storage()) {
    out.storage.push_back({storage.source(), storage.target(), storage.read_only(),
                           storage.of_project(), storage.copies(), storage.replaces(),
                           storage.source_fingerprint(), storage.target_fingerprint()});
  }
  out.dry_run = move.dry_run();
  out.replace = move.replace();
  out.switched = move.switched();
  out.returning = move.returning();
  out.log.assign(move.log().begin(), move.log().end());
  out.failure = move.failure();
  out.version = move.version();
  out.unknown = SHOAL_TRY(unknown_of(move));
  return out;
}

}  // namespace shoal::manager::wire
