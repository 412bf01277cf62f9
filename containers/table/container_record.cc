#include "containers/table/container_record.h"

#include <string>
#include <utility>

#include "base/crypto/crypto.h"
#include "containers/table/container_table.h"

namespace shoal::worker {
namespace {

constexpr uint32_t kPlaceholderVersion = UINT32_MAX;  // unpack_record() never returns it.

}  // namespace

// Of a containerd that serves several daemons each has its own part.
std::string containerd_namespace_of(const std::string& directory) {
  if (directory == "/var/lib/shoal/containers") return "shoal";
  return "shoal-" + digest_of(directory).substr(7, kShortContainerId);
}

void pack_record(containers::Container record, containerd::Container& to) {
  record.set_version(record.has_policy() ? kPolicyRecordVersion : kContainerRecordVersion);
  google::protobuf::Any& packed = (*to.mutable_extensions())[kRecordExtension];
  packed.set_type_url("shoal.containers.Container");
  packed.set_value(record.SerializeAsString());
}

Result<containers::Container> unpack_record(const containerd::Container& from) {
  const auto extension = from.extensions().find(kRecordExtension);
  if (extension == from.extensions().end()) return not_found("Shoal did not create it");
  containers::Container record;
  const bool parsed = record.ParseFromString(extension->second.value());
  if (parsed && record.version() > kPolicyRecordVersion) {
    return unimplemented("its record has version " + std::to_string(record.version()) +
                         ", and this shoald reads up to " + std::to_string(kPolicyRecordVersion) +
                         ": upgrade Shoal");
  }
  if (!parsed || record.id() != from.id()) return data_loss("its record is damaged");
  return record;
}

containers::Container placeholder_record(const std::string& id, const std::string& name,
                                         const Error& error) {
  containers::Container record;
  record.set_version(kPlaceholderVersion);
  record.set_id(id);
  record.mutable_spec()->set_name(name);
  record.mutable_status()->set_error(error.message);
  return record;
}

bool is_placeholder(const containers::Container& record) {
  return record.version() == kPlaceholderVersion;
}

Status store_record(Containerd& client, containers::Container record) {
  containerd::UpdateContainerRequest request;
  request.mutable_container()->set_id(record.id());
  pack_record(std::move(record), *request.mutable_container());
  request.mutable_update_mask()->add_paths(std::string("extensions.") + kRecordExtension);
  SHOAL_TRY(client.call(kUpdateContainer, request));
  return ok_status();
}

}  // namespace shoal::worker
