// LocalNetworks on fakes, for its tests.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "worker/host/local/local_fakes.h"

namespace shoal::worker {

class LocalNetworksTest : public testing::Test {
 protected:
  LocalNetworksTest() { start(); }

  // A daemon that starts on what the last one wrote.
  void start() {
    local_.reset();
    local_ = std::make_unique<LocalNetworks>(
        LocalPorts{kernel_, host_ports_, sandboxes_, disk_, loop_, rng_,
                   [this](std::function<void()> work) { loop_.post(std::move(work)); },
                   [this] { return cluster_subnets_; },
                   [](std::string_view name) { return name == "overlay-net"; },
                   [this] { return std::make_unique<fakes::FakeLoop::LoopTimer>(loop_); },
                   [this](const std::string& reference) {
                     const bool meant = in_cluster_ && (in_cluster_->spec.name == reference ||
                                                        in_cluster_->id.view() == reference);
                     return meant ? in_cluster_ : std::nullopt;
                   },
                   [this] { return name_servers_; }});
    kernel_.on_departed = [this](const EndpointId& id) { local_->on_endpoint_departed(id); };
    local_->configure(settings_);
    const Status started = local_->start(disk_.networks, disk_.endpoints, kernel_.routes);
    EXPECT_TRUE(started.ok()) << started.error().message;
    loop_.run();
  }
  Result<manager::Network> create(const std::string& name, bool internal = false,
                                  const std::string& driver = "bridge") {
    manager::NetworkSpec spec;
    spec.name = name;
    spec.driver = driver;
    spec.internal = internal;
    return create_from(spec);
  }
  Result<manager::Network> create_from(const manager::NetworkSpec& spec) {
    Result<manager::Network> out = internal_error("no answer");
    local_->create(spec, [&](Result<manager::Network> made) { out = std::move(made); });
    loop_.run();
    return out;
  }
  Result<Attached> attach(const std::string& network, const std::string& name,
                          const std::string& path, const std::vector<std::string>& ports = {}) {
    manager::EndpointSpec spec;
    spec.ports = ports;
    return attach_with(network, name, path, std::move(spec));
  }
  Result<Attached> attach_with(const std::string& network, const std::string& name,
                               const std::string& path, manager::EndpointSpec spec) {
    AttachRequest request;
    request.spec = std::move(spec);
    request.network = network;
    request.space.path = path;
    request.spec.name = name;
    Result<Attached> out = internal_error("no answer");
    local_->attach(request, [&](Result<Attached> attached) { out = std::move(attached); });
    loop_.run();
    return out;
  }
  Status detach(const std::string& network, const std::string& name) {
    Status out = internal_error("no answer");
    local_->detach(network, name, [&](Status detached) { out = std::move(detached); });
    loop_.run();
    return out;
  }
  Status remove(const std::string& network) {
    Status out = internal_error("no answer");
    local_->remove(network, [&](const Result<NetworkId>& removed) {
      out = removed.ok() ? ok_status() : Status(removed.error());
    });
    loop_.run();
    return out;
  }
  // Without those that every host has.
  static std::vector<manager::Network> users(std::vector<manager::Network> networks) {
    std::erase_if(networks, [](const auto& network) { return is_predefined(network.spec.name); });
    return networks;
  }
  const vxlan::DesiredEndpoint* desired(const EndpointId& id) const {
    const HostEndpoint* const endpoint = kernel_.state.endpoint(id);
    return endpoint == nullptr ? nullptr : &endpoint->desired;
  }

  fakes::FakeLoop loop_;
  fakes::FakeHostKernel kernel_{loop_};
  fakes::FakeHostPorts host_ports_{loop_};
  fakes::FakeLocalDisk disk_{loop_};
  fakes::FakeResolvers resolvers_;
  SeededRng rng_{1};
  Sandboxes sandboxes_{fakes::sandbox_ports(loop_, resolvers_, rng_)};
  std::vector<Prefix> cluster_subnets_;
  std::vector<Ip> name_servers_;
  std::optional<manager::Network> in_cluster_;
  LocalSettings settings_;
  std::unique_ptr<LocalNetworks> local_;
};

}  // namespace shoal::worker
