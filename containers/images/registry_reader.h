// RegistryReader reads one image from its registry with as few GET requests for manifests as it
// can, because Docker Hub meters those. A HEAD request finds the digest, and each document is then
// fetched at most once.
//
// It uses RegistryHttp. skopeo takes over where the host's rules need it (registry_rules.h), and
// after any failure except status 429 or too large an answer, so errors are those of Registries. It
// cannot resume a layer, so a download stays with RegistryHttp while the registry is away.
//
// Thread rule: one thread that may block.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "containers/images/registry.h"
#include "containers/images/registry_http.h"

namespace shoal::worker {

class RegistryReader {
 public:
  // Each call takes at most `access.timeout`, and all of them together at most `total`.
  static Result<RegistryReader> open(const Registries& registries, const std::string& reference,
                                     const RegistryAccess& access, Duration total);

  // Describes the manifest or manifest list that the reference names.
  Result<Blob> target();
  // Returns the manifest or manifest list with that digest, byte for byte.
  Result<std::string> manifest(const std::string& digest);
  // Returns the configuration of the image that has this manifest.
  Result<std::string> config(const std::string& manifest_text);

  // Is true if the host's policy may reject the image, so that even an image whose layers are all
  // here needs a download().
  bool needs_policy_check() const { return needs_policy_check_; }
  // Downloads `layers` of the image with this manifest, as Registries::download() does. Returns the
  // digest of the manifest that they belong to. It differs if skopeo, which checks the policy for
  // the name that the user gave, found another image under that name. If the registry has a
  // layer with another size, this corrects it and fails with kUnavailable.
  Result<std::string> download(const std::string& manifest_text, std::vector<Blob>& layers,
                               const std::string& directory,
                               const std::function<bool()>& keep_going);

 private:
  RegistryReader(const Registries& registries, ImageReference image, RegistryAccess access,
                 Duration total);

  RegistryAccess limited(Duration timeout) const;
  // Returns nothing if skopeo has to make the request.
  Result<std::optional<RegistryAnswer>> try_http(const RegistryRequest& request);
  // An empty digest means the tag.
  Result<std::string> fetch_manifest(const std::string& digest);
  std::string name_with(const std::string& digest) const;

  const Registries* registries_;
  ImageReference image_;
  RegistryAccess access_;
  std::chrono::steady_clock::time_point deadline_;
  std::optional<RegistryHttp> http_;
  int failures_while_up_ = 0;  // of downloads, since the registry was last away
  bool needs_policy_check_ = false;
  bool uses_hosts_login_ = false;  // skopeo finds it in every store, and spends its quota.
  std::optional<Blob> target_;
};

// `reference` is an image's name as a user writes it. Takes at most `access.timeout`.
Result<ResolvedImage> resolve_image(const Registries& registries, const std::string& reference,
                                    const RegistryAccess& access);
// As resolve_image(), but only describes the manifest or manifest list.
Result<Blob> describe_target(const Registries& registries, const std::string& reference,
                             const RegistryAccess& access);

}  // namespace shoal::worker
