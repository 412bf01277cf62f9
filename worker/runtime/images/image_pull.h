// Pulls one image from its registry into containerd.
//
// The manifest and the configuration come first, to see which layers the host lacks. skopeo skips
// a blob that has a file at its destination, so every other layer gets an empty sparse file there.
// The download names the image as the user did, because policy.json may have rules for a tag.
//
// Thread rule: any thread that may block.
#pragma once

#include <functional>

#include "proto/containers.pb.h"
#include "worker/runtime/images/image_writer.h"
#include "worker/runtime/images/registry.h"

namespace shoal::worker {

using PullReport = std::function<void(const containers::PullProgress&)>;

// Stores and unpacks the image's layers, and leaves it to the caller to record the image. Reports
// every step but DONE. Fails as Registries does, and with kNotFound if a manifest list has no image
// for the wanted platform.
Result<ImageDocuments> pull_layers(const Registries& registries, const RegistryAccess& access,
                                   const std::string& reference, ImageWriter& writer,
                                   const PullReport& report);

}  // namespace shoal::worker
