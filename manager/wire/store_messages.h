// Model <-> the messages of proto/store.proto. Private to this folder; others use store_wire.h.
#pragma once

#include "model/command.h"
#include "proto/store.pb.h"

namespace shoal::manager::wire {

store::CaRotation to_wire(const CaRotation& rotation);
Result<CaRotation> from_wire(const store::CaRotation& rotation);
store::Cluster to_wire(const Cluster& cluster);
Result<Cluster> from_wire(const store::Cluster& cluster);
store::SlotRecord to_wire(const SlotRecord& record);
Result<SlotRecord> from_wire(const store::SlotRecord& record);
using SlotMessages = google::protobuf::RepeatedPtrField<store::SlotRecord>;
SlotMessages to_wire(const std::vector<SlotRecord>& records);
Result<std::vector<SlotRecord>> from_wire(const SlotMessages& records);
store::DataMove to_wire(const DataMove& move);
Result<DataMove> from_wire(const store::DataMove& move);
store::Object to_wire(const Object& object);
Result<Object> from_wire(const store::Object& object);
void put_operation(store::Command& message, const Operation& operation);
Result<Operation> operation_from_wire(const store::Command& message);

}  // namespace shoal::manager::wire
