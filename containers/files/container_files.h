// ContainerFiles reads and writes the files of one container, whether it runs or not. The container
// is neither started nor removed while this object exists (copy_gate.h).
//
// Every path resolves inside the container's root (base/tar/confined.h).
//
// Thread rule: one thread. The calls block.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>

#include "base/runtime/unique_fd.h"
#include "base/tar/extract.h"
#include "base/tar/pack.h"
#include "base/types/time.h"
#include "containers/files/layer_changes.h"
#include "proto/archives.pb.h"

namespace shoal::worker {

struct Container;

class ContainerFiles {
 public:
  // While a start or a removal waits, a copy is cancelled if its client has neither sent nor read
  // for kMaxStall, and after kMaxDelay in any case.
  static constexpr std::chrono::seconds kMaxStall{3};
  static constexpr std::chrono::seconds kMaxDelay{15};

  struct Context {
    std::string reference;  // how the caller named the container
    std::vector<containerd::Mount> rootfs;
    std::optional<tar::Owner> user;  // if the container has one
    std::stop_token stopping;
    std::function<void(const char* action)> emit;
  };

  // FileAccess::open() calls this with the turn held.
  ContainerFiles(std::shared_ptr<Container> of, Context context);
  ~ContainerFiles();
  ContainerFiles(const ContainerFiles&) = delete;
  ContainerFiles& operator=(const ContainerFiles&) = delete;

  // Returns an error if the copy must end. `stalled` is how long it has waited for its client.
  Status check(Duration stalled) const;

  Result<archives::PathStat> stat(const std::string& path) const;
  // `begin` is called before the first chunk.
  Status pack(const std::string& path, const std::function<Status(archives::PathStat)>& begin,
              const tar::Sink& sink) const;
  Status pack_root(const tar::Sink& sink) const;
  Status extract(const archives::PutArchiveRequest& request) const;
  // This is the only call that does not need the container's mounts.
  Status list_changes(const ChangeSink& sink) const;

 private:
  int root() const;
  Result<UniqueFd> open_path(const std::string& path, bool directory) const;
  Result<archives::PathStat> stat_of(const UniqueFd& file, const std::string& path) const;

  const std::shared_ptr<Container> of_;
  const Context context_;
};

}  // namespace shoal::worker
