#include "model/settings/spec_schema.h"

#include <strings.h>

#include <algorithm>
#include <limits>
#include <span>

namespace shoal::api::docker {
namespace {

// Limits the warnings that one request can cause.
constexpr size_t kMaxUnknownMembers = 32;

enum class Kind : uint8_t {
  kText,
  kFlag,
  kInt,
  kUint,
  kRatio,
  kTexts,
  kTextMap,
  kObject,
  kObjects
};

// How Go encodes a field that has no value.
enum class Empty : uint8_t {
  kOmit,     // omitempty
  kPointer,  // A pointer is omitted only if it was absent.
  kNull,     // a pointer without omitempty
  kKeep,
};

struct SchemaField {
  std::string_view name;
  Kind kind = Kind::kText;
  Empty empty = Empty::kOmit;
  std::span<const SchemaField> members = {};
  std::string_view default_text = {};
};

using enum Kind;
using enum Empty;

// clang-format off
constexpr SchemaField kDriver[] = {{"Name"}, {"Options", kTextMap}};
constexpr SchemaField kBindOptions[] = {
    {"Propagation"}, {"NonRecursive", kFlag}, {"CreateMountpoint", kFlag},
    {"ReadOnlyNonRecursive", kFlag}, {"ReadOnlyForceRecursive", kFlag}};
constexpr SchemaField kVolumeOptions[] = {
    {"NoCopy", kFlag}, {"Labels", kTextMap}, {"Subpath"},
    {"DriverConfig", kObject, kPointer, kDriver}};
constexpr SchemaField kTmpfsOptions[] = {{"SizeBytes", kInt}, {"Mode", kUint}};
constexpr SchemaField kMount[] = {
    {"Type", kText, kKeep, {}, "bind"}, {"Source"}, {"Target"}, {"ReadOnly", kFlag},
    {"Consistency"}, {"BindOptions", kObject, kPointer, kBindOptions},
    {"VolumeOptions", kObject, kPointer, kVolumeOptions},
    {"TmpfsOptions", kObject, kPointer, kTmpfsOptions}};
constexpr SchemaField kCredentialSpec[] = {
    {"Config", kText, kKeep}, {"File", kText, kKeep}, {"Registry", kText, kKeep}};
constexpr SchemaField kSelinuxContext[] = {
    {"Disable", kFlag, kKeep}, {"User", kText, kKeep}, {"Role", kText, kKeep},
    {"Type", kText, kKeep}, {"Level", kText, kKeep}};
constexpr SchemaField kSeccomp[] = {{"Mode"}, {"Profile"}};
constexpr SchemaField kAppArmor[] = {{"Mode"}};
constexpr SchemaField kPrivileges[] = {
    {"CredentialSpec", kObject, kNull, kCredentialSpec},
    {"SELinuxContext", kObject, kNull, kSelinuxContext}, {"Seccomp", kObject, kPointer, kSeccomp},
    {"AppArmor", kObject, kPointer, kAppArmor}, {"NoNewPrivileges", kFlag, kKeep}};
constexpr SchemaField kHealthcheck[] = {
    {"Test", kTexts}, {"Interval", kInt}, {"Timeout", kInt}, {"StartPeriod", kInt},
    {"StartInterval", kInt}, {"Retries", kInt}};
constexpr SchemaField kDnsConfig[] = {
    {"Nameservers", kTexts}, {"Search", kTexts}, {"Options", kTexts}};
constexpr SchemaField kFileTarget[] = {
    {"Name", kText, kKeep}, {"UID", kText, kKeep}, {"GID", kText, kKeep}, {"Mode", kUint, kKeep}};
constexpr SchemaField kSecret[] = {
    {"File", kObject, kNull, kFileTarget}, {"SecretID", kText, kKeep},
    {"SecretName", kText, kKeep}};
constexpr SchemaField kConfig[] = {
    {"File", kObject, kPointer, kFileTarget}, {"Runtime", kObject, kPointer},
    {"ConfigID", kText, kKeep}, {"ConfigName", kText, kKeep}};
constexpr SchemaField kUlimit[] = {
    {"Name", kText, kKeep}, {"Hard", kInt, kKeep}, {"Soft", kInt, kKeep}};
constexpr SchemaField kContainerSpec[] = {
    {"Image"}, {"Labels", kTextMap}, {"Command", kTexts}, {"Args", kTexts}, {"Hostname"},
    {"Env", kTexts}, {"Dir"}, {"User"}, {"Groups", kTexts},
    {"Privileges", kObject, kPointer, kPrivileges}, {"Init", kFlag, kPointer}, {"StopSignal"},
    {"TTY", kFlag}, {"OpenStdin", kFlag}, {"ReadOnly", kFlag}, {"Mounts", kObjects, kOmit, kMount},
    {"StopGracePeriod", kInt, kPointer}, {"Healthcheck", kObject, kPointer, kHealthcheck},
    {"Hosts", kTexts}, {"DNSConfig", kObject, kPointer, kDnsConfig},
    {"Secrets", kObjects, kOmit, kSecret}, {"Configs", kObjects, kOmit, kConfig},
    {"Isolation", kText, kKeep, {}, "default"}, {"Sysctls", kTextMap}, {"CapabilityAdd", kTexts},
    {"CapabilityDrop", kTexts}, {"Ulimits", kObjects, kOmit, kUlimit}, {"OomScoreAdj", kInt}};
constexpr SchemaField kNamedResource[] = {{"Kind"}, {"Value"}};
constexpr SchemaField kDiscreteResource[] = {{"Kind"}, {"Value", kInt}};
constexpr SchemaField kGenericResource[] = {
    {"NamedResourceSpec", kObject, kPointer, kNamedResource},
    {"DiscreteResourceSpec", kObject, kPointer, kDiscreteResource}};
constexpr SchemaField kLimits[] = {{"NanoCPUs", kInt}, {"MemoryBytes", kInt}, {"Pids", kInt}};
constexpr SchemaField kReservations[] = {
    {"NanoCPUs", kInt}, {"MemoryBytes", kInt},
    {"GenericResources", kObjects, kOmit, kGenericResource}};
constexpr SchemaField kResources[] = {
    {"Limits", kObject, kPointer, kLimits}, {"Reservations", kObject, kPointer, kReservations}};
constexpr SchemaField kRestartPolicy[] = {
    {"Condition", kText, kKeep, {}, "any"}, {"Delay", kInt, kPointer},
    {"MaxAttempts", kUint, kKeep}, {"Window", kInt, kPointer}};
constexpr SchemaField kSpread[] = {{"SpreadDescriptor", kText, kKeep}};
constexpr SchemaField kPreference[] = {{"Spread", kObject, kNull, kSpread}};
constexpr SchemaField kPlatform[] = {{"Architecture"}, {"OS"}};
constexpr SchemaField kPlacement[] = {
    {"Constraints", kTexts}, {"Preferences", kObjects, kOmit, kPreference}, {"MaxReplicas", kUint},
    {"Platforms", kObjects, kOmit, kPlatform}};
constexpr SchemaField kNetwork[] = {{"Target"}, {"Aliases", kTexts}, {"DriverOpts", kTextMap}};
constexpr SchemaField kTaskTemplate[] = {
    {"ContainerSpec", kObject, kPointer, kContainerSpec},
    {"Resources", kObject, kPointer, kResources},
    {"RestartPolicy", kObject, kPointer, kRestartPolicy},
    {"Placement", kObject, kPointer, kPlacement}, {"Networks", kObjects, kOmit, kNetwork},
    {"LogDriver", kObject, kPointer, kDriver}, {"ForceUpdate", kUint, kKeep},
    {"Runtime", kText, kKeep, {}, "container"}};
constexpr SchemaField kReplicated[] = {{"Replicas", kUint, kPointer}};
constexpr SchemaField kReplicatedJob[] = {
    {"MaxConcurrent", kUint, kPointer}, {"TotalCompletions", kUint, kPointer}};
constexpr SchemaField kMode[] = {
    {"Replicated", kObject, kPointer, kReplicated}, {"Global", kObject, kPointer},
    {"ReplicatedJob", kObject, kPointer, kReplicatedJob}, {"GlobalJob", kObject, kPointer}};
constexpr SchemaField kUpdateConfig[] = {
    {"Parallelism", kUint, kKeep}, {"Delay", kInt}, {"FailureAction", kText, kKeep, {}, "pause"},
    {"Monitor", kInt}, {"MaxFailureRatio", kRatio, kKeep},
    {"Order", kText, kKeep, {}, "stop-first"}};
constexpr SchemaField kPort[] = {
    {"Name"}, {"Protocol", kText, kKeep, {}, "tcp"}, {"TargetPort", kUint},
    {"PublishedPort", kUint}, {"PublishMode", kText, kKeep, {}, "ingress"}};
constexpr SchemaField kEndpointSpec[] = {
    {"Mode", kText, kKeep, {}, "vip"}, {"Ports", kObjects, kOmit, kPort}};
constexpr SchemaField kServiceSpec[] = {
    {"Name"}, {"Labels", kTextMap, kKeep}, {"TaskTemplate", kObject, kKeep, kTaskTemplate},
    {"Mode", kObject, kKeep, kMode}, {"UpdateConfig", kObject, kPointer, kUpdateConfig},
    {"RollbackConfig", kObject, kPointer, kUpdateConfig}, {"Networks", kObjects, kOmit, kNetwork},
    {"EndpointSpec", kObject, kPointer, kEndpointSpec}};
// clang-format on

// An object with members is not empty, whatever their values are.
bool is_empty_value(const Value& value) {
  if (const auto* text = value.as<std::string>()) return text->empty();
  if (const auto* flag = value.as<bool>()) return !*flag;
  if (const auto* number = value.as<int64_t>()) return *number == 0;
  if (const auto* number = value.as<uint64_t>()) return *number == 0;
  if (const auto* number = value.as<double>()) return *number == 0;
  if (const auto* array = value.as_array()) return array->empty();
  return value.is_null() || value.as_object()->empty();
}

bool is_same_key(std::string_view a, std::string_view b) {
  return a.size() == b.size() && strncasecmp(a.data(), b.data(), a.size()) == 0;
}

class Normalizer {
 public:
  explicit Normalizer(NormalizedSpec& out) : out_(out) {}

