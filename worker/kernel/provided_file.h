// ProvidedFile stores what Shoal has set up in one namespace (vxlan/plan/provided.h), in the file
// RUN_DIR/interfaces/DEVICE-INODE. The file outlives the daemon, but not the host's boot.
//
// Thread rule: the reconcile loops share the file, and each has its own objects.
#pragma once

#include <string>

#include "vxlan/plan/provided.h"
#include "worker/types/state.h"

namespace shoal::worker {

class ProvidedFile {
 public:
  // Reads the file. With an empty `run_dir`, nothing is read or written.
  ProvidedFile(const std::string& run_dir, const NamespaceRef& space);

  const vxlan::Provisions& provisions() const { return known_; }
  const std::string& process() const { return process_; }  // for vxlan::Provided
  // Writes what differs from provisions(), so that another loop's changes stay. A failure is only
  // logged, because a full disk must not cost a workload its network.
  void store(const vxlan::Provisions& provisions);
  void add(vxlan::Provisions provisions);

 private:
  std::string path_;
  std::string process_;
  vxlan::Provisions known_;
};

}  // namespace shoal::worker
