// CacheStore is the port through which AssignmentCache writes to the state directory.
//
// Thread rule: the strand makes every call, and the callbacks run on the strand.
#pragma once

#include <functional>

#include "base/types/result.h"
#include "worker/session/catalogue.h"
#include "worker/session/messages.h"

namespace shoal::worker {

struct CacheChanges;

class CacheStore {
 public:
  virtual ~CacheStore() = default;
  // What the managers said last, to start from while they are away. Written in the order of the
  // calls; `done` when that is over. What cannot be written is logged.
  virtual void save_cluster(ClusterInfo cluster, Catalogue::Content content,
                            std::function<void(Status)> done) = 0;
  // Adds to what save_cluster() wrote (worker/assignments/cache_log.h), in the same order. After an
  // error of either method, it fails until save_cluster() has succeeded.
  virtual void log_cluster_changes(CacheChanges changes, std::function<void(Status)> done) = 0;
};

}  // namespace shoal::worker
