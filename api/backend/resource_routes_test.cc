// Filtered lists, prune and scopes, against a fake that serves only the plain calls.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <vector>

#include "api/backend/filters.h"
#include "api/backend/routes.h"
#include "proto/agent_host.pb.h"
#include "proto/control_cluster.pb.h"

namespace shoal::api {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using Names = std::vector<std::string>;

// Records what a prune reports. The reader leaves after `limit` messages.
struct PruneReader final : rpc::Stream {
  void write(const google::protobuf::Message& piece, std::function<void()> written) override {
    names.push_back(static_cast<const resources::Pruned&>(piece).name());
    written();
  }
  void finish(const Status& status) override { end = status; }
  void set_notice(const std::string& notice) override { notices.push_back(notice); }
  void on_gone(std::function<void()>) override {}
  bool is_gone() override { return names.size() >= limit; }

  size_t limit = SIZE_MAX;
  Names names;
  Names notices;
  std::optional<Status> end;
};

class ResourceRoutes : public testing::Test, public rpc::Handler {
 protected:
  ResourceRoutes() {
    add_resource_routes(routes_, *this);
    routes_.add(rpc::kListNetworks,
                [this](const auto&, const auto& reply) { reply(networks_, notice_); });
    routes_.add(rpc::kRemoveNetwork, [this](const auto& request, const auto& reply) {
      asked_to_remove_.push_back(request.network());
      const auto error = errors_.find(request.network());
      if (error != errors_.end()) return reply(error->second);
      reply(control::RemoveNetworkResponse());
    });
    routes_.add(rpc::kCreateNetwork, [](const auto& request, const auto& reply) {
      control::CreateNetworkResponse created;
      *created.mutable_network()->mutable_spec() = request.spec();
      reply(created);
    });
    routes_.add(rpc::kListUsedNetworks,
                [this](const auto&, const auto& reply) { reply(used_here_); });
    routes_.add(rpc::kListNodes, [this](const auto&, const auto& reply) { reply(nodes_); });
    routes_.add(rpc::kCallNode, [this](const auto& request, const auto& reply) {
      const auto error = errors_.find(request.node_id());
      if (error != errors_.end()) return reply(error->second);
      control::CallNodeResponse answer;
      answer.set_response(used_on_[request.node_id()].SerializeAsString());
      reply(answer);
    });
  }

  common::Node& add_node(const std::string& name) {
    common::Node& node = *nodes_.add_nodes();
    node.set_id(name);
    node.mutable_description()->set_hostname(name);
    return node;
  }

  void add_overlay(const std::string& name, bool attachable = true) {
    common::NetworkSpec& spec = add_network(name);
    spec.set_driver("overlay");
    spec.set_attachable(attachable);
  }

  void handle(std::shared_ptr<rpc::Call> call) override { routes_[call->method].unary(call); }
  void open(StreamPtr stream) override { routes_[stream->method].stream(stream); }
  void after(std::function<void()> work) override { work(); }

  common::NetworkSpec& add_network(const std::string& name) {
    common::Network& network = *networks_.add_networks();
    network.set_id("id-" + name);
    network.mutable_spec()->set_name(name);
    return *network.mutable_spec();
  }

  static void add_filter(Filters& filters, const std::string& key, const std::string& value) {
    resources::Filter& filter = *filters.Add();
    filter.set_key(key);
    filter.set_value(value);
  }

  void prune() {
    reader_->method = rpc::MethodId::kPruneNetworks;
    reader_->request = &prune_;
    open(reader_);
  }

  // Returns the driver of the created network, or "error: " and the message.
  std::string driver(const std::string& scope, const std::string& asked, bool config_only = false) {
    resources::CreateScopedNetworkRequest request;
    request.set_scope(scope);
    request.mutable_create()->mutable_spec()->set_driver(asked);
    request.mutable_create()->mutable_spec()->set_config_only(config_only);
    std::string out;
    call(rpc::kCreateScopedNetwork, request, rpc::kNoDeadline,
         [&](const Result<control::CreateNetworkResponse>& created, const auto&) {
           out = created ? created->network().spec().driver() : "error: " + created.error().message;
         });
    return out;
  }

