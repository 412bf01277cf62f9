// The shapes of the settings of a service whose JSON is not that of a plain protobuf field.
#pragma once

#include "model/settings/shape.h"

namespace shoal::settings::shapes {

using enum JsonType;
using enum IfEmpty;

std::string mount_key(const Message& mount);
std::string port_key(const Message& port);

// clang-format off
inline constexpr Shape kPlainText{};
inline constexpr Shape kOptionalFlag{"", kFlag, kPointer};
inline constexpr Shape kOptionalInt{"", kInt, kPointer};
inline constexpr Shape kKeptUint{"", kUint, kKeep};
inline constexpr Shape kKeptFloat{"", kFloat, kKeep};
inline constexpr Shape kKeptMap{"", kStringMap, kKeep};
inline constexpr Shape kSignedInt{"", kInt};

inline constexpr Shape kDriver[] = {{"Name"}, {"Options", kStringMap}};
inline constexpr Shape kBindOptions[] = {
    {"Propagation"}, {"NonRecursive", kFlag}, {"CreateMountpoint", kFlag},
    {"ReadOnlyNonRecursive", kFlag}, {"ReadOnlyForceRecursive", kFlag}};
inline constexpr Shape kVolumeOptions[] = {
    {"NoCopy", kFlag}, {"Labels", kStringMap}, {"Subpath"},
    {"DriverConfig", kObject, kPointer, kDriver}};
inline constexpr Shape kTmpfsOptions[] = {
    {"SizeBytes", kInt}, {"Mode", kUint}, {"Options", kStringLists}};
inline constexpr Shape kMount[] = {
    {"Type", kString, kKeep, {}, "bind"}, {"Source"}, {"Target"}, {"ReadOnly", kFlag},
    {"Consistency"}, {"BindOptions", kObject, kPointer, kBindOptions},
    {"VolumeOptions", kObject, kPointer, kVolumeOptions},
    {"TmpfsOptions", kObject, kPointer, kTmpfsOptions}};
inline constexpr Shape kMounts{
    .type = kObjects, .members = kMount, .unordered = true, .item_key = mount_key};

inline constexpr Shape kCredentialSpec[] = {
    {"Config", kString, kKeep}, {"File", kString, kKeep}, {"Registry", kString, kKeep}};
inline constexpr Shape kSelinuxContext[] = {
    {"Disable", kFlag, kKeep}, {"User", kString, kKeep}, {"Role", kString, kKeep},
    {"Type", kString, kKeep}, {"Level", kString, kKeep}};
inline constexpr Shape kSeccomp[] = {{"Mode"}, {"Profile"}};
inline constexpr Shape kAppArmor[] = {{"Mode"}};
inline constexpr Shape kPrivilege[] = {
    {"CredentialSpec", kObject, kNull, kCredentialSpec},
    {"SELinuxContext", kObject, kNull, kSelinuxContext}, {"Seccomp", kObject, kPointer, kSeccomp},
    {"AppArmor", kObject, kPointer, kAppArmor}, {"NoNewPrivileges", kFlag, kKeep}};
inline constexpr Shape kPrivileges{"", kObject, kPointer, kPrivilege};

inline constexpr Shape kFileTarget[] = {
    {"Name", kString, kKeep}, {"UID", kString, kKeep}, {"GID", kString, kKeep},
    {"Mode", kUint, kKeep}};
inline constexpr Shape kSecret[] = {
    {"File", kObject, kNull, kFileTarget}, {"SecretID", kString, kKeep},
    {"SecretName", kString, kKeep}};
inline constexpr Shape kSecrets{.type = kObjects, .members = kSecret, .unordered = true};
inline constexpr Shape kConfig[] = {
    {"File", kObject, kPointer, kFileTarget}, {"Runtime", kObject, kPointer},
    {"ConfigID", kString, kKeep}, {"ConfigName", kString, kKeep}};
inline constexpr Shape kConfigs{.type = kObjects, .members = kConfig, .unordered = true};

inline constexpr Shape kUlimit[] = {
    {"Name", kString, kKeep}, {"Hard", kInt, kKeep}, {"Soft", kInt, kKeep}};
inline constexpr Shape kUlimits{.type = kObjects, .members = kUlimit, .unordered = true};

inline constexpr Shape kDevice[] = {
    {"PathOnHost", kString, kKeep}, {"PathInContainer", kString, kKeep},
    {"CgroupPermissions", kString, kKeep}};
inline constexpr Shape kDevices{.type = kObjects, .members = kDevice, .unordered = true};

inline constexpr Shape kNamedResource[] = {{"Kind"}, {"Value"}};
inline constexpr Shape kDiscreteResource[] = {{"Kind"}, {"Value", kInt}};
inline constexpr Shape kGenericResource[] = {
    {"NamedResourceSpec", kObject, kPointer, kNamedResource},
    {"DiscreteResourceSpec", kObject, kPointer, kDiscreteResource}};
inline constexpr Shape kGenericResources{
    .type = kObjects, .members = kGenericResource, .unordered = true};

inline constexpr Shape kSpread[] = {{"SpreadDescriptor", kString, kKeep}};
inline constexpr Shape kPreference[] = {{"Spread", kObject, kNull, kSpread}};
inline constexpr Shape kPreferences{"", kObjects, kOmit, kPreference};
inline constexpr Shape kPlatform[] = {{"Architecture"}, {"OS"}};
inline constexpr Shape kPlatforms{"", kObjects, kOmit, kPlatform};
inline constexpr Shape kNetwork[] = {{"Target"}, {"Aliases", kStrings}, {"DriverOpts", kStringMap}};
inline constexpr Shape kNetworks{"", kObjects, kOmit, kNetwork};

inline constexpr Shape kReplicated[] = {{"Replicas", kUint, kPointer}};
inline constexpr Shape kReplicatedJob[] = {
    {"MaxConcurrent", kUint, kPointer}, {"TotalCompletions", kUint, kPointer}};
inline constexpr Shape kModes[] = {
    {"Replicated", kObject, kPointer, kReplicated}, {"Global", kObject, kPointer},
    {"ReplicatedJob", kObject, kPointer, kReplicatedJob}, {"GlobalJob", kObject, kPointer}};
inline constexpr Shape kMode{"", kObject, kKeep, kModes};

inline constexpr Shape kPort[] = {
    {"Name"}, {"Protocol", kString, kKeep, {}, "tcp"}, {"TargetPort", kUint},
    {"PublishedPort", kUint}, {"PublishMode", kString, kKeep, {}, "ingress"}};
inline constexpr Shape kPorts{.type = kObjects, .members = kPort, .item_key = port_key};
// clang-format on

}  // namespace shoal::settings::shapes
