#include "api/view/spec_form.h"

#include <algorithm>
#include <map>

#include "api/view/service_view.h"
#include "base/types/number.h"
#include "model/settings/service_spec.h"
#include "model/settings/spec_schema.h"

namespace shoal::cli {
namespace {

using settings::member_of;
using settings::put_member;
using settings::take_member;
using Override = services::DockerForm::Override;

// The managers decode a form of at most 15 KiB.
constexpr size_t kMaxFormBytes = 14U << 10;

// Docker omits a health check and a log driver that were not configured.
Value generate_spec(const services::ServiceSpec& spec) {
  const containers::ContainerSpec container = readable_container(spec.task());
  Value out = settings::complete_spec_value(spec, container);
  Value* const task = member_of(&out, "TaskTemplate");
  if (container.health().ByteSizeLong() == 0) {
    take_member(member_of(task, "ContainerSpec"), "Healthcheck");
  }
  if (container.log_driver().empty()) {
    Value* const driver = member_of(task, "LogDriver");
    put_member(driver, "Name", "json-file");
    if (settings::is_zero(*driver->find("Options"))) take_member(task, "LogDriver");
  }
  return settings::normalize_spec(out).spec;
}

// The hashes are stored, so this function (FNV-1a) must not change.
uint64_t hash_of_json(const Value* value) {
  if (value == nullptr) return 0;
  uint64_t hash = 0xcbf29ce484222325;
  for (const char c : value->json()) hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001b3;
  return hash;
}

class OverrideFinder {
 public:
  std::vector<Override> take() { return std::move(found_); }

  void compare(const Value* generated, const Value* sent) {
    if (generated != nullptr && sent != nullptr) {
      if (generated->json() == sent->json()) return;
      if (generated->as_object() != nullptr && sent->as_object() != nullptr) {
        return compare_members(*generated, *sent);
      }
      const Value::Array* const ours = generated->as_array();
      const Value::Array* const theirs = sent->as_array();
      if (ours != nullptr && theirs != nullptr && ours->size() == theirs->size()) {
        return compare_items(hash_of_json(generated), *ours, *theirs);
      }
    }
    add(hash_of_json(generated), sent);
  }

 private:
  void compare_members(const Value& generated, const Value& sent) {
    for (const auto& [key, value] : *generated.as_object()) {
      path_.push_back(key);
      compare(&value, sent.find(key));
      path_.pop_back();
    }
    for (const auto& [key, value] : *sent.as_object()) {
      path_.push_back(key);
      if (generated.find(key) == nullptr) add(0, &value);
      path_.pop_back();
    }
  }

  // An item's override depends on the whole array, because it may have changed the order.
  void compare_items(uint64_t hash, const Value::Array& generated, const Value::Array& sent) {
    for (size_t i = 0; i < sent.size(); ++i) {
      path_.push_back(std::to_string(i));
      if (generated[i].json() != sent[i].json()) add(hash, &sent[i]);
      path_.pop_back();
    }
  }

  void add(uint64_t hash, const Value* sent) {
    Override& added = found_.emplace_back();
    added.mutable_path()->Assign(path_.begin(), path_.end());
    added.set_generated_hash(hash);
    if (sent != nullptr) added.set_sent_json(sent->json());
  }

  std::vector<std::string> path_;
  std::vector<Override> found_;
};

Value* child_of(Value* parent, const std::string& step) {
  Value::Array* const items = parent == nullptr ? nullptr : parent->mutable_array();
  if (items == nullptr) return member_of(parent, step);
  const size_t index = leading_number<size_t>(step).value_or(items->size());
  return index < items->size() ? &(*items)[index] : nullptr;
}

// Returns the object or array that contains the override's value, if it exists.
Value* parent_of(const Override& change, Value& spec) {
  Value* parent = change.path().empty() ? nullptr : &spec;
  for (int i = 0; i + 1 < change.path_size(); ++i) parent = child_of(parent, change.path(i));
  return parent;
}

std::vector<const Override*> valid_overrides(const services::DockerForm& form, Value& generated) {
  std::vector<const Override*> out;
  std::map<const Value*, uint64_t> hashes;  // An array is hashed once for all of its items.
  for (const Override& change : form.overrides()) {
    Value* const parent = parent_of(change, generated);
    if (parent == nullptr) continue;
    const Value* const hashed =
        parent->as_array() != nullptr ? parent : member_of(parent, *change.path().rbegin());
    const auto [known, is_new] = hashes.try_emplace(hashed);
    if (is_new) known->second = hash_of_json(hashed);
    if (known->second == change.generated_hash()) out.push_back(&change);
  }
  return out;
}

void apply_override(const Override& change, Value& spec) {
  Value* const parent = parent_of(change, spec);
  const std::string& key = *change.path().rbegin();
  if (change.sent_json().empty()) {
    take_member(parent, key);
  } else if (const Result<JsonInput> sent = JsonInput::parse(change.sent_json())) {
    Value* const target = child_of(parent, key);
    if (target == nullptr) return put_member(parent, key, sent->value());
    *target = sent->value();
  }
}

services::DockerForm form_of(const services::ServiceSpec& spec) {
  services::DockerForm form;
  if (!form.ParseFromString(spec.docker_form())) form.Clear();
  return form;
}

}  // namespace

Value restore_spec(const services::ServiceSpec& spec) {
  Value out = generate_spec(spec);
  const services::DockerForm form = form_of(spec);
  bool is_normal = true;  // Most overrides only remove a default, which keeps the spec normalized.
  for (const Override* change : valid_overrides(form, out)) {
    apply_override(*change, out);
    is_normal = is_normal && change->sent_json().empty();
  }
  if (!is_normal) out = settings::normalize_spec(out).spec;
  return out;
}

bool has_top_level_networks(const services::ServiceSpec& spec) {
  return form_of(spec).top_level_networks();
}

bool remember_spec(const Value& sent, services::DockerForm form, services::ServiceSpec& spec) {
  constexpr size_t kFramingBytes = 4;  // the tag and the length of one override
  const Value generated = generate_spec(spec);
  OverrideFinder finder;
  finder.compare(&generated, &sent);
  std::vector<Override> overrides = finder.take();
  std::ranges::stable_sort(overrides, {}, [](const Override& each) { return each.ByteSizeLong(); });
  size_t bytes = 0;
  for (Override& each : overrides) {
    bytes += each.ByteSizeLong() + kFramingBytes;
    if (bytes > kMaxFormBytes) break;
    *form.add_overrides() = std::move(each);
  }
  spec.set_docker_form(form.SerializeAsString());
  return bytes <= kMaxFormBytes;
}

}  // namespace shoal::cli
