// MountTable tells which files a path or a mount shows, from a mountinfo file of /proc. Pure.
//
// A location is a file system's device number and a path in it, such as "8:1/srv/data". It is the
// same in every mount namespace, and the location of a mount follows a renamed directory.
#pragma once

#include <string>
#include <vector>

namespace shoal::worker {

class MountTable {
 public:
  struct Entry {
    std::string point;
    std::string location;
    bool read_only = false;
  };

  explicit MountTable(const std::string& mountinfo);

  const std::vector<Entry>& entries() const { return entries_; }
  // `path` is clean and has no symbolic links. It is returned unchanged if no mount covers it.
  std::string locate(const std::string& path) const;

 private:
  std::vector<Entry> entries_;
};

// Returns true if the location or clean path `inner` is `outer`, or lies below it.
bool lies_within(const std::string& inner, const std::string& outer);

}  // namespace shoal::worker
