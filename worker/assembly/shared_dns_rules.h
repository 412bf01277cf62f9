// SharedDnsRules keeps "table ip shoal-dns-shared" (vxlan/filter/dns_table.h) in the namespaces
// that have another runtime's resolver, and restores a table that a workload changed.
//
// That runtime starts its container without waiting for Shoal. These rules therefore have their own
// thread, and never queue behind a pass of the data plane (ADR 0018).
//
// Any thread may call the methods. They take effect in the order of the calls.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/types/result.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::worker {

template <typename Engine>
class PlaneLoop;

class SharedDnsRules {
 public:
  static Result<std::unique_ptr<SharedDnsRules>> start();
  ~SharedDnsRules();

  // Diverts the namespace's queries to `port`. A failure is logged and retried. The namespace stays
  // alive until remove().
  void add(const std::string& sandbox, OpenedNamespace space, uint16_t port);
  // Ignores an unknown sandbox.
  void remove(const std::string& sandbox);
  // Calls `done` on the rules' thread, after the earlier calls have been carried out.
  void after(std::function<void()> done);

 private:
  class Tables;
  explicit SharedDnsRules(std::unique_ptr<PlaneLoop<Tables>> loop);

  std::unique_ptr<PlaneLoop<Tables>> loop_;
};

}  // namespace shoal::worker
