// Asks root's credential helpers for the login that skopeo would get from them. Shoal needs it only
// to see where a registry redirects requests that carry it (login_guard.h).
//
// Thread rule: any thread that may block.
#pragma once

#include "containers/images/registry.h"
#include "model/container/image_name.h"

namespace shoal::worker {

// The result is empty if no helper has a login, or if skopeo would take one from a file instead.
// It is an error if a helper does not answer within `time`.
Result<containers::RegistryAuth> helper_login(const ImageReference& image, Duration time,
                                              const std::stop_token& stop);

}  // namespace shoal::worker
