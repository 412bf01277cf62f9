// Directory holds what one run of `shoal why` knows about the cluster, and calls its nodes.
//
// It does not change after load(), so several threads may use it. On a worker or without a leader,
// it knows the nodes, the networks and the services, but perhaps only this host's endpoints.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/backend/caller.h"
#include "base/types/health_warning.h"
#include "proto/agent_ingress.pb.h"
#include "proto/control.pb.h"

namespace shoal::diagnose::why {

using agent::Catalog;

// A call that only reads takes milliseconds. If a node does not answer, its hops are skipped.
inline constexpr std::chrono::milliseconds kReadTimeout{2000};
// A probe waits for at most 1.5 seconds.
inline constexpr std::chrono::milliseconds kProbeTimeout{2500};
// There is no answer without the source's node, so that node gets more time.
inline constexpr std::chrono::milliseconds kSourceTimeout{6000};

class Directory {
 public:
  static Result<Directory> load(const api::Caller& caller);

  const Catalog& catalog() const { return catalog_; }
  const std::vector<common::Endpoint>& endpoints() const { return endpoints_; }
  // The ID is empty outside a cluster.
  const std::string& self() const { return catalog_.node_id(); }
  // Says why this node cannot examine others. It is empty if it can, or if there are none.
  const std::string& limitation() const { return limitation_; }
  bool has_leader() const { return has_leader_; }

  std::string hostname(const std::string& node_id) const;
  const Catalog::Node* node(const std::string& node_id) const;
  // Returns the ID of the node with that hostname, ID or ID prefix. kNotFound, kInvalidArgument.
  Result<std::string> find_node(const std::string& reference) const;
  const Catalog::Node* node_at(const std::string& address) const;
  // Returns the nodes that can be examined, this one first.
  std::vector<std::string> examinable_nodes() const;
  // Returns evidence that the node is down, or "".
  std::string down_evidence(const std::string& node_id) const;

  // Returns the warning with that code that the leader has from the node, or null.
  const common::HealthWarning* health_warning(const std::string& hostname, Code code) const {
    const auto found = health_.find({hostname, WarningCode(code).name()});
    return found == health_.end() ? nullptr : &found->second;
  }
  std::vector<common::HealthWarning> health_warnings(const std::string& hostname) const {
    std::vector<common::HealthWarning> out;
    for (auto each = health_.lower_bound({hostname, ""});
         each != health_.end() && each->first.first == hostname; ++each) {
      out.push_back(each->second);
    }
    return out;
  }
  // Tells a node that is cut off from one that this node may not ask.
  bool means_silence(const Error& error) const {
    return has_leader_ &&
           (error.code == ErrorClass::kDeadlineExceeded || error.code == ErrorClass::kUnavailable);
  }

  const Catalog::Network* network(const std::string& id) const;
  // Matches the name or the full ID.
  const Catalog::Service* service(const std::string& reference) const;
  const Catalog::Service* service_with_vip(const std::string& address) const;
  // Returns the node of the overlay endpoint with that address.
  std::optional<std::string> node_of_endpoint(const std::string& address) const;

  // Returns the tasks, the newest first. Without a leader, it returns only the healthy tasks and
  // those of this host, and knows neither their slots nor their messages.
  std::vector<control::ListedTask> tasks_of(const Catalog::Service& service) const;

  template <typename Request, typename Response>
  api::Pending<Response> ask(const std::string& node_id,
                             const rpc::Method<Request, Response>& method,
                             std::type_identity_t<Request> request, Duration timeout) const {
    const std::optional<Error> obstacle = obstacle_to(node_id);
    if (!obstacle) return caller().start_on(node_id, method, std::move(request), timeout);
    api::Pending<Response> refused(rpc::Deadline::clock::now(), caller_.stopping());
    refused.receiver()(*obstacle);
    return refused;
  }
  api::Caller caller() const { return caller_; }

 private:
  explicit Directory(api::Caller caller) : caller_(std::move(caller)) {}
  std::optional<Error> obstacle_to(const std::string& node_id) const;

  api::Caller caller_;
  Catalog catalog_;
  std::vector<common::Endpoint> endpoints_;
  std::map<std::string, std::string> down_;  // evidence, by node ID
  std::map<std::pair<std::string, std::string>, common::HealthWarning> health_;
  std::string limitation_;
  bool has_leader_ = false;
};

}  // namespace shoal::diagnose::why
