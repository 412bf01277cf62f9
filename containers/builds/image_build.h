// Builds an image with buildah, which never talks to a registry.
//
// The daemon finds or pulls each base image as it does for a container, copies it into buildah's
// store, and names it by its ID in a copy of the Dockerfile. Logins, mirrors, insecure registries
// and the host's policy therefore apply as they do to any pull. The result moves into containerd.
//
// The RUN steps share a network namespace that is attached to one of Shoal's networks. Only this
// process holds it, so its endpoint goes away if the daemon is killed.
//
// Thread rule: any thread that may block.
#pragma once

#include <stop_token>
#include <string>

#include "containers/builds/buildah.h"
#include "containers/images/images.h"
#include "containers/network/network_calls.h"

namespace shoal::worker {

// Fails with kInvalidArgument if the options exceed a limit. build_image() calls this first.
Status check_build_request(const images::BuildImageRequest& request);

// Returns the image's ID. `output` is not called before the context has been read.
Result<std::string> build_image(Images& store, Buildah& buildah, const NetworkCalls& networks,
                                const images::BuildImageRequest& request, const BuildOutput& output,
                                const std::stop_token& stop);

}  // namespace shoal::worker
