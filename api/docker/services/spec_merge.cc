#include "api/docker/services/spec_merge.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/util/message_differencer.h>

#include <map>
#include <set>

#include "api/view/service_view.h"
#include "api/view/spec_form.h"

namespace shoal::api::docker {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::RepeatedPtrField;

// The managers compare containers as bytes, so the entries of maps must have a fixed order.
std::string deterministic_bytes(const Message& message) {
  std::string out;
  google::protobuf::io::StringOutputStream stream(&out);
  google::protobuf::io::CodedOutputStream coded(&stream);
  coded.SetSerializationDeterministic(true);
  message.SerializeToCodedStream(&coded);
  coded.Trim();
  return out;
}

// Moves each field in which `sent` differs from `read` into `stored`. Returns whether any does.
bool merge_changes(const Message& read, Message& sent, Message& stored) {
  const google::protobuf::Descriptor& type = *read.GetDescriptor();
  const google::protobuf::Reflection& reflection = *read.GetReflection();
  bool changed = false;
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor* const field = type.field(i);
    if (google::protobuf::util::MessageDifferencer().CompareWithFields(read, sent, {field},
                                                                       {field})) {
      continue;
    }
    if (field->is_repeated() || field->message_type() == nullptr) {
      reflection.SwapFields(&stored, &sent, {field});
      changed = true;
    } else if (merge_changes(reflection.GetMessage(read, field),
                             *reflection.MutableMessage(&sent, field),
                             *reflection.MutableMessage(&stored, field))) {
      changed = true;
    }
  }
  return changed;
}

// The docker client sorts some lists in every update, although their order has no effect.
template <typename T>
void ignore_order(const RepeatedPtrField<T>& read, RepeatedPtrField<T>& sent) {
  const auto as_set = [](const RepeatedPtrField<T>& list) {
    std::multiset<std::string> out;
    for (const T& item : list) out.insert(deterministic_bytes(item));
    return out;
  };
  if (as_set(read) == as_set(sent)) sent = read;
}

std::string item_key(const containers::Mount& mount) { return mount.target(); }

std::string item_key(const services::Port& port) {
  services::Port visible = port;
  visible.clear_address();
  visible.clear_prefer_local();
  return deterministic_bytes(visible);
}

// Replaces the unchanged items of a list with the stored ones, which may hold more. `read` is
// updated likewise, so that it still equals an unchanged list.
template <typename T>
void keep_stored_items(const RepeatedPtrField<T>& stored, RepeatedPtrField<T>& read,
                       RepeatedPtrField<T>& sent) {
  std::set<std::string> unchanged;
  for (const T& item : read) unchanged.insert(deterministic_bytes(item));
  std::multimap<std::string, const T*> candidates;
  for (const T& item : stored) candidates.emplace(item_key(item), &item);
  for (T& item : sent) {
    const auto [first, end] = candidates.equal_range(item_key(item));
    if (first == end || !unchanged.contains(deterministic_bytes(item))) continue;
    item = *first->second;
    candidates.erase(first);
  }
  read = stored;
}

// The digest and the platforms belong to the image.
void merge_image(services::TaskSpec& read, services::TaskSpec& sent, services::TaskSpec& stored) {
  services::Placement& placement = *sent.mutable_placement();
  // The docker client adds the tag "latest" in every update.
  if (cli::is_same_image(sent.image(), read.image())) sent.set_image(read.image());
  if (sent.image() != read.image()) {
    stored.clear_image_digest();
    *stored.mutable_placement()->mutable_platforms() = placement.platforms();
    *read.mutable_placement()->mutable_platforms() = placement.platforms();
  } else if (placement.platforms().empty() && sent.image().find('@') != std::string::npos) {
    // `docker stack deploy` repeats the digest of an image that it does not resolve again, but not
    // the platforms.
    *placement.mutable_platforms() = read.placement().platforms();
  }
}

}  // namespace

services::ServiceSpec spec_to_create(TranslatedSpec sent) {
  services::TaskSpec& task = *sent.spec.mutable_task();
  task.set_container(deterministic_bytes(sent.container));
  sent.spec.set_force_offset(0 - task.force());
  task.clear_force();
  return std::move(sent.spec);
}

Result<services::ServiceSpec> spec_to_update(const services::ServiceSpec& stored,
                                             TranslatedSpec sent) {
  TranslatedSpec read = translate_spec(restore_spec(stored));
  services::ServiceSpec out = stored;

  containers::ContainerSpec container = SHOAL_TRY(cli::container_of(stored.task()));
  keep_stored_items(container.mounts(), *read.container.mutable_mounts(),
                    *sent.container.mutable_mounts());
  ignore_order(read.container.mounts(), *sent.container.mutable_mounts());
  ignore_order(read.container.ulimits(), *sent.container.mutable_ulimits());
  if (merge_changes(read.container, sent.container, container)) {
    out.mutable_task()->set_container(deterministic_bytes(container));
  }

  services::TaskSpec& task = *sent.spec.mutable_task();
  // Any other ForceUpdate replaces the tasks, but the stored counter may only grow.
  const uint64_t force_update = task.force();
  const bool forced = force_update != read.spec.task().force();
  merge_image(*read.spec.mutable_task(), task, *out.mutable_task());
  ignore_order(read.spec.task().files(), *task.mutable_files());
  keep_stored_items(stored.ports(), *read.spec.mutable_ports(), *sent.spec.mutable_ports());
  merge_changes(read.spec, sent.spec, out);
  out.mutable_task()->set_force(stored.task().force() + (forced ? 1 : 0));
  out.set_force_offset(out.task().force() - force_update);
  return out;
}

}  // namespace shoal::api::docker
