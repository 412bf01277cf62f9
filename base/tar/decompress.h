// Recognizes and undoes the compressions that Docker accepts: gzip, bzip2, xz and zstd.
#pragma once

#include "base/tar/reader.h"

namespace shoal::tar {

// Input that is not compressed passes unchanged. A stream that needs more than 128 MiB of memory is
// refused with kInvalidArgument.
Result<Source> decompressed(Source source);

}  // namespace shoal::tar
