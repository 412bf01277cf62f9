#include "containers/engine/container_adopter.h"

#include <filesystem>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "base/runtime/log.h"
#include "containers/containerd/task_calls.h"
#include "containers/endpoints/container_leases.h"
#include "containers/endpoints/container_project.h"
#include "containers/engine/leftovers.h"
#include "containers/host/docker_directory.h"
#include "containers/host/host_files.h"
#include "containers/table/container_record.h"
#include "containers/volumes/real_mounts.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";
// containerd may start after shoald.
constexpr std::chrono::seconds kLookAgain{5};
constexpr std::chrono::minutes kListTime{5};  // for the records of kMostContainers on a slow disk

// The name comes from a label, which may be outdated. If another container has that name, only the
// ID refers to this one.
void add_placeholders(Containerd& client, ContainerTable& table, const Volumes& volumes,
                      const std::vector<containerd::Container>& records) {
  const auto name_of = [](const containerd::Container& stored) {
    const auto label = stored.labels().find("shoal.name");
    return label == stored.labels().end() ? stored.id() : label->second;
  };
  std::unique_lock lock(table.mutex());
  std::multiset<std::string> names;
  for (const containerd::Container& stored : records) {
    const ContainerPtr readable = table.get(stored.id());
    names.insert(readable == nullptr ? name_of(stored) : readable->spec().name());
  }
  for (const containerd::Container& stored : records) {
    if (table.get(stored.id()) != nullptr || !is_container_id(stored.id())) continue;
    const auto record = unpack_record(stored);
    if (record || record.error().code == ErrorClass::kNotFound) continue;
    const std::string name = names.count(name_of(stored)) == 1 ? name_of(stored) : stored.id();
    const auto of = std::make_shared<Container>();
    of->record = placeholder_record(stored.id(), name, record.error());
    lock.unlock();
    const std::string& oci_spec = stored.spec().value();
    const auto mounts = recover_mounts(stored.id(), oci_spec, volumes,
                                       [&] { return find_live_pid(client, stored.id()); });
    of->record.mutable_spec()->mutable_mounts()->Assign(mounts.begin(), mounts.end());
    of->process = parse_oci_process(oci_spec);
    lock.lock();
    table.add(of);
  }
}

}  // namespace

void ContainerAdopter::start() {
  crew_.post([this] {
    if (ready() || !std::filesystem::exists(places_.directory)) return;
    // There were containers, so containerd comes.
    crew_.after(kLookAgain, [this] { start(); });
  });
}

Status ContainerAdopter::ready() {
  if (adopted_) return ok_status();
  const std::lock_guard lock(adopting_);
  if (adopted_) return ok_status();
  SHOAL_TRY(adopt());
  volumes_.recover();
  adopted_ = true;
  crew_.post([this] { images_.remove_leftovers(); });
  crew_.post([this] { ooms_.follow_events(); });
  return ok_status();
}

Status ContainerAdopter::adopt() {
  std::vector<containerd::Container> records;
  SHOAL_TRY(containerd_.each(kListContainers, containerd::ListContainersRequest(), kListTime,
                             [&](containerd::ListContainerMessage& message) {
                               records.push_back(std::move(*message.mutable_container()));
                             }));
  std::vector<std::vector<UniqueFd>> exec_pipes;
  exec_pipes.reserve(records.size());
  for (const containerd::Container& stored : records) {
    exec_pipes.push_back(processes_.open_output_pipes(stored.id()));
  }
  // There is no streaming call for tasks, and each slow shim delays the list by two seconds. If the
  // list is too large or too late, all states are unknown, and each task is asked for by itself.
  const auto tasks = containerd_.call(kListTasks, containerd::ListTasksRequest());
  exec_pipes.clear();
  if (!tasks && tasks.error().code == ErrorClass::kUnavailable) return tasks.error();
  const containerd::Process unknown;
  std::map<std::string_view, const containerd::Process*> listed;
  if (tasks) {
    for (const containerd::Process& task : tasks->tasks()) listed[task.id()] = &task;
  }
  records_.report_stored(records);
  std::set<std::string> ids;
  for (const containerd::Container& stored : records) {
    ids.insert(stored.id());
    adopt_one(stored, tasks ? listed[stored.id()] : &unknown);
  }
  add_placeholders(containerd_, table_, volumes_.store(), records);
  for (const std::string& id : remove_leftovers(containerd_, places_.directory, ids)) {
    // Not on this thread: a step of that container may be waiting for the adoption.
    crew_.post([this, id] { finish_removal(id); });
  }
  if (!records.empty()) log::info(kLog, "found containers count={}", records.size());
  return ok_status();
}

void ContainerAdopter::adopt_one(const containerd::Container& stored,
                                 const containerd::Process* listed) {
  auto record = unpack_record(stored);
  if (!record) {
    volumes_.note_unreadable(stored.id(), stored.spec().value());
    return log::warn(kLog, "ignored a container id={} error={}", stored.id(),
                     record.error().message);
  }
  const auto of = std::make_shared<Container>();
  of->record = std::move(*record);
  adopt_leases(of->record);
  of->made = true;
  of->project = stored_project(stored, of->spec());
  of->process = parse_oci_process(stored.spec().value());
  lifecycle::Adopt command{
      lifecycle_state_of(of->record.status()), {}, {boot_time()}, has_leases(of->record)};
  if (listed != nullptr) command.listed = lifecycle_task_of(*listed);
  if (of->record.status().renaming()) renamer_.restore_endpoint_names_later(of);
  {
    const std::lock_guard lock(table_.mutex());
    table_.add(of);
    records_.report_claims(*of);
  }
  // A container of an earlier release lacks these entries.
  if (const Status made = make_docker_entries(places_.directory, of->id()); !made) {
    log::warn(kLog, "cannot create a container's files for monitoring agents id={} error={}",
              of->id(), made.error().message);
  }
  processes_.adopt(of);
  const std::string name = of->spec().name();
  driver_.reconfigure(of);
  const Status adopted = driver_.call(of, std::move(command));
  driver_.post(of, lifecycle::ReviewNetworks{});
  if (adopted) return;
  log::warn(kLog, "waiting for a container's shim to answer id={} name={}", of->id(), name);
}

void ContainerAdopter::finish_removal(const std::string& id) {
  std::unique_lock lock(table_.mutex());
  const ContainerPtr of = table_.get(id);
  if (of == nullptr || is_placeholder(of->record)) return;
  const std::string name = of->spec().name();
  lock.unlock();
  driver_.request(of, lifecycle::FinishRemoval{}, {[id, name](const Result<int32_t>& removed) {
                    if (removed)
                      log::info(kLog, "finished removing a container id={} name={}", id, name);
                  }});
}

}  // namespace shoal::worker
