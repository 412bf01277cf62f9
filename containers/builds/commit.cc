#include "containers/builds/commit.h"

#include "containers/containerd/task_calls.h"
#include "containers/files/container_files.h"
#include "containers/host/host_files.h"
#include "containers/table/emit_event.h"
#include "model/settings/container_json.h"

namespace shoal::worker {
namespace {

Result<Blob> store_changes(Containers& runtime, const std::string& id, ImageWriter& writer) {
  // This keeps the container from being started or removed.
  const auto files = SHOAL_TRY(runtime.files().open(id, false));
  return writer.store_changes(SHOAL_TRY(snapshot_mounts(runtime.images().containerd(), id)));
}

Result<Blob> store_changes_paused(Containers& runtime, const std::string& id, ImageWriter& writer) {
  containers::PauseRequest pause;
  pause.set_container(id);
  const auto paused = runtime.pause(pause);
  // A container that does not run or is already paused is a conflict, and stays as it is.
  if (!paused && paused.error().code != ErrorClass::kConflict) return paused.error();
  Result<Blob> layer = store_changes(runtime, id, writer);
  if (!paused) return layer;
  containers::UnpauseRequest unpause;
  unpause.set_container(id);
  const auto resumed = runtime.unpause(unpause);
  if (resumed || resumed.error().code == ErrorClass::kConflict) return layer;
  return resumed.error().wrap("cannot unpause the container after its commit");
}

}  // namespace

Result<images::CommitContainerResponse> commit_container(
    Containers& runtime, const images::CommitContainerRequest& request) {
  std::vector<std::string> names;
  if (!request.name().empty()) names.push_back(SHOAL_TRY(new_tag_name(request.name())));
  containers::InspectRequest inspect;
  inspect.set_container(request.container());
  const containers::Container container = SHOAL_TRY(runtime.reports().inspect(inspect)).container();
  Images& store = runtime.images();
  const auto writer = SHOAL_TRY(store.new_writer());
  const auto base = store.hold_layers(container.image_digest(), *writer);
  if (!base) return base.error().wrap("cannot read the image of " + container.spec().name());
  const std::string base_config = SHOAL_TRY(store.containerd().read_blob(base->config));
  ImageCommit commit{.configs = {settings::write_container(container).json(), request.config()},
                     .changes = {request.changes().begin(), request.changes().end()},
                     .author = request.author(),
                     .comment = request.comment(),
                     .created = to_rfc3339({wall_now()}),
                     .diff_id = digest_of("")};
  // A mistake in a change is reported before the container is paused.
  SHOAL_TRY(render_committed_config(base_config, commit));
  const Blob layer =
      SHOAL_TRY(request.no_pause() ? store_changes(runtime, container.id(), *writer)
                                   : store_changes_paused(runtime, container.id(), *writer));
  commit.diff_id = layer.digest;
  std::vector<BlobFile> layers;
  for (const Blob& blob : base->layers) layers.push_back({"", blob});
  layers.push_back({"", layer});
  const std::string config = SHOAL_TRY(render_committed_config(base_config, commit));
  images::CommitContainerResponse response;
  response.set_image_id(SHOAL_TRY(store.create(*writer, config, layers, names)));
  emit_event(container, "commit",
             {{"comment", request.comment()},
              {"imageID", response.image_id()},
              {"imageRef", request.name()}});
  return response;
}

}  // namespace shoal::worker
