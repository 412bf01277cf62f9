#include "api/backend/unused_networks.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/format.h"
#include "model/quote.h"
#include "proto/agent_host.pb.h"
#include "proto/control.pb.h"
#include "proto/control_cluster.pb.h"

namespace shoal::api {
namespace {

bool may_have_remote_containers(const common::Network& network) {
  return network.spec().driver() == "overlay" && network.spec().attachable();
}

class NetworkUseSurvey : public std::enable_shared_from_this<NetworkUseSurvey> {
 public:
  NetworkUseSurvey(rpc::Handler& backend, std::vector<common::Network> candidates,
                   rpc::Answered<std::vector<common::Network>> done)
      : backend_(backend), done_(std::move(done)), unused_(std::move(candidates)) {}

  void ask_this_host() {
    backend_.call(rpc::kListUsedNetworks, {}, rpc::kNoDeadline,
                  [self = shared_from_this()](const Result<agent::ListUsedNetworksResponse>& used,
                                              const std::string&) {
                    if (!used) {
                      return self->done_(
                          used.error().wrap("cannot tell which networks containers use"), "");
                    }
                    self->spare(*used);
                    if (std::ranges::none_of(self->unused_, may_have_remote_containers)) {
                      return self->done_(std::move(self->unused_), "");
                    }
                    self->list_nodes();
                  });
  }

 private:
  static constexpr size_t kParallelCalls = 32;
  static constexpr std::chrono::seconds kTimeout{8};  // for all nodes together

  void list_nodes() {
    deadline_ = rpc::Deadline::clock::now() + kTimeout;
    backend_.call(
        rpc::kListNodes, {}, deadline_,
        [self = shared_from_this()](Result<control::ListNodesResponse> listed, const std::string&) {
          if (listed) {
            self->nodes_ = std::move(*listed);
          } else if (listed.error().code == ErrorClass::kConflict) {
            // This node is a worker, which removes no overlay.
            std::erase_if(self->unused_, may_have_remote_containers);
          } else {
            self->give_up(listed.error().wrap("cannot list the nodes"));
          }
          for (size_t i = 0; i < kParallelCalls; ++i) self->ask_next_node();
        });
  }

  // Each of the kParallelCalls chains of calls ends here, and the last one answers.
  void ask_next_node() {
    std::unique_lock lock(mutex_);
    if (next_node_ == nodes_.nodes_size() || !notice_.empty()) {
      if (--chains_ > 0) return;
      lock.unlock();
      return done_(std::move(unused_), notice_);
    }
    const common::Node& node = nodes_.nodes(next_node_++);
    lock.unlock();
    const auto answered = [self = shared_from_this(), name = node.description().hostname()](
                              const Result<control::CallNodeResponse>& answer, const std::string&) {
      agent::ListUsedNetworksResponse used;
      if (answer && used.ParseFromString(answer->response())) {
        self->spare(used);
      } else {
        const Error error = answer ? data_loss("its answer is malformed") : answer.error();
        self->give_up(error.wrap("cannot ask node " + quote_input(name)));
      }
      self->ask_next_node();
    };
    if (node.status().state() == common::NODE_STATE_DOWN) {
      return answered(unavailable("it is down"), "");
    }
    control::CallNodeRequest request;
    request.set_node_id(node.id());
    request.set_method(rpc::kListUsedNetworks.name);
    backend_.call(rpc::kCallNode, std::move(request), deadline_, answered);
  }

  void spare(const agent::ListUsedNetworksResponse& answer) {
    const std::set<std::string> used(answer.networks().begin(), answer.networks().end());
    const std::lock_guard lock(mutex_);
    std::erase_if(unused_, [&used](const common::Network& each) {
      return used.contains(each.id()) || used.contains(each.spec().name());
    });
  }

  // Docker's client cannot show a notice, so the log gets a line too.
  void give_up(const Error& error) {
    const std::lock_guard lock(mutex_);
    if (std::erase_if(unused_, may_have_remote_containers) == 0) return;
    log::warn("networks", "attachable overlays are kept by a prune error={}", error.message);
    notice_ = format(
        "warning: attachable overlays are kept, because stopped containers may use them ({}): "
        "prune again when every node answers",
        error.message);
  }

  rpc::Handler& backend_;
  const rpc::Answered<std::vector<common::Network>> done_;
  rpc::Deadline deadline_;
  control::ListNodesResponse nodes_;
  std::mutex mutex_;  // It guards the members below while nodes are being asked.
  std::vector<common::Network> unused_;
  std::string notice_;
  int next_node_ = 0;
  size_t chains_ = kParallelCalls;
};

}  // namespace

void find_unused_networks(rpc::Handler& backend, std::vector<common::Network> candidates,
                          rpc::Answered<std::vector<common::Network>> done) {
  if (candidates.empty()) return done(std::move(candidates), "");
  std::make_shared<NetworkUseSurvey>(backend, std::move(candidates), std::move(done))
      ->ask_this_host();
}

}  // namespace shoal::api
