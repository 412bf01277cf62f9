// Names of images: "busybox" is docker.io/library/busybox:latest, as everywhere. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal {

// The whole name, as containerd keeps it. kInvalidArgument, as Docker refuses it.
Result<std::string> whole_image_name(std::string_view text);

// The parts of a whole name. At least one of `tag` and `digest` is set.
struct ImageReference {
  std::string registry;    // "docker.io"
  std::string repository;  // "docker.io/library/busybox"
  std::string tag;
  std::string digest;
};
// Accepts and refuses the same texts as whole_image_name().
Result<ImageReference> parse_image_reference(std::string_view text);

// As people write it: the inverse.
std::string short_image_name(std::string_view whole);
// Whether the registry of that whole name is this host: "localhost", or a loopback address.
bool is_of_local_registry(std::string_view whole);

// Quotes a name from a user or an archive: shortened, and with unprintable bytes as \xNN.
std::string quoted_for_error(std::string_view text);

}  // namespace shoal
