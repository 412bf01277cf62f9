// Lifecycle is the interface through which the backend changes and reads the node's membership in a
// cluster. node::Node implements it, because these calls start and stop the daemon's parts.
//
// Thread rule: any thread; `done` is called once, on any thread.
#pragma once

#include <functional>
#include <string>

#include "base/types/result.h"
#include "proto/control.pb.h"

namespace shoal::api {

template <typename T>
using Done = std::function<void(Result<T>)>;

class Lifecycle {
 public:
  virtual ~Lifecycle() = default;

  virtual void init(control::InitRequest request, Done<control::InitResponse> done) = 0;
  virtual void join(control::JoinRequest request, Done<control::JoinResponse> done) = 0;
  virtual void leave(bool force, Done<control::LeaveResponse> done) = 0;
  // Opens a locked manager with the cluster's unlock key ("SWMKEY-1-...").
  virtual void unlock(std::string key, Done<control::UnlockResponse> done) = 0;
  virtual void status(Done<control::StatusResponse> done) = 0;
  // Returns the whole backup as one chunk. The node must be a manager.
  virtual void backup(Done<control::BackupChunk> done) = 0;
  // `backup` holds the whole file and must live until `done`. The node must be in no cluster.
  virtual void restore(const control::RestoreChunk& backup,
                       Done<control::RestoreResponse> done) = 0;
};

}  // namespace shoal::api
