// dockerd sends a login only to its registry and that registry's token service. skopeo also sends
// it to hosts that the registry names: in the challenge after a redirect of /v2/, as the address of
// an upload, and in a redirect to a subdomain. These checks make the same requests with curl first.
//
// Each fails with kPermissionDenied if the login would reach another host, and with kUnavailable if
// that is unknown. Docker Hub is not checked.
//
// Thread rule: any thread that may block.
#pragma once

#include <string>
#include <vector>

#include "containers/images/registry.h"
#include "model/container/image_name.h"

namespace shoal::worker {

// Checks a read of the image's manifest, and of the blobs with these digests.
Status check_read_keeps_login(const RegistrySettings& settings, const ImageReference& image,
                              const RegistryAccess& access,
                              const std::vector<std::string>& blobs = {});

// Checks a push by uploading one of its blobs, which is in `file`. A redirect of that blob to a
// subdomain is no error, because curl can make such a push.
enum class Pusher { kSkopeo, kCurl };
Result<Pusher> check_push_keeps_login(const RegistrySettings& settings, const ImageReference& image,
                                      const RegistryAccess& access, const std::string& digest,
                                      const std::string& file);

}  // namespace shoal::worker
