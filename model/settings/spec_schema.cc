#include "model/settings/spec_schema.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <limits>
#include <list>
#include <map>

#include "base/codec/text.h"
#include "base/types/strings.h"
#include "model/settings/container_table.h"
#include "model/settings/service_spec.h"
#include "model/settings/service_table.h"

namespace shoal::settings {
namespace {

// Limits the warnings that one request can cause.
constexpr size_t kMaxUnknownMembers = 32;

// The container table is in the order of its flags, so these objects need Docker's order spelled
// out. A member that is not listed comes last.
constexpr std::pair<std::string_view, std::string_view> kMemberOrder[] = {
    {"TaskTemplate",
     "ContainerSpec Resources RestartPolicy Placement Networks LogDriver ForceUpdate Runtime"},
    {"ContainerSpec",
     "Image Labels Command Args Hostname Env Dir User Groups Privileges Init StopSignal TTY "
     "OpenStdin ReadOnly Mounts StopGracePeriod Healthcheck Hosts DNSConfig Secrets Configs "
     "Isolation Sysctls CapabilityAdd CapabilityDrop Ulimits OomScoreAdj Devices Privileged "
     "ShmSize SecurityOpt PidMode IpcMode Runtime"},
    {"Healthcheck", "Test Interval Timeout StartPeriod StartInterval Retries"},
    {"Resources", "Limits Reservations"},
    {"Limits", "NanoCPUs MemoryBytes Pids"}};

Shape shape_of(const Setting& row, const google::protobuf::FieldDescriptor& field) {
  using Type = google::protobuf::FieldDescriptor;
  if (row.shape != nullptr) return *row.shape;
  if (row.choices != nullptr) {
    const std::string_view choices = row.choices;
    return {.empty = IfEmpty::kKeep, .default_text = choices.substr(0, choices.find(' '))};
  }
  if (field.is_map()) return {.type = JsonType::kStringMap};
  if (field.is_repeated()) return {.type = JsonType::kStrings};
  switch (field.cpp_type()) {
    case Type::CPPTYPE_BOOL:
      return {.type = JsonType::kFlag};
    case Type::CPPTYPE_INT32:
    case Type::CPPTYPE_INT64:
      return {.type = JsonType::kInt};
    case Type::CPPTYPE_UINT32:
    case Type::CPPTYPE_UINT64:
      return {.type = JsonType::kUint};
    case Type::CPPTYPE_DOUBLE:
      return {.type = JsonType::kFloat};
    default:
      return {};
  }
}

// The tree of the rows' shapes.
class SpecSchema {
 public:
  SpecSchema() {
    std::vector<Shape> rows;  // Each name is the row's whole path.
    for (const Table* table : {&service_table(), &container_table()}) {
      for (const Setting& row : table->rows()) {
        if (row.service_json == nullptr) continue;
        rows.push_back(shape_of(row, table->field_of(row).descriptor()));
        rows.back().name = row.service_json;
      }
    }
    members_ = group("", rows);
  }

  std::span<const Shape> members() const { return members_; }

 private:
  // The names of `rows` are paths inside the object `parent`.
  std::span<const Shape> group(std::string_view parent, const std::vector<Shape>& rows) {
    std::vector<Shape> out;
    std::map<std::string_view, std::vector<Shape>> nested;
    for (Shape row : rows) {
      const size_t dot = row.name.find('.');
      if (dot == std::string_view::npos) {
        out.push_back(row);
        continue;
      }
      const std::string_view name = row.name.substr(0, dot);
      // All other objects are pointers in Go.
      const IfEmpty empty = name == "TaskTemplate" ? IfEmpty::kKeep : IfEmpty::kPointer;
      if (!nested.contains(name)) out.push_back({name, JsonType::kObject, empty});
      row.name.remove_prefix(dot + 1);
      nested[name].push_back(row);
    }
    for (Shape& each : out) {
      if (nested.contains(each.name)) each.members = group(each.name, nested[each.name]);
    }
    for (const auto& [object, names] : kMemberOrder) {
      if (object != parent) continue;
      const std::vector<std::string_view> order = split(names, ' ');
      std::ranges::stable_sort(out, {}, [&order](const Shape& each) {
        return std::ranges::find(order, each.name) - order.begin();
      });
    }
    return objects_.emplace_back(std::move(out));
  }

  std::list<std::vector<Shape>> objects_;
  std::span<const Shape> members_;
};

class Normalizer {
 public:
  explicit Normalizer(NormalizedSpec& out) : out_(out) {}

