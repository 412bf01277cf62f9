// The files of a bug report, and the archive that holds them.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal::diagnose::bugreport {

struct ReportFile {
  std::string name;             // a relative path in ASCII
  Result<std::string> content;  // An error says why the file could not be collected.
};

// Returns a gzip-compressed tar archive of the files that have content, below `directory`.
Result<std::string> pack_report(const std::string& directory, const std::vector<ReportFile>& files,
                                WallTime time);

}  // namespace shoal::diagnose::bugreport
