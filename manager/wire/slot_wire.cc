// Translates slot records; see store_messages.h.
#include "manager/wire/store_messages.h"
#include "manager/wire/store_wire.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"

namespace shoal::manager::wire {
namespace {

Result<RecordedHome> read_home(const store::SlotRecord::Home& home) {
  RecordedHome out;
  out.node = SHOAL_TRY(NodeId::parse(home.node_id()));
  out.hostname = SHOAL_TRY(text(home.hostname(), "a hostname", kMaxText));
  out.service = SHOAL_TRY(ServiceId::parse(home.service_id()));
  out.task = SHOAL_TRY(TaskId::parse(home.task_id()));
  out.since = {home.since()};
  out.volumes.insert(home.volumes().begin(), home.volumes().end());
  out.released = home.released();
  out.declared = home.declared();
  out.chosen_at = {home.chosen_at()};
  out.chosen_copies.assign(home.chosen_copies().begin(), home.chosen_copies().end());
  out.shared_paths.assign(home.shared_paths().begin(), home.shared_paths().end());
  return out;
}

void write_home(const RecordedHome& home, store::SlotRecord::Home& out) {
  out.set_node_id(home.node.str());
  out.set_hostname(home.hostname);
  out.set_service_id(home.service.str());
  out.set_task_id(home.task.str());
  out.set_since(home.since.nanoseconds);
  out.mutable_volumes()->insert(home.volumes.begin(), home.volumes.end());
  out.set_released(home.released);
  out.set_declared(home.declared);
  out.set_chosen_at(home.chosen_at.nanoseconds);
  out.mutable_chosen_copies()->Assign(home.chosen_copies.begin(), home.chosen_copies.end());
  out.mutable_shared_paths()->Assign(home.shared_paths.begin(), home.shared_paths.end());
}

}  // namespace

store::SlotRecord to_wire(const SlotRecord& record) {
  store::SlotRecord out;
  out.set_service(record.service);
  out.set_slot(record.slot);
  for (const RecordedHome& home : record.homes) write_home(home, *out.add_homes());
  for (const RecordedHome& home : record.left) write_home(home, *out.add_left());
  for (const TaskId& id : record.counted) out.add_counted(id.str());
  out.set_counted_before(record.counted_before.nanoseconds);
  out.set_version(record.version);
  out.set_task_hostname(record.task_hostname);
  out.set_image(record.image);
  out.set_image_name(record.image_name);
  out.set_sole(record.sole);
  put_unknown(record.unknown, out);
  return out;
}

Result<SlotRecord> from_wire(const store::SlotRecord& record) {
  SlotRecord out;
  out.service = SHOAL_TRY(text(record.service(), "a service's name", kMaxText));
  out.slot = record.slot();
  out.homes = SHOAL_TRY(list<RecordedHome>(record.homes(), "a slot's nodes", kMaxList, read_home));
  out.left = SHOAL_TRY(list<RecordedHome>(record.left(), "a slot's nodes", kMaxList, read_home));
  out.counted = SHOAL_TRY(list<TaskId>(record.counted(), "a slot's tasks", kMaxList,
                                       [](const std::string& id) { return TaskId::parse(id); }));
  out.counted_before = {record.counted_before()};
  out.version = record.version();
  out.task_hostname = record.task_hostname();
  out.image = record.image();
  out.image_name = record.image_name();
  out.sole = record.sole();
  out.unknown = SHOAL_TRY(unknown_of(record));
  return out;
}

SlotMessages to_wire(const std::vector<SlotRecord>& records) {
  SlotMessages out;
  for (const SlotRecord& record : records) *out.Add() = to_wire(record);
  return out;
}

Result<std::vector<SlotRecord>> from_wire(const SlotMessages& records) {
  return list<SlotRecord>(records, "slots", kMaxTasks,
                          [](const store::SlotRecord& record) { return from_wire(record); });
}

}  // namespace shoal::manager::wire