  Value object(const Value& in, std::span<const Shape> fields) {
    std::vector<const Value*> found(fields.size());
    if (const Value::Object* members = in.as_object()) {
      for (const auto& member : *members) {
        const auto field = std::ranges::find_if(fields, [&key = member.first](const Shape& each) {
          return each.name.size() == key.size() && equal_ignoring_case(each.name, key);
        });
        if (field != fields.end()) {
          found[static_cast<size_t>(field - fields.begin())] = &member.second;
        } else if (!is_zero(member.second) && out_.unknown.size() < kMaxUnknownMembers) {
          out_.unknown.push_back(path(member.first.substr(0, 64)));
        }
      }
    } else if (!in.is_null()) {
      wrong_type("an object");
    }
    Value::Object out;
    out.reserve(fields.size());
    for (size_t i = 0; i < fields.size(); ++i) add(out, fields[i], found[i]);
    return out;
  }

 private:
  void add(Value::Object& out, const Shape& field, const Value* in) {
    const bool absent = in == nullptr || in->is_null();
    if (absent && field.empty == IfEmpty::kNull) out.emplace_back(field.name, Value());
    if (absent && field.empty != IfEmpty::kKeep) return;
    names_.push_back(field.name);
    const Value null;
    Value value = convert(field, absent ? null : *in);
    names_.pop_back();
    if (is_zero(value)) {
      if (field.empty == IfEmpty::kOmit) return;
      if (!field.default_text.empty()) value = std::string(field.default_text);
    }
    out.emplace_back(field.name, std::move(value));
  }

  Value convert(const Shape& field, const Value& in) {
    switch (field.type) {
      case JsonType::kString:
        return scalar<std::string>(in, "a string");
      case JsonType::kFlag:
        return scalar<bool>(in, "true or false");
      case JsonType::kInt:
        if (const auto* number = in.as<uint64_t>()) {
          if (*number <= std::numeric_limits<int64_t>::max()) return static_cast<int64_t>(*number);
        }
        return scalar<int64_t>(in, "an integer");
      case JsonType::kUint:
        if (const auto* number = in.as<int64_t>(); number != nullptr && *number >= 0) {
          return static_cast<uint64_t>(*number);
        }
        return scalar<uint64_t>(in, "an integer that is not negative");
      case JsonType::kFloat:
        if (const auto* number = in.as<int64_t>()) return static_cast<double>(*number);
        if (const auto* number = in.as<uint64_t>()) return static_cast<double>(*number);
        return scalar<double>(in, "a number");
      case JsonType::kStringMap:
        return text_map(in);
      case JsonType::kObject:
        return object(in, field.members);
      case JsonType::kStrings:
      case JsonType::kStringLists:
      case JsonType::kObjects:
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

  Value list(const Shape& field, const Value& in) {
    Value::Array out;
    if (const Value::Array* items = in.as_array()) {
      for (const Value& item : *items) {
        if (field.type == JsonType::kStrings) {
          out.push_back(scalar<std::string>(item, "an array of strings"));
        } else if (field.type == JsonType::kStringLists) {
          out.push_back(list({.type = JsonType::kStrings}, item));
        } else {
          out.push_back(object(item, field.members));
        }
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
  static const SpecSchema schema;
  NormalizedSpec out;
  out.spec = Normalizer(out).object(spec, schema.members());
  complete_mode(*member_of(&out.spec, "Mode"));
  return out;
}

void insert_spec_defaults(Value& spec) {
  Value defaults = complete_spec_value(default_service_spec(), {});
  for (const Table* table : {&service_table(), &container_table()}) {
    for (const Setting& row : table->rows()) {
      Value* const value = value_at(defaults, row.path(Form::kService));
      // Normalization adds the default words.
      if (value == nullptr || integer_of(*value) == 0) continue;
      if (value_at(spec, row.service_json) == nullptr) put_at(spec, row.service_json, *value);
    }
  }
  for (const char* path : {"TaskTemplate.ContainerSpec.DNSConfig", "TaskTemplate.Resources",
                           "TaskTemplate.Placement"}) {
    if (value_at(spec, path) == nullptr) put_at(spec, path, Value::object({}));
  }
  spec = normalize_spec(spec).spec;
}

Value* value_at(Value& document, std::string_view path) {
  const size_t dot = path.find('.');
  Value* const member = member_of(&document, path.substr(0, dot));
  if (member == nullptr || dot == std::string_view::npos) return member;
  return value_at(*member, path.substr(dot + 1));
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

}  // namespace shoal::settings
