#include "node/storage/storage_steps.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "base/runtime/file_tree.h"
#include "base/runtime/files.h"
#include "base/types/format.h"
#include "containers/host/bind_source.h"
#include "containers/host/host_files.h"
#include "containers/table/container.h"
#include "containers/table/container_record.h"
#include "containers/volumes/container_volumes.h"
#include "containers/volumes/copy_marks.h"
#include "manager/control/left_copies.h"
#include "node/storage/storage_archive.h"
#include "node/storage/storage_place.h"

namespace shoal::node {
namespace {

// The receiver waits this long for the sender to read its last message.
constexpr std::chrono::seconds kLastMessageWait{10};

// Stops at the first error, and names the item in it.
Status for_each_item(const agent::StorageStep& step, std::string_view action,
                     const std::function<Status(const agent::StorageStep::Item&)>& work) {
  for (const agent::StorageStep::Item& item : step.items()) {
    const Status done = work(item);
    if (done) continue;
    return done.error().wrap(format("cannot {} {}", action, manager::storage_title(item.name())));
  }
  return ok_status();
}

// Returns the path of another item whose copy includes this item, or "".
std::string enclosing_item(const agent::StorageStep& step, const std::string& name) {
  for (const agent::StorageStep::Item& other : step.items()) {
    if (name.starts_with(other.name() + "/")) return other.name();
  }
  return "";
}

manager::OutdatedMark mark_of_step(const agent::StorageStep& step) {
  const WallTime at{step.left_at() != 0 ? step.left_at() : worker::wall_now()};
  return {NodeId(step.peer_id()), step.peer_name(), step.move_id(), at};
}

Status check_no_writer(const agent::StorageReport& report) {
  if (!report.problem().empty()) return conflict(report.problem());
  if (report.writers().empty()) return ok_status();
  return conflict("container " + report.writers(0).container() + " writes to it");
}

}  // namespace

Result<StoragePlace> StorageSteps::locate(const std::string& name) const {
  return StoragePlace::locate(volumes_.store(), name);
}

Status StorageSteps::add_writers(const StoragePlace& place, agent::StorageReport& report) const {
  SHOAL_TRY(table_.ready());
  std::vector<containers::Container> active;
  {
    const std::lock_guard lock(table_.mutex());
    for (const auto& [id, each] : table_.all()) {
      if (each->spec().mounts().empty()) continue;
      if (each->is_active() || !each->settled || worker::is_placeholder(each->record)) {
        active.push_back(each->record);
      }
    }
  }
  const std::set<std::string> remote = worker::remote_mount_points();
  const auto writes = [&](const containers::Mount& mount) {
    if (mount.read_only() || mount.type() == "tmpfs") return false;
    const bool is_bind = mount.type() == "bind";
    if (!is_bind && mount.source() == place.name) return true;
    const std::string& source = is_bind ? worker::bind_source_of(mount) : mount.volume_path();
    return !place.path.empty() && !source.empty() &&
           worker::is_path_within(worker::resolve_local_links(source, remote), place.path);
  };
  for (const containers::Container& record : active) {
    if (std::ranges::none_of(record.spec().mounts(), writes)) continue;
    if (worker::is_placeholder(record)) {
      report.set_problem(format(
          "container {0} may use it and has an unreadable record: `shoal rm --force {0}` kills "
          "the container and keeps the files",
          record.id()));
    }
    agent::StorageReport::Writer& writer = *report.add_writers();
    writer.set_container(record.spec().name());
    const auto service = record.spec().labels().find("com.docker.swarm.service.name");
    if (service != record.spec().labels().end()) writer.set_service(service->second);
  }
  return ok_status();
}

Result<agent::StorageReport> StorageSteps::examine(const std::string& name,
                                                   const std::stop_token& stop) const {
  const StoragePlace place = SHOAL_TRY(locate(name));
  agent::StorageReport report;
  // A container that ends during the scan must still count.
  SHOAL_TRY(add_writers(place, report));
  report.MergeFrom(SHOAL_TRY(place.describe(stop)));
  const auto found = SHOAL_TRY(volumes_.copies().mark_of(name));
  report.set_outdated(found.has_value());
  report.set_diverged(found && found->move.starts_with(manager::control::kLeftMarkPrefix));
  return report;
}

Result<std::string> StorageSteps::check_original(const Item& item,
                                                 const std::stop_token& stop) const {
  if (item.read_only()) return std::string();
  const agent::StorageReport report = SHOAL_TRY(examine(item.name(), stop));
  SHOAL_TRY(check_no_writer(report));
  if (report.outdated()) return conflict("it is outdated");
  return report.identity() + " " + report.fingerprint();
}

Status StorageSteps::send_item(const Item& item, const StorageChannel& channel) const {
  const StoragePlace place = SHOAL_TRY(locate(item.name()));
  if (!place.problem.empty()) return conflict(place.problem);
  agent::StorageHeader header;
  *header.mutable_labels() = place.labels;
  header.set_digest(SHOAL_TRY(storage_digest(place.path, channel.stop)));
  std::error_code error;
  if (!std::filesystem::is_directory(place.path, error)) {
    header.set_file_name(std::filesystem::path(place.path).filename().string());
  }
  SHOAL_TRY(channel.send(header.SerializeAsString()));
  return send_archive(place.path, channel);
}

Status StorageSteps::send(const Call& call) const {
  const agent::StorageStep& step = call.step;
  const NodeStreamPtr stream = SHOAL_TRY(
      streams_.connect(NodeId(step.peer_id()), "move/" + step.move_id(), kPeerWait, call.stop));
  const std::stop_callback on_stop(call.stop, [&stream] { stream->close(); });
  const StorageChannel channel{*stream, call.bytes, call.stop};
  std::map<std::string, std::string> fingerprints;
  SHOAL_TRY(for_each_item(step, "copy", [&](const Item& item) -> Status {
    fingerprints[item.name()] = SHOAL_TRY(check_original(item, call.stop));
    const std::string outer = enclosing_item(step, item.name());
    if (outer.empty()) return send_item(item, channel);
    const StoragePlace around = SHOAL_TRY(locate(outer));
    const StoragePlace place = SHOAL_TRY(locate(item.name()));
    if (place.path == around.path + item.name().substr(outer.size())) return ok_status();
    return conflict("a symbolic link in " + outer + " leads to it: bind the link's target instead");
  }));
  SHOAL_TRY(channel.receive());
  stream->close();
  return for_each_item(step, "copy", [&](const Item& item) -> Status {
    const std::string now = SHOAL_TRY(check_original(item, call.stop));
    if (now == fingerprints[item.name()]) return ok_status();
    return conflict("another process has changed it during the copy");
  });
}

Status StorageSteps::receive_item(const Item& item, const std::string& move,
                                  const StorageChannel& channel) const {
  agent::StorageHeader header;
  if (!header.ParseFromString(SHOAL_TRY(channel.receive()))) {
    return internal_error("the other node has sent a malformed header");
  }
  StoragePlace place = SHOAL_TRY(locate(item.name()));
  if (place.is_missing_volume) {
    containers::CreateVolumeRequest request;
    request.set_name(item.name());
    request.set_driver("local");
    *request.mutable_labels() = header.labels();
    const auto earlier = SHOAL_TRY(volumes_.copies().mark_of(item.name()));
    SHOAL_TRY(volumes_.create(request));
    // The creation clears a mark, and no task may start on the empty volume if the move fails.
    if (earlier) SHOAL_TRY(volumes_.copies().mark_outdated(item.name(), *earlier));
    place = SHOAL_TRY(locate(item.name()));
  }
  if (!place.problem.empty()) return conflict(place.problem);
  const std::string directory = SHOAL_TRY(place.begin_copy(move));
  SHOAL_TRY(receive_archive(directory, channel));
  return place.finish_copy(header, channel.stop);
}

Status StorageSteps::receive(const Call& call) const {
  const agent::StorageStep& step = call.step;
  const NodeStreamPtr stream = SHOAL_TRY(
      streams_.accept(NodeId(step.peer_id()), "move/" + step.move_id(), kPeerWait, call.stop));
  const std::stop_callback on_stop(call.stop, [&stream] { stream->close(); });
  const StorageChannel channel{*stream, call.bytes, call.stop};
  Status copied = for_each_item(step, "copy", [&](const Item& item) -> Status {
    if (!enclosing_item(step, item.name()).empty()) return ok_status();
    return receive_item(item, step.move_id(), channel);
  });
  // The stream stays open meanwhile, so that the sender does not report a failure before the cause.
  if (!copied) (void)discard(call);
  if (copied && channel.send("")) (void)stream->receive(Duration(kLastMessageWait));
  return copied;
}

Status StorageSteps::install_item(const Item& item, const Call& call) const {
  if (!enclosing_item(call.step, item.name()).empty()) return ok_status();
  const StoragePlace place = SHOAL_TRY(locate(item.name()));
  const StoragePlace::Received copy = SHOAL_TRY(place.received(call.step.move_id()));
  if (!may_exist(copy.path)) {
    if (file_identity(place.path) == copy.identity) return sync_directory_of(place.path);
    return not_found("its copy has been removed");
  }
  agent::StorageReport report;
  SHOAL_TRY(add_writers(place, report));
  SHOAL_TRY(check_no_writer(report));
  worker::CopyMarks& marks = volumes_.copies();
  if (place.has_files() && !item.replace()) return conflict("other files are there");
  const std::string kept = SHOAL_TRY(marks.set_aside(item.name()));
  if (!kept.empty()) {
    call.response.add_notes(format("the earlier files of {} are now in {}",
                                   manager::storage_title(item.name()),
                                   manager::storage_title(kept)));
  }
  for (const Item& each : call.step.items()) {
    if (!(each.name() + "/").starts_with(item.name() + "/")) continue;
    SHOAL_TRY(each.read_only() ? marks.clear(each.name())
                               : marks.mark_outdated(each.name(), mark_of_step(call.step)));
  }
  // What is left is empty, but a file and a directory cannot replace each other.
  std::error_code ignored;
  std::filesystem::remove(place.path + "/lost+found", ignored);
  if (!marks.has_files(item.name())) std::filesystem::remove(place.path, ignored);
  return rename_durably(copy.path, place.path);
}

Status StorageSteps::install(const Call& call) const {
  return for_each_item(call.step, "install",
                       [&](const Item& item) { return install_item(item, call); });
}

Status StorageSteps::mark(const Call& call) const {
  return for_each_item(call.step, "mark", [&](const Item& item) -> Status {
    if (item.read_only()) return ok_status();
    // A slot that has left an empty place has no older data there.
    if (call.step.left_at() != 0 && !volumes_.copies().has_files(item.name())) return ok_status();
    const auto earlier = SHOAL_TRY(volumes_.copies().mark_of(item.name()));
    if (earlier) return ok_status();
    return volumes_.copies().mark_outdated(item.name(), mark_of_step(call.step));
  });
}

Status StorageSteps::unmark(const Call& call) const {
  SHOAL_TRY(for_each_item(call.step, "unmark", [&](const Item& item) {
    return volumes_.copies().clear(item.name(), call.step.move_id());
  }));
  (void)discard(call);  // The copy is live in any case, and the next move removes what is left.
  return ok_status();
}

Status StorageSteps::discard(const Call& call) const {
  return for_each_item(call.step, "remove the copy of", [&](const Item& item) -> Status {
    const StoragePlace place = SHOAL_TRY(locate(item.name()));
    return place.remove_copy(call.step.move_id());
  });
}

}  // namespace shoal::node