  Value object(const Value& in, std::span<const SchemaField> fields) {
    std::vector<const Value*> found(fields.size());
    if (const Value::Object* members = in.as_object()) {
      for (const auto& member : *members) {
        const auto field = std::ranges::find_if(
            fields, [&](const SchemaField& each) { return is_same_key(each.name, member.first); });
        if (field != fields.end()) {
          found[static_cast<size_t>(field - fields.begin())] = &member.second;
        } else if (!is_empty_value(member.second) && out_.unknown.size() < kMaxUnknownMembers) {
          out_.unknown.push_back(path(member.first.substr(0, 64)));
        }
      }
    } else if (!in.is_null()) {
      wrong_type("an object");
    }
    Value::Object out;
    for (size_t i = 0; i < fields.size(); ++i) add(out, fields[i], found[i]);
    return out;
  }

 private:
  void add(Value::Object& out, const SchemaField& field, const Value* in) {
    const bool absent = in == nullptr || in->is_null();
    if (absent && field.empty == kNull) out.emplace_back(field.name, Value());
    if (absent && field.empty != kKeep) return;
    names_.push_back(field.name);
    const Value null;
    Value value = convert(field, absent ? null : *in);
    names_.pop_back();
    if (is_empty_value(value)) {
      if (field.empty == kOmit) return;
      if (!field.default_text.empty()) value = std::string(field.default_text);
    }
    out.emplace_back(field.name, std::move(value));
  }

