// IngressPlane: keeps this host as the newest IngressState says: ports that services publish are
// held and led to their tasks, wherever those run, and answers of tasks here go back through the
// node that was asked.
//
//     client -> any node: one translation of the destination -> its gate on the ingress network ->
//     task, which sees the client's address
//     task -> the same node's gate -> host, which translates back -> client
//
// One thread does all of it; a full pass every `full_pass_interval` repairs what was changed.
// Nothing in the kernel depends on this object, but for what [::1] sends.
//
// Thread rule: public methods from any thread; callbacks run on the plane's thread and must only
// hand values over (post to the strand).
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "worker/service/ingress/ingress_state.h"
#include "worker/service/ingress/mesh_faults.h"

namespace shoal::worker {

struct IngressPlaneOptions {
  std::string run_dir = "/run/shoal";  // as DataPlaneOptions'
  // A namespace file that plays the host (labs and tests). Empty: the process's own namespace.
  std::string host_namespace;
  std::chrono::milliseconds full_pass_interval{5000};
  // What a repair found that cannot be put right; when that changes.
  std::function<void(std::vector<std::string>)> on_problems;
  // It is called after each pass that changes them.
  std::function<void(MeshFaults)> on_faults = nullptr;
};

class IngressPlane {
 public:
  // kPermissionDenied or kNotFound when the host namespace cannot be opened.
  static Result<std::unique_ptr<IngressPlane>> start(IngressPlaneOptions options);
  ~IngressPlane();  // finishes the pass it is in; leaves the kernel as it is
  IngressPlane(const IngressPlane&) = delete;
  IngressPlane& operator=(const IngressPlane&) = delete;

  // The newest state wins; `done` (may be empty) is called after the first pass that saw this state
  // or a newer one; not at all when the plane is destroyed before that.
  void set_state(IngressState state, std::function<void(IngressPass)> done);

 private:
  struct Impl;
  explicit IngressPlane(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace shoal::worker
