// StateFiles holds the small files that production code reads and writes by their paths.
// link_hooks.cc sends the calls for these paths here.
#pragma once

#include <map>
#include <string>

#include "tests/sim/cluster/fakes/device.h"

namespace shoal::cluster_sim {

class StateFiles {
 public:
  using Contents = std::map<std::string, std::string>;  // by path

  // The directory exists for as long as this object does.
  StateFiles(std::string directory, Contents& contents, const Device& disk);
  ~StateFiles();
  StateFiles(const StateFiles&) = delete;
  StateFiles& operator=(const StateFiles&) = delete;

  // Returns null if the path is in no simulated directory.
  static StateFiles* holding(const std::string& path);

  Result<std::string> read(const std::string& path) const;
  Status write(const std::string& path, std::string_view content);
  Status remove(const std::string& path);

 private:
  const std::string directory_;
  Contents& contents_;
  const Device& disk_;
};

}  // namespace shoal::cluster_sim