  Value convert(const SchemaField& field, const Value& in) {
    switch (field.kind) {
      case kText:
        return scalar<std::string>(in, "a string");
      case kFlag:
        return scalar<bool>(in, "true or false");
      case kInt:
        if (const auto* number = in.as<uint64_t>()) {
          if (*number <= std::numeric_limits<int64_t>::max()) return static_cast<int64_t>(*number);
        }
        return scalar<int64_t>(in, "an integer");
      case kUint:
        if (const auto* number = in.as<int64_t>(); number != nullptr && *number >= 0) {
          return static_cast<uint64_t>(*number);
        }
        return scalar<uint64_t>(in, "an integer that is not negative");
      case kRatio:
        if (const auto* number = in.as<int64_t>()) return static_cast<double>(*number);
        if (const auto* number = in.as<uint64_t>()) return static_cast<double>(*number);
        return scalar<double>(in, "a number");
      case kTextMap:
        return text_map(in);
      case kObject:
        return object(in, field.members);
      case kTexts:
      case kObjects:
        return list(field, in);
    }
    return {};
  }

  template <typename T>
  Value scalar(const Value& in, std::string_view expected) {
    if (in.as<T>() != nullptr) return in;
    if (!in.is_null()) wrong_type(expected);
    return T();
  }

  Value list(const SchemaField& field, const Value& in) {
    Value::Array out;
    if (const Value::Array* items = in.as_array()) {
      for (const Value& item : *items) {
        out.push_back(field.kind == kTexts ? scalar<std::string>(item, "an array of strings")
                                           : object(item, field.members));
      }
    } else if (!in.is_null()) {
      wrong_type("an array");
    }
    return out;
  }

