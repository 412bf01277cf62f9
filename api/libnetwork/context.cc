#include "api/libnetwork/context.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <filesystem>

#include "api/docker/http/connection.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"

namespace shoal::api::libnetwork {

Result<std::unique_ptr<Context>> Context::load(const std::string& file,
                                               std::function<void(bool)> on_use) {
  UniqueFd stopping(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!stopping.valid()) return resource_exhausted("cannot create an eventfd: too many open files");
  std::unique_ptr<Context> context(new Context(file, std::move(stopping)));
  context->on_use_ = std::move(on_use);
  // An older daemon removes the file with the last network, and leaves the copy.
  if (std::error_code error; !std::filesystem::exists(file, error) && !error) return context;
  const auto check = [&](const std::string& text) -> Status {
    auto networks = decode_networks(text, docker::monotonic_now());
    if (networks) context->inventory.networks = std::move(*networks);
    if (networks || networks.error().code == ErrorClass::kUnimplemented) return status_of(networks);
    return data_loss(file + " is damaged (" + networks.error().message + ")");
  };
  SHOAL_TRY(MirroredFile(file).repair_or_advise(
      check, "restart shoald, and create Docker's shoal networks again"));
  return context;
}

void Context::start(rpc::Handler& backend) {
  backend_ = &backend;
  report_use();
}

// Docker's FORWARD policy outlives its last shoal network, so the exemptions from that policy must
// too, even after a reboot. An empty file records the first network.
void Context::report_use() {
  if (!on_use_) return;
  const auto marker = std::filesystem::path(file_).replace_filename("docker-plugin-used");
  std::error_code error;
  const bool recorded = std::filesystem::exists(marker, error);
  on_use_(recorded || !inventory.networks.empty());
  if (recorded || inventory.networks.empty()) return;
  if (const Status written = write_file_atomic(marker, "", 0600); !written) {
    log::warn(kLog, "cannot record that Docker uses the plugin error={}", written.error().message);
  }
}

void Context::stop() { eventfd_write(stopping_.get(), 1); }

bool Context::sleep(Duration duration) const {
  pollfd stop{stopping_.get(), POLLIN, 0};
  return poll(&stop, 1, milliseconds_until(docker::monotonic_now() + duration)) <= 0;
}

Status Context::write_networks() {
  report_use();
  if (inventory.networks.empty()) return MirroredFile(file_).remove();
  return MirroredFile(file_).write(encode_networks(inventory.networks));
}

Status Context::save_network(const DockerNetwork& network) {
  const std::lock_guard lock(mutex);
  inventory.networks[network.id] = network;
  return write_networks();
}

Status Context::remove_network(const std::string& id) {
  SHOAL_TRY(load_endpoints());
  std::vector<external::Owner> left;
  std::unique_lock lock(mutex);
  for (const auto& [key, endpoint] : inventory.endpoints) {
    if (endpoint.network() == id) left.push_back(endpoint.record.owner());
  }
  lock.unlock();
  for (const external::Owner& owner : left) SHOAL_TRY(release(owner));
  lock.lock();
  return inventory.networks.erase(id) > 0 ? write_networks() : ok_status();
}

Status Context::load_endpoints() {
  external::ListExternalRequest request;
  request.mutable_owner()->set_runtime("docker");
  const auto listed = SHOAL_TRY(call(rpc::kListExternal, request));
  const std::lock_guard lock(mutex);
  inventory.merge(listed, docker::monotonic_now());
  return ok_status();
}

Result<DockerEndpoint> Context::update(const external::UpdateExternalRequest& request) {
  const auto updated = call(rpc::kUpdateExternal, request);
  const std::lock_guard lock(mutex);
  const auto found = inventory.endpoints.find(request.owner().key());
  if (found == inventory.endpoints.end()) return not_found("the endpoint was removed");
  if (!updated) {
    if (updated.error().code == ErrorClass::kNotFound) inventory.endpoints.erase(found);
    return updated.error();
  }
  found->second.record = updated->endpoint();
  return found->second;
}

Status Context::release(const external::Owner& owner) {
  external::ReleaseExternalRequest request;
  *request.mutable_owner() = owner;
  const auto released = call(rpc::kReleaseExternal, request);
  const std::lock_guard lock(mutex);
  v6_assigned.notify_all();
  if (released) {
    inventory.endpoints.erase(owner.key());
    return ok_status();
  }
  // The watcher tries again as long as the endpoint is in the cache without a name.
  DockerEndpoint& endpoint = inventory.endpoints[owner.key()];
  *endpoint.record.mutable_owner() = owner;
  endpoint.named = endpoint.awaits_v6 = false;
  return released.error();
}

Result<Context::Reconciled> Context::reconcile(const Dockerd& dockerd,
                                               const std::string& network_id, Duration timeout) {
  const Instant asked = docker::monotonic_now();
  DockerRequest request = SHOAL_TRY(DockerRequest::send(dockerd, "/networks/" + network_id));
  const Result<JsonInput> json = request.wait(timeout, stopping());
  if (!json && json.error().code != ErrorClass::kNotFound) return json.error();
  std::optional<NetworkView> view;
  if (json) view = SHOAL_TRY(parse_network_view(*json));

  std::unique_lock lock(mutex);
  Inventory::Differences found = inventory.compare(network_id, view, dockerd.instance, asked);
  // From here on, a late Join fails instead of getting an interface that is about to disappear.
  for (const external::Owner& owner : found.abandoned) inventory.endpoints.erase(owner.key());
  Status status;
  DockerNetwork* const network = inventory.find_network(network_id);
  if (view && network != nullptr && network->overlay.empty()) {
    network->overlay = view->name;
    status = write_networks();
  }
  lock.unlock();

  for (const external::Owner& owner : found.abandoned) {
    log::info(kLog, "releasing an endpoint that Docker no longer has docker_network={} key={}",
              network_id, owner.key());
    if (Status released = release(owner); !released) status = std::move(released);
  }
  SHOAL_TRY(status);
  if (found.network_is_gone) SHOAL_TRY(remove_network(network_id));
  return Reconciled{found.abandoned.size(), std::move(found.unnamed)};
}

}  // namespace shoal::api::libnetwork
