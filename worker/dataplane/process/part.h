// Part: one job of shoal-dataplane, such as the tunnel or the resolver.
//
// The process has neither root nor capabilities when it constructs its parts. shoald opens whatever
// needs privileges, and passes the descriptors.
//
// Thread rule: each part has a thread of its own, on which all its methods are called in the order
// of shoald's messages. shoald replaces the process if a method blocks for ten seconds.
#pragma once

#include <functional>

#include "base/types/result.h"
#include "base/types/time.h"
#include "worker/dataplane/wire/payload.h"

namespace shoal::worker::dataplane {

// Sends an event to the part's client in shoald, or drops it while no daemon is connected. Any
// thread may call it, and it never blocks.
using SendEvent = std::function<void(Payload)>;

class Part {
 public:
  virtual ~Part() = default;

  // Handles a request of the part's client, and returns the reply.
  virtual Result<Payload> handle(Payload request) = 0;
  // Whether the part has nothing to serve. The process ends when all its parts are idle.
  virtual bool idle() = 0;
  // Called every second, with or without shoald.
  virtual void tick() {}
  // Called every second while shoald has a client for this part. `until` is the end of the hold
  // time, if no further call follows.
  virtual void renew(Instant /*until*/) {}
  // The calls of renew() have ended: shoald has exited, or has destroyed the part's client.
  virtual void release() {}
  // The hold time has passed without renew(). The part must stop whatever is unsafe with stale
  // tables. If the daemon was only suspended, its client gets Sync::kAdopted afterwards.
  virtual void expire() = 0;
};

}  // namespace shoal::worker::dataplane