  // Go sorts the keys of a map.
  Value text_map(const Value& in) {
    std::map<std::string, Value> sorted;
    if (const Value::Object* members = in.as_object()) {
      for (const auto& [key, value] : *members) {
        sorted[key] = scalar<std::string>(value, "an object of strings");
      }
    } else if (!in.is_null()) {
      wrong_type("an object of strings");
    }
    return Value::Object(sorted.begin(), sorted.end());
  }

  std::string path(const std::string& last) const {
    std::string out;
    for (const std::string_view name : names_) out.append(name).append(".");
    if (last.empty() && !out.empty()) out.pop_back();
    return out + last;
  }

  void wrong_type(std::string_view expected) {
    if (!out_.mistake.empty()) return;
    out_.mistake = (names_.empty() ? "the service spec" : path("")) + " must be ";
    out_.mistake += expected;
  }

  NormalizedSpec& out_;
  std::vector<std::string_view> names_;
};

void put_default(Value* object, std::string_view key, Value value) {
  if (member_of(object, key) == nullptr) put_member(object, key, std::move(value));
}

void complete_mode(Value& mode) {
  if (mode.as_object()->empty()) mode.set("Replicated", Value::object({}));
  put_default(member_of(&mode, "Replicated"), "Replicas", uint64_t{1});
  Value* const job = member_of(&mode, "ReplicatedJob");
  if (job == nullptr) return;
  put_default(job, "MaxConcurrent", uint64_t{1});
  put_default(job, "TotalCompletions", *member_of(job, "MaxConcurrent"));
}

}  // namespace

NormalizedSpec normalize_spec(const Value& spec) {
  NormalizedSpec out;
  out.spec = Normalizer(out).object(spec, kServiceSpec);
  complete_mode(*member_of(&out.spec, "Mode"));
  return out;
}

void insert_spec_defaults(Value& spec) {
  constexpr int64_t kSecond = 1'000'000'000;
  Value* const task = member_of(&spec, "TaskTemplate");
  Value* const container = member_of(task, "ContainerSpec");
  put_default(container, "StopGracePeriod", 10 * kSecond);
  put_default(container, "DNSConfig", Value::object({}));
  for (const char* key : {"Resources", "RestartPolicy", "Placement"}) {
    put_default(task, key, Value::object({}));
  }
  put_default(member_of(task, "RestartPolicy"), "Delay", 5 * kSecond);
  for (const char* key : {"UpdateConfig", "RollbackConfig"}) {
    put_default(&spec, key, Value::object({{"Parallelism", 1}}));
    put_default(member_of(&spec, key), "Monitor", 5 * kSecond);
  }
  spec = normalize_spec(spec).spec;
}

Value* member_of(Value* object, std::string_view key) {
  Value::Object* const members = object == nullptr ? nullptr : object->mutable_object();
  if (members == nullptr) return nullptr;
  for (auto& [name, value] : *members) {
    if (name == key) return &value;
  }
  return nullptr;
}

void put_member(Value* object, std::string_view key, Value value) {
  if (Value* const existing = member_of(object, key)) {
    *existing = std::move(value);
  } else if (object != nullptr && object->as_object() != nullptr) {
    object->set(std::string(key), std::move(value));
  }
}

Value take_member(Value* object, std::string_view key) {
  Value* const existing = member_of(object, key);
  if (existing == nullptr) return {};
  Value out = std::move(*existing);
  std::erase_if(*object->mutable_object(), [key](const auto& each) { return each.first == key; });
  return out;
}

}  // namespace shoal::api::docker
