// Context is what the plugin's handlers and watchers share: the inventory, its file, and blocking
// calls to the service External that keep the inventory's cache up to date.
//
// Thread rule: any thread. The methods may block, so their callers must not hold `mutex`.
#pragma once

#include <condition_variable>
#include <future>
#include <mutex>

#include "api/libnetwork/dockerd.h"
#include "api/libnetwork/inventory.h"
#include "proto/rpc/call.h"

namespace shoal::api::libnetwork {

class Context {
 public:
  static Result<std::unique_ptr<Context>> load(const std::string& file,
                                               std::function<void(bool)> on_use);

  // `backend` must outlive the last call.
  void start(rpc::Handler& backend);
  // Ends all waits. Calls to the backend still get a moment to finish.
  void stop();
  // Returns an eventfd that is readable after stop().
  int stopping() const { return stopping_.get(); }
  // Returns false if stop() ends the wait.
  bool sleep(Duration duration) const;

  // Unlike Exchange::call, this waits even if dockerd has gone, so that no result is lost.
  template <typename Request, typename Response>
  Result<Response> call(const rpc::Method<Request, Response>& method,
                        std::type_identity_t<Request> request) {
    const auto promise = std::make_shared<std::promise<Result<Response>>>();
    std::future<Result<Response>> answer = promise->get_future();
    backend_->call(method, std::move(request),
                   std::chrono::system_clock::now() + rpc::kDefaultCallDeadline,
                   [promise](Result<Response> result, const std::string&) {
                     promise->set_value(std::move(result));
                   });
    while (answer.wait_for(std::chrono::seconds(1)) != std::future_status::ready) {
      if (!sleep({})) return unavailable("shoald is stopping: try again");
    }
    return answer.get();
  }

  // Adds a network or replaces it, on disk too.
  Status save_network(const DockerNetwork& network);
  // Releases the network's endpoints first, so that none is left without a network.
  Status remove_network(const std::string& id);
  // Adds the stored endpoints to the cache.
  Status load_endpoints();
  Result<DockerEndpoint> update(const external::UpdateExternalRequest& request);
  Status release(const external::Owner& owner);

  struct Reconciled {
    size_t released = 0;
    std::vector<std::string> unnamed;  // containers to inspect
  };
  // Asks dockerd about a network, learns its name, and releases what Docker no longer has. That
  // request takes no container's lock, so a handler may wait for it.
  Result<Reconciled> reconcile(const Dockerd& dockerd, const std::string& network_id,
                               Duration timeout);

  std::mutex mutex;  // guards `inventory`
  Inventory inventory;
  std::condition_variable v6_assigned;  // An endpoint's `awaits_v6` was cleared.

 private:
  Context(std::string file, UniqueFd stopping)
      : file_(std::move(file)), stopping_(std::move(stopping)) {}
  Status write_networks();  // with `mutex` held
  void report_use();

  const std::string file_;
  const UniqueFd stopping_;
  std::function<void(bool)> on_use_;  // see Plugin::Settings
  rpc::Handler* backend_ = nullptr;
};

}  // namespace shoal::api::libnetwork
