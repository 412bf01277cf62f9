// IdFile is the file of --cidfile. It is created before the container, so that a file that exists
// stops the command early, and it is removed again unless it receives an ID.
#pragma once

#include <cstdio>
#include <string>

#include "base/types/result.h"

namespace shoal::cli {

class IdFile {
 public:
  IdFile() = default;
  IdFile(const IdFile&) = delete;
  IdFile& operator=(const IdFile&) = delete;
  ~IdFile();

  Status open(const std::string& path);
  // It does nothing if no file is open.
  Status write(const std::string& id);

 private:
  std::string path_;
  std::FILE* file_ = nullptr;
};

}  // namespace shoal::cli
