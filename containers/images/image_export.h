// Copies images out of containerd: into a tar archive, or to a registry.
//
// A lease holds the content meanwhile, so removing an image does not disturb its transfer. Layers
// pass through memory one chunk at a time.
//
// Thread rule: any thread that may block.
#pragma once

#include <functional>
#include <stop_token>

#include "containers/images/archive_writer.h"
#include "containers/images/images.h"
#include "proto/images.pb.h"

namespace shoal::worker {

// Writes an archive that is an OCI image layout and also has the manifest.json of `docker save`.
// Nothing is written unless every image exists.
Status save_images(Images& store, const images::SaveImagesRequest& request, const ByteSink& sink);

// Needs as much space in the work directory as the largest image takes. Fails as Registries does.
Status push_image(Images& store, const images::PushImageRequest& request,
                  const std::function<void(const images::PushProgress&)>& report,
                  const std::stop_token& stop);

}  // namespace shoal::worker
