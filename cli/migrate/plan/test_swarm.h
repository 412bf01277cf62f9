// Small clusters for the tests of the plan, with documents in the form that dockerd 20.10 returns.
#pragma once

#include <gtest/gtest.h>

#include <map>

#include "cli/migrate/plan/review.h"

namespace shoal::cli::migrate {

inline Value document_of(std::string_view json) { return parse_document(json).value(); }

// IDs have 25 characters.
inline std::string id_of(std::string name) { return name.append(25 - name.size(), '0'); }

inline Value task_on(const std::string& node, uint64_t slot, const char* state = "running",
                     const char* desired = "running") {
  Value task = Value::object({{"NodeID", node}, {"Slot", slot}, {"DesiredState", desired}});
  put(task, "Status.State", state);
  return task;
}

// `changes` maps paths of the spec to JSON.
inline Value service_document(const std::string& name, const std::string& stack,
                              const std::map<std::string, std::string>& changes = {}) {
  Value spec = document_of(R"({"Labels": {}, "Mode": {"Replicated": {"Replicas": 1}},
      "TaskTemplate": {"ContainerSpec": {"Image": "web:1", "Isolation": "default"},
                       "Resources": {}, "ForceUpdate": 0, "Runtime": "container"},
      "EndpointSpec": {"Mode": "vip"}})");
  put(spec, "Name", name);
  if (!stack.empty()) put_entry(spec, "Labels", kStackLabel, stack);
  for (const auto& [path, json] : changes) put(spec, path, document_of(json));
  return Value::object({{"ID", id_of("service")}, {"Spec", spec}});
}

inline std::string volume_mount(const std::string& source) {
  const Value mount = Value::object({{"Type", "volume"}, {"Source", source}, {"Target", "/data"}});
  return Value::array({mount}).json();
}

// Three hosts in both clusters. h1 is s1... in Swarm and n1... in Shoal.
class TwoClusters : public testing::Test {
 protected:
  TwoClusters() {
    situation_.swarm.swarm = Value::object({{"ID", "swarm"}});
    situation_.shoal.emplace();
    shoal_ = &*situation_.shoal;
    shoal_->swarm = Value::object({{"ID", "shoal"}});
    for (const std::string number : {"1", "2", "3"}) {
      Value node = document_of(R"({"Spec": {"Labels": {}, "Role": "worker",
          "Availability": "active"}, "Status": {"State": "ready"},
          "Description": {"Platform": {"OS": "linux"}}})");
      put(node, "Description.Hostname", "h" + number);
      put(node, "ID", id_of("s" + number));
      situation_.swarm.nodes.push_back(node);
      put(node, "ID", id_of("n" + number));
      shoal_->nodes.push_back(node);
      Host& host = situation_.hosts.emplace_back();
      host.name = "h" + number;
      host.swarm_node = id_of("s" + number);
      host.shoal_node = id_of("n" + number);
      host.docker = document_of(R"({"RootDir": "/var/lib/docker", "LoggingDriver": "json-file"})");
    }
  }

  // `hosts` has the number of each slot's host, as in "213".
  Service& add_service(const Value& document, std::string_view hosts = "1") {
    Value::Array tasks;
    for (const char host : hosts) tasks.push_back(task_on(id_of({'s', host}), tasks.size() + 1));
    return situation_.swarm.services.emplace_back(read_service(document, tasks).value());
  }
  Service& add_stopped_service(const Value& document, std::string_view hosts, Phase phase) {
    Service& service = add_service(document, hosts);
    service.phase = phase;
    service.target = "shoal";
    return service;
  }

  void add_network(const std::string& name, std::string_view members = "{}") {
    Value network = document_of(members);
    put(network, "Name", name);
    put(network, "Id", id_of(name));
    put(network, "Scope", "swarm");
    if (text_at(network, "Driver").empty()) put(network, "Driver", "overlay");
    situation_.swarm.networks.push_back(network);
  }
  static std::string on_network(const std::string& name) {
    return R"([{"Target": ")" + id_of(name) + R"("}])";
  }

  static void add_volume(Value& survey, const std::string& name) {
    Value::Array volumes = items_at(survey, "Volumes");
    volumes.push_back(Value::object({{"Name", name}, {"Driver", "local"}, {"Mountpoint", "/v"}}));
    put(survey, "Volumes", volumes);
  }

  Scope scope(const std::vector<std::string>& names = {}) const {
    return select_scope(situation_, names).value();
  }
  // Returns "RESULT: REMARKS".
  std::string verdict(const std::string& name, const std::vector<std::string>& names = {}) const {
    for (const Verdict& each : review_move(situation_, scope(names)).objects) {
      if (each.name != name) continue;
      return each.result + ": " + listed(each.remarks.refusals) + listed(each.remarks.differences);
    }
    return "unlisted";
  }

  Situation situation_;
  Cluster* shoal_;
};

}  // namespace shoal::cli::migrate
