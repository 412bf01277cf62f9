#include "node/host/overlay_removal.h"

#include <future>

#include "base/runtime/log.h"
#include "worker/assembly/adapters.h"
#include "worker/dataplane/client/beacon_exchange.h"
#include "worker/dataplane/client/floating_ip_client.h"
#include "worker/service/balance/engine.h"
#include "worker/service/ingress/ingress_plane.h"

namespace shoal::node {
namespace {

void clear_ingress(const Paths& paths) {
  worker::IngressPlaneOptions options;
  options.run_dir = paths.run_dir;
  const auto plane = worker::IngressPlane::start(std::move(options));
  if (!plane.ok()) {
    return log::error("ingress", "cannot remove the routing mesh error={}", plane.error().message);
  }
  std::promise<worker::IngressPass> passed;
  (*plane)->set_state({},
                      [&passed](worker::IngressPass pass) { passed.set_value(std::move(pass)); });
  for (const std::string& failure : passed.get_future().get().failures()) {
    log::error("ingress", "cannot remove the routing mesh error={}", failure);
  }
}

}  // namespace

std::vector<Error> remove_overlays(
    const Paths& paths, std::function<bool(const worker::NamespaceRef&)> dns_needed_elsewhere,
    worker::dataplane::Supervisor* process) {
  std::vector<Error> errors;
  worker::WorkerState nothing;
  nothing.complete = true;
  const auto loaded = worker::StateDirectory::load(paths.state_dir);
  const auto balance = worker::BalanceEngine::open();
  if (loaded) {
    for (const auto& [id, attachment] : loaded->state.attachments) {
      if (attachment.space.is_host()) continue;
      const Status left = balance ? (*balance)->lead(attachment.space, {}) : balance.error();
      if (!left) errors.push_back(left.error().wrap("endpoint " + id.str()));
      nothing.departed.push_back({id, attachment.endpoint.network_id, attachment.space});
    }
  }
  worker::DataPlaneOptions options;
  options.run_dir = paths.run_dir;
  options.dns_needed_elsewhere = std::move(dns_needed_elsewhere);
  options.process = process;
  std::promise<worker::PassResult> passed;
  const auto data_plane = worker::DataPlane::start(std::move(options));
  if (!data_plane) {
    errors.push_back(data_plane.error());
    return errors;
  }
  (*data_plane)->set_state(std::move(nothing), [&passed](worker::PassResult result) {
    passed.set_value(std::move(result));
  });
  const worker::PassResult result = passed.get_future().get();
  errors.insert(errors.end(), result.problems.begin(), result.problems.end());
  return errors;
}

void clear_host(const Paths& paths, HostPart& host) {
  worker::dataplane::stop_beacons(host.process());
  worker::dataplane::stop_floating_ips(host.process());
  clear_ingress(paths);
  host.close_gwbridge();
  const auto dns_needed = [&host](const worker::NamespaceRef& space) {
    return host.dns_needed(space);
  };
  for (const Error& error : remove_overlays(paths, dns_needed, &host.process())) {
    log::error("data_plane", "cannot remove overlay state from the kernel error={}", error.message);
  }
  host.process().stop_if_idle();
}

}  // namespace shoal::node
