// Projects and facts for the tests of `shoal deploy`. The tests run in the root of the source tree.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string_view>

#include "base/runtime/files.h"
#include "cli/deploy/plan/plan.h"

namespace shoal::cli::deploy {

inline Value json_of(std::string_view text) { return migrate::parse_document(text).value(); }

// Returns a project of testdata/, as Compose 2 or 5 has read it.
inline Project recorded_project(const std::string& name, const std::string& version = "5") {
  const std::string path = "cli/deploy/testdata/" + name + "/compose" + version + ".json";
  return read_project(read_file(path).value(), version + ".0.0").value();
}

// Returns the project "app". Its services get an image, and its volumes need no definitions.
inline Project project_with(std::string_view services, const Value::Object& more = {}) {
  Value model(more);
  put(model, "name", "app");
  const Value given = json_of(services);
  for (auto [key, service] : members_at(given, "")) {
    put(service, "image", "box:1");
    put_entry(model, "services", key, service);
  }
  return read_project(model.json(), "5.0.0").value();
}

// The ID of the node h1 is "n111...".
inline std::string node_id(int number) {
  return "n" + std::string(24, static_cast<char>('0' + number));
}

// Returns the manager h1, which deploys, and the workers h2 and h3, all without any object.
inline Facts empty_cluster(const Project& project) {
  Facts facts;
  facts.self = node_id(1);
  for (int number = 1; number <= 3; ++number) {
    manager::Node& node = facts.nodes.emplace_back();
    node.id = NodeId(node_id(number));
    node.description.hostname = "h" + std::to_string(number);
    node.description.os = "linux";
    node.description.architecture = "x86_64";
    node.addresses.gossip = HostPort{Ip::parse("192.0.2." + std::to_string(number)).value(), 7946};
    node.spec.role = number == 1 ? manager::Role::kManager : manager::Role::kWorker;
    node.status.state = manager::NodeState::kReady;
    facts.surveys[node_id(number)] = Value::Object();
  }
  for (const auto& service : members_at(project.model, "services")) {
    facts.images[service.first] = {.pin = "sha256:" + std::string(64, '1'), .inspected = true};
  }
  for (const std::string& path : files_to_read(project)) {
    const bool is_file = path.find('.', path.rfind('/') + 1) != std::string::npos;
    facts.host_files.emplace(path, is_file ? Result<HostFile>(HostFile{"{}", 7, 8, 0750})
                                           : invalid_argument("not a regular file"));
  }
  facts.variables["TOKEN"] = "t0k3n";
  return facts;
}

inline const Service& service_in(const Stack& stack, std::string_view key) {
  const auto found = std::ranges::find(stack.services, key, &Service::key);
  SHOAL_CHECK(found != stack.services.end(), "the test names a service of its project");
  return *found;
}

// Makes `facts` have the stack's services and files, as after a deployment.
inline void add_deployed(const Stack& stack, Facts& facts) {
  for (const Service& service : stack.services) {
    facts.services[service.name].document =
        Value::object({{"ID", service.name}, {"Spec", service.spec}});
  }
  for (const auto& [name, file] : stack.files) {
    facts.files[name] = Value::object({{"ID", name.second}, {"Spec", file.spec}});
    facts.comparisons[name].same_data = true;
  }
  for (const auto& [name, network] : stack.networks) {
    Value document = network.request;
    put(document, "Id", name);
    put(document, "Scope", "swarm");
    facts.networks.push_back(document);
  }
}

}  // namespace shoal::cli::deploy
