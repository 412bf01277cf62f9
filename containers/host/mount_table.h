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
    std::string type{};  // such as "ext4" or "fuse.sshfs"
  };

  explicit MountTable(const std::string& mountinfo);

  const std::vector<Entry>& entries() const { return entries_; }
  // `path` is clean and has no symbolic links. It is returned unchanged if no mount covers it.
  std::string locate(const std::string& path) const;
  // Returns true if other hosts can mount the files at such a path too. A root file system is the
  // host's own, even on NFS.
  bool is_on_network_file_system(const std::string& path) const;

 private:
  const Entry* covering(const std::string& path) const;

  std::vector<Entry> entries_;
};

// Returns true if the location or clean path `inner` is `outer`, or lies below it.
bool lies_within(const std::string& inner, const std::string& outer);

}  // namespace shoal::worker