  Routes routes_;
  control::ListNetworksResponse networks_;
  std::string notice_;
  std::map<std::string, Error> errors_;  // by the ID of a network or a node
  control::ListNodesResponse nodes_;
  agent::ListUsedNetworksResponse used_here_;
  std::map<std::string, agent::ListUsedNetworksResponse> used_on_;  // by node
  Names asked_to_remove_;
  resources::PruneRequest prune_;
  const std::shared_ptr<PruneReader> reader_ = std::make_shared<PruneReader>();
};

TEST_F(ResourceRoutes, AFilteredListKeepsTheOrderAndTheNotice) {
  for (const char* name : {"web-b", "db", "web-a"}) add_network(name);
  notice_ = "no quorum";
  resources::FindNetworksRequest request;
  add_filter(*request.mutable_filters(), "name", "web");
  Names seen;
  call(rpc::kFindNetworks, request, rpc::kNoDeadline,
       [&](const Result<control::ListNetworksResponse>& found, const std::string& notice) {
         for (const auto& network : found->networks()) seen.push_back(network.spec().name());
         seen.push_back(notice);
       });
  EXPECT_THAT(seen, ElementsAre("web-b", "web-a", "no quorum"));
}

TEST_F(ResourceRoutes, APruneThatLosesTheLeaderGoesOnAndWarnsOnce) {
  routes_.add(rpc::kListVolumes, [](const auto&, const auto& reply) {
    containers::ListVolumesResponse listed;
    for (const char* name : {"data", "logs", "spare"}) listed.add_volumes()->set_name(name);
    reply(listed);
  });
  routes_.add(rpc::kRemoveVolume, [](const auto& request, const auto& reply) {
    if (request.name() != "spare") return reply(conflict("kept"), "no leader");
    reply(containers::RemoveVolumeResponse());
  });
  reader_->method = rpc::MethodId::kPruneVolumes;
  reader_->request = &prune_;
  open(reader_);
  EXPECT_THAT(reader_->names, ElementsAre("spare"));
  EXPECT_THAT(reader_->notices, ElementsAre("no leader"));
  EXPECT_TRUE(reader_->end.value_or(internal_error("not finished")).ok());
}

TEST_F(ResourceRoutes, PruneSparesProtectedAndUsedNetworks) {
  for (const char* name : {"bridge", "host", "none", "used", "gone", "spare"}) add_network(name);
  add_network("ingress").set_ingress(true);
  add_network("template").set_config_only(true);
  common::NetworkSpec& lan = add_network("lan");
  lan.set_swarm_scope(true);
  lan.set_attachable(true);
  errors_ = {{"id-used", conflict("in use")}, {"id-gone", not_found("no such network")}};
  prune();
  EXPECT_THAT(asked_to_remove_, ElementsAre("id-used", "id-gone", "id-spare"));
  EXPECT_THAT(reader_->names, ElementsAre("spare"));
  EXPECT_TRUE(reader_->end.value_or(internal_error("not finished")).ok());
}

TEST_F(ResourceRoutes, PruneSparesTheNetworksOfStoppedContainersOnEveryNode) {
  for (const char* name : {"near", "spare"}) add_network(name);
  for (const char* name : {"far", "new", "idle"}) add_overlay(name);
  for (int i = 0; i < 100; ++i) add_node(std::to_string(i));
  used_here_.add_networks("id-near");
  used_on_["7"].add_networks("new");
  used_on_["99"].add_networks("id-far");
  prune();
  EXPECT_THAT(reader_->names, ElementsAre("spare", "idle"));
  EXPECT_THAT(reader_->notices, ElementsAre());
}

TEST_F(ResourceRoutes, PruneSparesAttachableOverlaysWhileANodeIsDown) {
  add_network("local");
  add_overlay("open");
  add_overlay("closed", false);
  add_node("h1");
  add_node("h2").mutable_status()->set_state(common::NODE_STATE_DOWN);
  prune();
  EXPECT_THAT(reader_->names, ElementsAre("local", "closed"));
  EXPECT_THAT(reader_->notices, ElementsAre(HasSubstr("node \"h2\": it is down")));
  EXPECT_TRUE(reader_->end.value_or(internal_error("not finished")).ok());
}

TEST_F(ResourceRoutes, PruneSparesAttachableOverlaysWhileANodeIsTooOldToAnswer) {
  add_overlay("open");
  add_node("h1");
  errors_ = {{"h1", unimplemented("no such method")}};
  prune();
  EXPECT_THAT(asked_to_remove_, ElementsAre());
  EXPECT_THAT(reader_->notices, ElementsAre(HasSubstr("no such method")));
}

TEST_F(ResourceRoutes, PruneRemovesNothingIfThisHostCannotReadItsContainers) {
  add_network("near");
  routes_.add(rpc::kListUsedNetworks,
              [](const auto&, const auto& reply) { reply(unavailable("no containerd")); });
  prune();
  EXPECT_THAT(asked_to_remove_, ElementsAre());
  EXPECT_EQ(reader_->end.value_or(ok_status()).error().code, ErrorClass::kUnavailable);
}

TEST_F(ResourceRoutes, PruneTakesANameAsPlainText) {
  for (const char* name : {"a.b", "a-b", "c"}) add_network(name);
  add_filter(*prune_.mutable_filters(), "name", "a.b");
  add_filter(*prune_.mutable_filters(), "name", "c");
  prune();
  EXPECT_THAT(reader_->names, ElementsAre("a.b", "c"));
}

TEST_F(ResourceRoutes, PruneWithABadFilterRemovesNothing) {
  add_network("spare");
  add_filter(*prune_.mutable_filters(), "lable", "keep");
  prune();
  EXPECT_THAT(asked_to_remove_, ElementsAre());
  EXPECT_EQ(reader_->end.value_or(ok_status()).error().code, ErrorClass::kInvalidArgument);
}

TEST_F(ResourceRoutes, PruneReportsRemovalsAndErrorsAndStopsWithoutALeader) {
  for (const char* name : {"a", "b", "c", "d", "e"}) add_network(name);
  errors_ = {{"id-b", internal_error("disk error")}, {"id-d", unavailable("no leader")}};
  prune();
  EXPECT_THAT(reader_->names, ElementsAre("a", "c"));
  EXPECT_EQ(reader_->end.value_or(ok_status()).error().message, "disk error; no leader");
}

TEST_F(ResourceRoutes, PruneStopsWhenTheCallerLeaves) {
  for (const char* name : {"a", "b"}) add_network(name);
  reader_->limit = 1;
  prune();
  EXPECT_THAT(asked_to_remove_, ElementsAre("id-a"));
}

TEST_F(ResourceRoutes, AScopeSaysWhichDriversAreMeant) {
  EXPECT_EQ(driver("", ""), "");
  EXPECT_EQ(driver("local", ""), "bridge");
  EXPECT_EQ(driver("swarm", ""), "overlay");
  EXPECT_EQ(driver("local", "macvlan"), "macvlan");
  EXPECT_EQ(driver("swarm", "overlay"), "overlay");
  EXPECT_THAT(driver("local", "overlay"), HasSubstr("error: "));
  EXPECT_EQ(driver("swarm", "macvlan"), "macvlan");
  EXPECT_THAT(driver("swarm", "weave"), HasSubstr("error: cannot use --scope swarm"));
  EXPECT_THAT(driver("global", ""), HasSubstr("expected local or swarm"));
  EXPECT_EQ(driver("local", "", true),
            "error: cannot use --scope with --config-only: set the scope on the networks that use "
            "--config-from");
}

}  // namespace
}  // namespace shoal::api
