// Registries talks to image registries through skopeo, with the daemon's settings and a caller's
// credentials. Pulls and lookups go through RegistryReader, which spares most of these calls.
//
// skopeo reads private CAs from /etc/docker/certs.d and /etc/containers/certs.d, and enforces the
// host's policy.json. Credentials reach it in an in-memory file, never on its command line or on
// disk. Errors have the classes of registry_errors.h: kNotFound, kUnauthenticated and kUnavailable
// (unreachable, or out of time) above all.
//
// Thread rule: any thread that may block.
#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "base/types/time.h"
#include "containers/images/document_cache.h"
#include "containers/images/mirror_health.h"
#include "containers/images/registry_settings.h"
#include "containers/oci/image_config.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

struct RegistryAccess {
  // These credentials are not sent if their `server` names another registry.
  containers::RegistryAuth auth;
  // Allows plain HTTP and any certificate, even if the settings do not.
  bool insecure = false;
  // The limit for one call of a Registries method.
  Duration timeout = std::chrono::seconds(90);
  std::stop_token stop;
  // The platform to pull. Without one, a manifest list yields the host's.
  std::optional<ImagePlatform> platform{};
};

// Returns the credentials of `access` if they are meant for `host`, and otherwise empty ones.
containers::RegistryAuth credentials_for(const std::string& host, const RegistryAccess& access);
bool has_credentials(const containers::RegistryAuth& auth);

struct ImageDownload {
  std::string reference;
  std::string manifest_type;  // of the image's own manifest
  std::string directory;
  bool check_policy = true;
  std::vector<std::string> sample_blobs{};  // These digests show where the registry redirects.
};

struct ResolvedImage {
  std::string digest;  // of the manifest list, or of the manifest if there is no list
  std::vector<ImagePlatform> platforms;
  std::string media_type{};  // of the document that `digest` names, as is the size
  size_t size = 0;
};

class Registries {
 public:
  explicit Registries(RegistrySettings settings) : settings_(std::move(settings)) {}

  const RegistrySettings& settings() const { return settings_; }
  // Returns the settings for reading from `host`. It may have to wait for a mirror.
  RegistrySettings settings_for(const std::string& host, const RegistryAccess& access) const;
  DocumentCache& documents() const { return documents_; }

  // Checks that `server`, in any form that registry_host() takes, accepts the credentials.
  Status check_login(const std::string& server, const RegistryAccess& access) const;

  // Returns the manifest or manifest list that `reference` names, byte for byte.
  Result<std::string> manifest(const std::string& reference, const RegistryAccess& access) const;
  // Returns the configuration `id` of the image whose own manifest `reference` names.
  Result<std::string> config(const std::string& reference, const std::string& id,
                             const RegistryAccess& access) const;
  // Downloads this host's image to `directory`/blobs/sha256, except for the blobs that already
  // have a file there. Incomplete blobs are in `directory`/layout. `keep_going` is called about
  // five times a second, and ends the download by returning false.
  Status download(const ImageDownload& image, const RegistryAccess& access,
                  const std::function<bool()>& keep_going) const;
  // Pushes the image in `directory`, which has its manifest.json and each blob under the hex digits
  // of its digest. Returns the digest of the manifest that the registry got, which differs if
  // skopeo compressed a layer.
  Result<std::string> upload(const std::string& directory, const std::string& reference,
                             const RegistryAccess& access) const;
  // Returns the tags of the repository that `reference` names.
  Result<std::vector<std::string>> tags(const std::string& reference,
                                        const RegistryAccess& access) const;

 private:
  // Runs skopeo with `arguments`, which start with its subcommand. `guard` makes a check of
  // login_guard.h.
  Result<std::string> skopeo(const std::string& host, std::vector<std::string> arguments,
                             const RegistryAccess& access, const std::function<Status()>& guard,
                             const std::function<bool()>& keep_going = {}) const;

  RegistrySettings settings_;
  mutable DocumentCache documents_;
  mutable MirrorHealth mirrors_;
};

}  // namespace shoal::worker
