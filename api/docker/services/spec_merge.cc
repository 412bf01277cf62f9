#include "api/docker/services/spec_merge.h"

#include <google/protobuf/util/message_differencer.h>

#include <map>
#include <set>

#include "api/view/service_view.h"
#include "api/view/spec_form.h"
#include "model/settings/container_codecs.h"
#include "model/settings/container_table.h"
#include "model/settings/generic_resource_codec.h"
#include "model/settings/ignored_settings.h"
#include "model/settings/service_table.h"

namespace shoal::api::docker {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using settings::deterministic_bytes;
using settings::TranslatedSpec;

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

// The list of messages that a row names.
class ItemList {
 public:
  ItemList(const settings::Field& field, Message& root)
      : holder_(field.mutable_holder(root)), field_(&field.descriptor()) {}

  int size() const { return holder_.GetReflection()->FieldSize(holder_, field_); }
  Message& operator[](int index) const {
    return *holder_.GetReflection()->MutableRepeatedMessage(&holder_, field_, index);
  }
  std::multiset<std::string> as_set() const {
    std::multiset<std::string> out;
    for (int i = 0; i < size(); ++i) out.insert(deterministic_bytes((*this)[i]));
    return out;
  }
  void assign(const ItemList& other) const {
    holder_.GetReflection()->ClearField(&holder_, field_);
    for (int i = 0; i < other.size(); ++i) {
      holder_.GetReflection()->AddMessage(&holder_, field_)->CopyFrom(other[i]);
    }
  }

 private:
  Message& holder_;
  const FieldDescriptor* field_;
};

// Replaces the unchanged items of a list with the stored ones, which may hold more. `read` is
// updated likewise, so that it still equals an unchanged list.
void keep_stored_items(const settings::Shape& shape, const ItemList& stored, const ItemList& read,
                       const ItemList& sent) {
  const std::multiset<std::string> unchanged = read.as_set();
  std::multimap<std::string, int> candidates;
  for (int i = 0; i < stored.size(); ++i) candidates.emplace(shape.item_key(stored[i]), i);
  for (int i = 0; i < sent.size(); ++i) {
    const auto [first, end] = candidates.equal_range(shape.item_key(sent[i]));
    if (first == end || !unchanged.contains(deterministic_bytes(sent[i]))) continue;
    sent[i].CopyFrom(stored[first->second]);
    candidates.erase(first);
  }
  read.assign(stored);
}

// Returns whether the client changed a setting of the table.
bool merge_settings(const settings::Table& table, Message& read, Message& sent, Message& stored) {
  for (const settings::Setting& row : table.rows()) {
    if (row.shape == nullptr || (row.shape->item_key == nullptr && !row.shape->unordered)) continue;
    const settings::Field& field = table.field_of(row);
    const ItemList read_items(field, read);
    const ItemList sent_items(field, sent);
    if (row.shape->item_key != nullptr) {
      keep_stored_items(*row.shape, {field, stored}, read_items, sent_items);
    }
    if (row.shape->unordered && read_items.as_set() == sent_items.as_set()) {
      sent_items.assign(read_items);
    }
  }
  return merge_changes(read, sent, stored);
}

// The pin and the platforms belong to the image.
void merge_image(services::TaskSpec& read, services::TaskSpec& sent, services::TaskSpec& stored) {
  services::Placement& placement = *sent.mutable_placement();
  // The docker client adds the tag "latest" in every update.
  if (cli::is_same_image(sent.image(), read.image())) sent.set_image(read.image());
  if (sent.image() != read.image()) {
    stored.clear_image_digest();
    stored.clear_image_id();
    *stored.mutable_placement()->mutable_platforms() = placement.platforms();
    *read.mutable_placement()->mutable_platforms() = placement.platforms();
  } else if (placement.platforms().empty() &&
             (sent.image().contains('@') || !stored.image_id().empty())) {
    // `docker stack deploy` does not repeat the platforms of an image that it does not resolve.
    *placement.mutable_platforms() = read.placement().platforms();
  }
}

// 0.2.0 showed a service's log driver and most options as they were sent, without storing them in
// the container. They take effect with the first update that replaces the tasks anyway. A stored
// service may show json-file although it has no driver, so that name counts only as a change.
void adopt_log_settings(const containers::ContainerSpec& read,
                        const containers::ContainerSpec& sent, containers::ContainerSpec& stored) {
  const bool changed = read.log_driver() != sent.log_driver() ||
                       settings::pairs_value(read.log_options()).json() !=
                           settings::pairs_value(sent.log_options()).json();
  if (!changed && !settings::has_valid_log_settings(sent)) return;
  *stored.mutable_log_options() = sent.log_options();
  if (sent.log_driver() != "json-file") stored.set_log_driver(sent.log_driver());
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
  TranslatedSpec read = settings::translate_spec(cli::restore_spec(stored));
  services::ServiceSpec out = stored;
  // An update with `shoal` can hide these from the restored spec. A stack that repeats them must
  // not begin to reserve them for that reason.
  if (const auto ignored = settings::unreserved_resources(stored.docker_form()); !ignored.empty()) {
    *read.spec.mutable_task()->mutable_generic_resources() = manager::wire::to_wire(ignored);
  }

  containers::ContainerSpec container = SHOAL_TRY(settings::container_of(stored.task()));
  const containers::ContainerSpec sent_container = sent.container;
  const bool changed =
      merge_settings(settings::container_table(), read.container, sent.container, container);

  services::TaskSpec& task = *sent.spec.mutable_task();
  // Any other ForceUpdate replaces the tasks, but the stored counter may only grow.
  const uint64_t force_update = task.force();
  const bool forced = force_update != read.spec.task().force();
  merge_image(*read.spec.mutable_task(), task, *out.mutable_task());
  merge_settings(settings::service_table(), read.spec, sent.spec, out);
  if (changed || forced || out.task().image() != stored.task().image()) {
    const std::string before = deterministic_bytes(container);
    adopt_log_settings(read.container, sent_container, container);
    if (const std::string after = deterministic_bytes(container); changed || after != before) {
      out.mutable_task()->set_container(after);
    }
  }
  out.mutable_task()->set_force(stored.task().force() + (forced ? 1 : 0));
  out.set_force_offset(out.task().force() - force_update);
  return out;
}

}  // namespace shoal::api::docker
