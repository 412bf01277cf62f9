#include "cli/client/containers/id_file.h"

#include <cerrno>
#include <cstring>
#include <utility>

namespace shoal::cli {

IdFile::~IdFile() {
  if (file_ == nullptr) return;
  std::fclose(file_);
  std::remove(path_.c_str());
}

Status IdFile::open(const std::string& path) {
  path_ = path;
  file_ = std::fopen(path.c_str(), "wxe");
  if (file_ != nullptr) return ok_status();
  if (errno != EEXIST) {
    return invalid_argument("cannot create the container ID file " + path + ": " +
                            std::strerror(errno));
  }
  return already_exists("the container ID file " + path +
                        " exists, and may belong to another container: choose a new path");
}

Status IdFile::write(const std::string& id) {
  if (file_ == nullptr) return ok_status();
  const bool written = std::fputs(id.c_str(), file_) >= 0;
  if (std::fclose(std::exchange(file_, nullptr)) == 0 && written) return ok_status();
  return internal_error("cannot write the ID of container " + id + " to " + path_ + ": " +
                        std::strerror(errno));
}

}  // namespace shoal::cli
