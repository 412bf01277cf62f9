// Pushes an image with curl, to a registry that would make skopeo pass the login on
// (login_guard.h). Unlike skopeo, it uploads the layers as they are stored, without compressing
// them.
//
// Thread rule: any thread that may block.
#pragma once

#include <string>

#include "containers/images/registry.h"
#include "model/container/image_name.h"

namespace shoal::worker {

// `directory` is as for Registries::upload(). Returns the manifest's digest.
Result<std::string> upload_with_curl(const RegistrySettings& settings, const ImageReference& image,
                                     const RegistryAccess& access, const std::string& directory);

}  // namespace shoal::worker
