// Translates model/data_copy.h to and from proto/copies.proto.
#pragma once

#include <vector>

#include "base/types/result.h"
#include "model/data_copy.h"
#include "proto/copies.pb.h"

namespace shoal::manager::wire {

using CopyMessages = google::protobuf::RepeatedPtrField<copies::DataCopy>;

copies::DataCopy to_wire(const DataCopy& copy);
Result<DataCopy> from_wire(const copies::DataCopy& message);
CopyMessages to_wire(const std::vector<DataCopy>& report);
Result<std::vector<DataCopy>> from_wire(const CopyMessages& messages);
copies::NodeCopies to_wire(const NodeCopies& report);
Result<NodeCopies> from_wire(const copies::NodeCopies& message);

}  // namespace shoal::manager::wire
