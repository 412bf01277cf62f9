// Pulls one image from its registry into containerd.
//
// The registry is first asked for the image's digest. The manifest and the configuration are
// fetched only if the host lacks them, and they show which layers it lacks. skopeo skips a blob
// that has a file at its destination, so every other layer gets an empty sparse file there.
//
// Thread rule: any thread that may block.
#pragma once

#include <functional>

#include "containers/images/image_writer.h"
#include "containers/images/registry.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

class Images;

using PullReport = std::function<void(const containers::PullProgress&)>;

// Stores and unpacks the image's layers, and leaves it to the caller to record the image. Reports
// every step but DONE. Fails as Registries does, and with kNotFound if a manifest list has no image
// for the wanted platform.
Result<ImageDocuments> pull_layers(Images& store, const RegistryAccess& access,
                                   const std::string& reference, ImageWriter& writer,
                                   const PullReport& report);

}  // namespace shoal::worker
