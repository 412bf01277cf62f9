// HostProbes tests containerd and the disk with real operations.
//
// Thread rule: the strand calls it, and has at most one call of each method in flight. No method
// blocks. A callback is called once, on any thread, unless the object is destroyed first.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "worker/tasks/hang_detector.h"

namespace shoal::worker {

class HostProbes {
 public:
  using Done = std::function<void(ProbeAnswer)>;

  virtual ~HostProbes() = default;
  virtual void probe_runtime(Done done) = 0;
  virtual void probe_disk(Done done) = 0;
  // Calls `done` on a thread of ordinary priority. Each kind of probe may have one echo in flight.
  virtual void echo(std::function<void()> done) = 0;
  // These name containerd's socket, and the directory that was probed last.
  virtual std::string socket() const = 0;
  virtual std::string directory() const = 0;
};

// A directory that does not exist is skipped. The destructor does not wait for the disk.
std::unique_ptr<HostProbes> make_host_probes(std::string socket,
                                             std::vector<std::string> directories);

}  // namespace shoal::worker
