#include "node/exposure/exposure_record.h"

#include <utility>

#include "base/runtime/client_names.h"
#include "base/types/format.h"
#include "model/wire/common_wire.h"
#include "worker/sandbox/state/frame.h"

namespace shoal::node {
namespace {

constexpr worker::FrameKind kExposureKind{
    {'S', 'H', 'E', 'X'}, 1, "the record of an exposed network", "expose the network again"};

}  // namespace

std::string encode_exposure(resources::ExposedNetwork record) {
  record.clear_problem();
  const std::string payload = record.SerializeAsString();
  const Bytes frame = worker::encode_frame(kExposureKind, as_bytes(payload));
  return std::string(as_text(frame));
}

Result<resources::ExposedNetwork> decode_exposure(const std::string& file,
                                                  const std::string& path) {
  const Bytes payload = SHOAL_TRY(worker::decode_frame(kExposureKind, as_bytes(file), path));
  resources::ExposedNetwork record;
  if (record.ParseFromString(std::string(as_text(payload))) && lease_of_exposure(record) &&
      client_domain(record.network())) {
    return record;
  }
  return data_loss(format("{} is damaged: {}", path, kExposureKind.remedy));
}

Result<worker::StoredLease> lease_of_exposure(const resources::ExposedNetwork& record) {
  worker::StoredLease lease{SHOAL_TRY(manager::wire::from_wire(record.endpoint()))};
  lease.generation = record.generation();
  lease.confirmed_at = lease.endpoint.created_at;
  return lease;
}

ExposureStep next_exposure_step(const worker::LeaseReport& report, bool has_netns) {
  using State = worker::LeaseReport::State;
  if (report.state == State::kDisconnected) return ExposureStep::kEnd;
  if (report.state == State::kAttached) {
    return has_netns ? ExposureStep::kConnect : ExposureStep::kPark;
  }
  if (report.state == State::kSuspended || !report.can_attach) return ExposureStep::kWait;
  return ExposureStep::kAttach;
}

}  // namespace shoal::node
