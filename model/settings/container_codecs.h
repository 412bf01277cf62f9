// The codecs of the container settings that are not plain values. Their message is a ContainerSpec.
#pragma once

#include <algorithm>

#include "model/settings/kinds.h"
#include "proto/containers.pb.h"

namespace shoal::settings {

// process_codecs.cc
extern const Codec kEntrypoint, kEnv, kEnvFile, kLabelFile, kConsoleSize, kRestartPolicy;
extern const Codec kStopTimeout, kInit, kLogDriver, kLogOptions;
extern const Codec kHealthTest, kHealthTime, kHealthRetries, kNoHealthcheck;
// mount_codecs.cc
extern const Codec kBinds, kMounts, kTmpfs, kVolumes;
// network_codecs.cc. The row with kNetworkMode comes before the others.
extern const Codec kNetworkMode, kNetworkDisabled, kPortBindings, kPublishAll, kExposedPorts;
extern const Codec kLinks, kMacAddress, kExtraHosts;
// host_codecs.cc
extern const Codec kMemorySwap, kPidsLimit, kUlimitList, kCapabilityList, kDeviceList;
extern const Codec kSecurityOptions, kMaskedPathList, kReadonlyPathList, kOciRuntime;
// task_codecs.cc
extern const Codec kPrivileges, kOtherSecurityOptions, kHostNamespace, kHostLines;
extern const Codec kStopGracePeriod;
// inert_codecs.cc: settings that have no effect in Shoal.
extern const Codec kRecorded;  // A text. If the row has `choices`, others get its `refusal`.
extern const Codec kRefused;   // Every value gets the row's `refusal`.
// These warn that they are ignored, and still read back as they were sent.
extern const Codec kIgnoredBool, kIgnoredText, kIgnoredList, kIgnoredNumber, kIgnoredCount;
extern const Codec kIgnoredWeight, kIgnoredSwappiness, kIgnoredWeights, kIgnoredRates;
// These affect only builds and Windows, in Docker too, so they give no warning.
extern const Codec kBuildBool, kBuildList;

inline containers::ContainerSpec& spec_of(Message& message) {
  return static_cast<containers::ContainerSpec&>(message);
}
inline const containers::ContainerSpec& spec_of(const Message& message) {
  return static_cast<const containers::ContainerSpec&>(message);
}

template <typename List, typename Predicate>
void erase_where(List& list, Predicate predicate) {
  list.erase(std::remove_if(list.begin(), list.end(), predicate), list.end());
}

template <typename List>
Value texts_value(const List& list) {
  return Value::Array(list.begin(), list.end());
}

template <typename Map>
Value pairs_value(const Map& map) {
  const std::map<std::string, std::string> sorted(map.begin(), map.end());
  return Value::Object(sorted.begin(), sorted.end());
}

// Returns a size in the largest unit that is exact, such as "10m".
std::string exact_size(uint64_t bytes);

}  // namespace shoal::settings
