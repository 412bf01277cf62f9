#include "worker/runtime/containerd/container_record.h"

#include <string>

namespace shoal::worker {

void pack_record(containers::Container record, containerd::Container& to) {
  record.set_version(kContainerRecordVersion);
  google::protobuf::Any& packed = (*to.mutable_extensions())[kRecordExtension];
  packed.set_type_url("shoal.containers.Container");
  packed.set_value(record.SerializeAsString());
}

Result<containers::Container> unpack_record(const containerd::Container& from) {
  const auto extension = from.extensions().find(kRecordExtension);
  if (extension == from.extensions().end()) return not_found("Shoal did not create it");
  containers::Container record;
  const bool parsed = record.ParseFromString(extension->second.value());
  if (parsed && record.version() > kContainerRecordVersion) {
    return unimplemented("its record has version " + std::to_string(record.version()) +
                         ", and this shoald reads up to " +
                         std::to_string(kContainerRecordVersion) + ": upgrade Shoal");
  }
  if (!parsed || record.id() != from.id()) return data_loss("its record is damaged");
  return record;
}

}  // namespace shoal::worker
