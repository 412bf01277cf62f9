#include "worker/tasks/task_runtime.h"

#include <filesystem>
#include <mutex>
#include <thread>
#include <utility>

#include "containers/engine/containers.h"
#include "containers/engine/layer_handover.h"
#include "containers/engine/leftovers.h"
#include "containers/host/bind_source.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container.h"
#include "model/container/project.h"
#include "worker/tasks/anonymous_volumes.h"
#include "worker/tasks/shared_binds.h"

namespace shoal::worker {
namespace {

Status mount_slot_volumes(Containers& containers, containers::ContainerSpec& spec) {
  if (!spec.has_slot_volumes()) return ok_status();
  const Images::Found image = SHOAL_TRY(containers.images().find_for(spec));
  SHOAL_TRY(containers.table().ready());
  containers::ContainerSpec last;
  {
    const std::lock_guard lock(containers.table().mutex());
    const ContainerPtr found = containers.table().get(spec.slot_volumes().last_container());
    if (found != nullptr) last = found->spec();
  }
  containers::ContainerSpec with_image = spec;
  SHOAL_TRY(add_image_volumes(*image.config, with_image));
  name_slot_volumes(with_image, last, spec);
  return ok_status();
}

Result<std::string> make_container(Containers& containers, containers::ContainerSpec spec,
                                   const manager::CopyOrders& orders) {
  SHOAL_TRY(mount_slot_volumes(containers, spec));
  SHOAL_TRY(find_shared_binds(spec));
  // As in Swarm, such a task is rejected before it has a container. Only the start knows which
  // sockets stand for Docker's, and need not exist.
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.type() != "bind" || mount.make_source()) continue;
    if (binds_docker_directory(mount)) continue;  // Creating the container checks this source.
    if (mount.source().find(".sock") != std::string::npos) continue;
    const Status exists = check_bind_source(mount.source());
    if (exists) continue;
    Error error = exists.error();
    if (spec.labels().contains(kComposeProjectLabel)) {
      error.message += ": restore the path, or deploy the project from its new place";
    }
    return error;
  }
  SHOAL_TRY(containers.table().ready());
  SHOAL_TRY(containers.volumes().copies().admit(spec, orders, CopyMarks::Phase::kCreate));
  containers::CreateRequest create;
  *create.mutable_spec() = std::move(spec);
  const auto created = SHOAL_TRY(containers.create(create));
  return created.container().id();
}

// Each container has a directory that is named after its ID.
bool may_have_containers(const std::string& directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    if (is_container_id(it->path().filename().native())) return true;
  }
  return error && error != std::errc::no_such_file_or_directory;
}

Result<std::vector<ContainerNews>> follow_containers(ContainerTable& table,
                                                     ContainerTable::Listener listener) {
  auto all = table.follow(std::move(listener));
  if (all) {
    for (ContainerNews& each : *all) recover_shared_binds(each.container);
    return all;
  }
  Error error = all.error();
  error.code =
      may_have_containers(table.directory()) ? ErrorClass::kUnavailable : ErrorClass::kNotFound;
  return error;
}

class ContainerTaskRuntime final : public TaskRuntime {
 public:
  ContainerTaskRuntime(Containers& containers, ImageSupply& supply)
      : containers_(containers), supply_(supply) {}

  size_t cpus() const override { return std::thread::hardware_concurrency(); }
  void follow(ContainerTable::Listener listener, Listed done) override {
    run(std::move(done),
        [listener](Containers& all) { return follow_containers(all.table(), listener); });
  }
  void fetch(TaskImage image, Done done) override {
    run(std::move(done),
        [image, &supply = supply_](Containers&) { return fetch_task_image(supply, image); });
  }
  void find(TaskImage image, Done done) override {
    run(std::move(done), [image](Containers& all) { return find_task_image(all.images(), image); });
  }
  void create(containers::ContainerSpec spec, manager::CopyOrders orders, Done done) override {
    run(std::move(done), [spec = std::move(spec), orders = std::move(orders)](Containers& all) {
      return make_container(all, spec, orders);
    });
  }
  void start(std::string id, std::vector<std::string> earlier, manager::CopyOrders orders,
             ExpandFiles files, MayRun may_run, Done done) override {
    run(std::move(done), [=](Containers& all) -> Result<std::string> {
      containers::StartRequest request;
      request.set_container(id);
      const std::vector<GivenFile> expanded = SHOAL_TRY(files());
      // The start checks this too, but it would record each attempt of a waiting task as a failure.
      const ContainerPtr of = SHOAL_TRY(all.table().find(id));
      std::unique_lock lock(all.table().mutex());
      const containers::ContainerSpec spec = of->spec();
      lock.unlock();
      SHOAL_TRY(all.volumes().copies().admit(spec, orders, CopyMarks::Phase::kStart));
      SHOAL_TRY(all.writers().admit(of));
      Containerd& client = all.images().containerd();
      const Result<std::string> source = take_layer(client, all.table(), of, earlier);
      if (!source) {
        all.writers().release(of);
        return source.error();
      }
      if (const auto started = all.start(request, expanded, may_run); !started) {
        all.writers().release(of);
        return_layer(client, all.table(), of, *source);
        return started.error();
      }
      return std::string();
    });
  }
  void stop(std::string id, Done done) override {
    run(std::move(done), [id](Containers& all) -> Result<std::string> {
      containers::StopRequest request;
      request.set_container(id);
      SHOAL_TRY(all.stop(request));
      return std::string();
    });
  }
  void remove(std::string id, Done done) override {
    run(std::move(done), [id](Containers& all) -> Result<std::string> {
      containers::RemoveRequest request;
      request.set_container(id);
      request.set_force(true);
      request.set_volumes(true);
      SHOAL_TRY(all.remove(request));
      return std::string();
    });
  }
  void abandon(std::string id, bool keep_container, Done done) override {
    run(std::move(done), [id, keep_container](Containers& all) -> Result<std::string> {
      SHOAL_TRY(all.abandon_task(id, keep_container));
      return std::string();
    });
  }

 private:
  template <typename Callback, typename Work>
  void run(Callback done, Work work) {
    containers_.crew().post([&all = containers_, done = std::move(done), work = std::move(work)] {
      auto result = work(all);
      if (!all.is_stopping()) done(std::move(result));
    });
  }

  Containers& containers_;
  ImageSupply& supply_;
};

}  // namespace

std::unique_ptr<TaskRuntime> make_task_runtime(Containers& containers, ImageSupply& supply) {
  return std::make_unique<ContainerTaskRuntime>(containers, supply);
}

}  // namespace shoal::worker
