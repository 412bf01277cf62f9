// Lets Docker's client pin a service to the ID of a manager's image.
//
// The client asks /distribution for a tag's digest exactly when its user wants the tag resolved,
// and then sends NAME:TAG@DIGEST. For a manager's image, it gets the ID as a digest with an
// algorithm of its own. That digest is taken out of the spec again, and is never stored or shown.
#pragma once

#include <string>
#include <string_view>

#include "base/types/format.h"

namespace shoal::api::docker {

inline constexpr std::string_view kImageIdMarker = "@image-id:";

// Other clients ask /distribution whether a registry has an image, so they must get its answer.
inline bool resolves_only_for_services(std::string_view user_agent) {
  return user_agent.starts_with("Docker-Client/");
}

// `id` is "sha256:" and its digits.
inline std::string digest_for_image_id(std::string_view id) {
  return format("{}{}", kImageIdMarker.substr(1), id.substr(id.find(':') + 1));
}

// Removes such a digest from `image`, and returns its ID. Returns "" if `image` has none.
inline std::string take_image_id(std::string& image) {
  const size_t at = image.find(kImageIdMarker);
  if (at == std::string::npos) return "";
  std::string id = format("sha256:{}", image.substr(at + kImageIdMarker.size()));
  image.resize(at);
  return id;
}

}  // namespace shoal::api::docker
