// Extracts a tar archive in constant memory. The archive and the destination may both be hostile.
//
// Nothing outside the root changes (confined.h). A name with ".." is refused with kInvalidArgument.
// A file gets its name only when it is complete, and no existing file is ever opened for writing.
// The entries before an error stay.
//
// Thread rule: any thread. The call blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/tar/reader.h"

namespace shoal::tar {

struct Owner {
  uint32_t uid = 0;
  uint32_t gid = 0;
};

struct ExtractOptions {
  // The destination: an existing directory in the root, whose path has no links.
  std::string directory = "/";
  // In a container, links resolve inside the root, and a link that climbs above the root is
  // refused. Elsewhere no link is followed, and a device is refused.
  bool is_container = false;
  // Refuses to replace a directory with a non-directory, or the reverse.
  bool keep_types = false;
  // Without this, files belong to the caller and lose their set-ID bits and capabilities.
  bool set_owners = false;
  std::optional<Owner> owner;  // replaces the owners in the archive
  // If `old_top` is not empty, every name must begin with that component, which is removed.
  // `new_top` is then put before every name.
  std::string old_top;
  std::string new_top;
  // Called for each file, link and directory with the size of its content, before that is written.
  // An error ends the extraction.
  std::function<Status(uint64_t bytes)> admit;
};

Status extract(int root, const Source& source, const ExtractOptions& options);

}  // namespace shoal::tar
