#include "containers/writers/writer_guard.h"

#include <algorithm>

#include "containers/containerd/task_calls.h"
#include "containers/host/bind_source.h"
#include "containers/images/images.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container.h"
#include "containers/table/container_record.h"
#include "containers/volumes/real_mounts.h"
#include "containers/volumes/volumes.h"
#include "containers/writers/writer_rules.h"
#include "model/container/project.h"
#include "model/project_services.h"
#include "model/services.h"

namespace shoal::worker {
namespace {

std::string storage_path_of(const containers::Mount& mount, const Volumes& volumes) {
  if (mount.type() == "bind") return bind_source_of(mount);
  const Result<containers::Volume> volume = volumes.find(mount.source());
  if (volume && volume->plugin().empty()) {
    VolumeOptions options(volume->options().begin(), volume->options().end());
    const bool binds = options["o"].find("bind") != std::string::npos;
    if (binds && options["device"].starts_with('/')) return options["device"];
  }
  return volumes.path_of(mount.source());
}

// A process that was read back from an OCI spec begins with the init.
std::vector<std::string> command_without_init(const std::vector<std::string>& args) {
  const auto dashes = std::ranges::find(args, "--");
  if (dashes == args.end() || args.front() != "/sbin/docker-init") return args;
  return {dashes + 1, args.end()};
}

// The caller holds the table's lock.
StorageWriter describe_writer(const Container& container) {
  const auto label = [&labels = container.spec().labels()](const char* key) {
    return labels.contains(key) ? labels.at(key) : std::string();
  };
  StorageWriter out;
  out.name = container.spec().name();
  out.unreadable = is_placeholder(container.record);
  out.exited = container.record.status().state() == containers::ContainerStatus::EXITED;
  const std::string one_off = label("com.docker.compose.oneoff");
  const size_t dot = out.name.rfind('.');  // A task's name is SERVICE.SLOT.ID.
  if (container.is_task() || (out.unreadable && dot != std::string::npos &&
                              manager::TaskId::parse(out.name.substr(dot + 1)).ok())) {
    out.kind = StorageWriter::Kind::kTask;
    out.slot = out.name.substr(0, dot);
    out.project = label(kStackLabel);
    out.service = out.unreadable ? out.slot.substr(0, out.slot.rfind('.'))
                                 : label("com.docker.swarm.service.name");
    out.service_id = label("com.docker.swarm.service.id");
  } else if (!one_off.empty() && !container.project.empty()) {
    out.kind = one_off == "True" ? StorageWriter::Kind::kOneOff : StorageWriter::Kind::kCompose;
    out.project = label(kComposeProjectLabel);
    out.service = manager::project_service_name(out.project, label(manager::kServiceKeyLabel));
  }
  out.command = command_without_init(container.process.args);
  out.env = container.process.env;
  std::erase_if(out.env, [](const std::string& each) {
    return each.starts_with("HOSTNAME=") || each.starts_with("TERM=");
  });
  std::ranges::sort(out.env);
  return out;
}

struct OtherWriter {
  ContainerPtr container;
  StorageWriter writer;
  bool admitted = false;  // It may be about to get a process.
};

// Returns the other containers with writable storage that may have a process.
std::vector<OtherWriter> other_writers(const ContainerTable& table, const ContainerPtr& of) {
  std::vector<OtherWriter> out;
  const std::lock_guard lock(table.mutex());
  for (const auto& [id, other] : table.all()) {
    const bool may_run =
        other->admitted || other->is_running() || !other->settled || is_placeholder(other->record);
    if (other == of || !may_run || !writes_storage(other->spec())) continue;
    out.push_back({other, describe_writer(*other), other->admitted});
  }
  return out;
}

}  // namespace

Status WriterGuard::admit(const ContainerPtr& of) {
  std::unique_lock lock(table_.mutex());
  if (of->admitted || !writes_storage(of->spec())) return ok_status();
  StorageWriter starting = describe_writer(*of);
  if (starting.kind == StorageWriter::Kind::kPlain) return ok_status();
  of->admitted = true;
  lock.unlock();
  Status allowed = check(of, std::move(starting));
  if (!allowed) release(of);
  return allowed;
}

void WriterGuard::release(const ContainerPtr& of) {
  const std::lock_guard lock(table_.mutex());
  of->admitted = false;
}

Status WriterGuard::check(const ContainerPtr& of, StorageWriter starting) {
  SHOAL_TRY(table_.ready());  // A restart policy may get here during the adoption.
  std::vector<OtherWriter> others = other_writers(table_, of);
  const bool is_task = starting.kind == StorageWriter::Kind::kTask;
  const auto is_foreign_task = [&starting](const StorageWriter& other) {
    return other.kind == StorageWriter::Kind::kTask &&
           (other.unreadable || other.service_id != starting.service_id);
  };
  std::set<std::string> names;
  if (!is_task) names.insert(starting.service);
  for (const OtherWriter& other : others) {
    if (is_foreign_task(other.writer)) names.insert(other.writer.service);
  }
  // Without an answer, only what runs on this host counts.
  const Result<ServiceLookup::Services> services =
      names.empty() || !services_.find ? Result<ServiceLookup::Services>(unavailable("not asked"))
                                       : services_.find(names);
  for (auto& [container, running, admitted] : others) {
    if (services && is_foreign_task(running)) {
      const auto service = services->find(running.service);
      running.service_removed = service == services->end() ||
                                (!running.unreadable && service->second.id != running.service_id);
    }
    if (!may_be_second_writer(starting, running)) continue;
    const Result<uint32_t> pid = find_live_pid(containerd_, container->id());
    if (pid && *pid == 0 && !admitted) continue;
    if (starting.storage.empty()) locate_storage(of, 0, starting);
    locate_storage(container, pid ? *pid : 0, running);
    SHOAL_TRY(check_second_writer(starting, running));
  }
  if (is_task || !services || !services->contains(starting.service)) return ok_status();
  return check_deployed(of, starting, services->at(starting.service));
}

// The service may run on another node, or be between two tasks.
Status WriterGuard::check_deployed(const ContainerPtr& of, const StorageWriter& starting,
                                   const ServiceLookup::Service& service) {
  const bool one_off = starting.kind == StorageWriter::Kind::kOneOff;
  if (service.stack != starting.project || (one_off && !service.runs)) return ok_status();
  const Result<containers::ContainerSpec> spec = services_.inspect(service.id);
  if (spec ? !writes_storage(*spec) : spec.error().code == ErrorClass::kNotFound)
    return ok_status();
  if (one_off) {
    // Without the managers, the image's command stands for the server's.
    const Result<Images::Found> image = images_.find(of->record.image_digest());
    const Result<OciProcess> server = process_of(spec ? *spec : containers::ContainerSpec(),
                                                 image ? *image->config : ImageConfig());
    if (!server || command_without_init(server->args) != starting.command) return ok_status();
  }
  return service_is_deployed(starting, starting.service);
}

// A path may have been renamed or may lead elsewhere by now, so the mounts of a process come first.
void WriterGuard::locate_storage(const ContainerPtr& of, uint32_t pid,
                                 StorageWriter& writer) const {
  std::unique_lock lock(table_.mutex());
  const auto mounts = of->spec().mounts();
  lock.unlock();
  const HostLocations host;
  const MountTable mounted = mounts_of_process(pid);
  for (const containers::Mount& mount : mounts) {
    if (!is_writable_storage(mount)) continue;
    std::string path = storage_path_of(mount, volumes_);
    // Only the name identifies a volume whose files a plugin or a device has yet to provide.
    const bool is_volume = path.starts_with(table_.directory() + "/volumes/");
    const std::string target = clean_path(mount.target());
    const bool is_mounted = target != "/" && std::ranges::count(mounted.entries(), target,
                                                                &MountTable::Entry::point) != 0;
    if (is_volume || !is_mounted) {
      writer.storage.push_back(
          {host.locate(path.append("/").append(mount.subpath())), mount.anonymous()});
    } else {
      writer.storage.push_back({mounted.locate(target), mount.anonymous()});
    }
  }
}

}  // namespace shoal::worker
