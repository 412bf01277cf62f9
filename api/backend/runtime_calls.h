// RuntimeCalls adds routes that run on the container runtime's thread pool, because they block.
#pragma once

#include <functional>

#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "containers/engine/containers.h"

namespace shoal::api {

class RuntimeCalls {
 public:
  RuntimeCalls(Routes& routes, worker::Containers& runtime) : routes_(routes), runtime_(runtime) {}

  // The route calls work(part, request). `part` is the runtime or one of its members.
  template <typename Method, typename Part, typename Work>
  void add(const Method& method, Part& part, Work work) const {
    routes_.add(method, [&crew = runtime_.crew(), &part, work](const auto& request,
                                                               const auto& reply) {
      const auto job = [&part, &request, work, reply] { reply(std::invoke(work, part, request)); };
      if (!crew.post(job)) reply(stopping_error());
    });
  }
  template <typename Method, typename Work>
  void add(const Method& method, Work work) const {
    add(method, runtime_, work);
  }

 private:
  Routes& routes_;
  worker::Containers& runtime_;
};

}  // namespace shoal::api
