// One host's dockerd or shoald, as far as a migration uses it. Its volumes are real directories.
#pragma once

#include <algorithm>
#include <filesystem>
#include <map>
#include <string>

#include "base/runtime/files.h"
#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

// Returns the text between two marks, or up to the end.
inline std::string text_between(const std::string& text, const std::string& from, const char* to) {
  const size_t mark = text.find(from);
  if (mark == std::string::npos) return "";
  const size_t start = mark + from.size();
  return text.substr(start, text.find_first_of(to, start) - start);
}

// Returns the value of the request's filter_query().
inline std::string filter_in(const std::string& path) {
  const std::string value = text_between(path, ":%7b%22", ":");
  return value.substr(0, value.rfind("%22"));
}

struct FakeContainer {
  std::string service;
  uint64_t slot = 0;
  std::string volume;
  std::string anonymous_volume{};
  bool stopping = false;
};

class FakeDaemon final : public Engine {
 public:
  std::filesystem::path root;
  std::string node;
  std::vector<FakeContainer> containers;
  std::string volume_of_unlisted_container;
  std::map<std::string, std::string> images;  // IDs by name
  std::function<bool()> is_killed;
  std::function<void()> let_time_pass;
  std::function<Result<Value>(const Request&)> cluster_routes;

  std::filesystem::path files(const std::string& volume) const {
    return root / "volumes" / volume / "_data";
  }
  std::vector<std::string> volumes() const {
    std::vector<std::string> names;
    for (const auto& entry : std::filesystem::directory_iterator(root / "volumes")) {
      names.push_back(entry.path().filename());
    }
    std::ranges::sort(names);
    return names;
  }
  bool remove_volume(const std::string& name) const {
    for (const FakeContainer& each : containers) {
      if (each.volume == name || each.anonymous_volume == name) return false;
    }
    std::filesystem::remove_all(files(name).parent_path());
    return true;
  }

  bool pause_before(std::chrono::steady_clock::time_point deadline) override {
    let_time_pass();
    return std::exchange(last_deadline_, deadline) != deadline;
  }

  Result<std::string> send(const Request& request) override {
    if (is_killed()) return unavailable("killed");
    return SHOAL_TRY(route(request)).json();
  }

 private:
  Result<Value> route(const Request& request) {
    if (request.path == "/version") return Value();
    if (request.path == "/info") {
      const Value swarm = Value::object({{"NodeID", node}, {"ControlAvailable", true}});
      return Value::object(
          {{"DockerRootDir", root.string()}, {"LoggingDriver", "local"}, {"Swarm", swarm}});
    }
    if (request.path.starts_with("/containers")) return list_containers(filter_in(request.path));
    if (request.path.starts_with("/volumes")) return volume_routes(request);
    if (request.path.starts_with("/images")) return image_routes(request);
    return cluster_routes(request);
  }

  Value list_containers(const std::string& filter) const {
    Value list = Value::array();
    for (const FakeContainer& each : containers) {
      if (!filter.empty() && !filter.ends_with(each.service)) continue;
      Value mounts = Value::array();
      for (const std::string& name : {each.volume, each.anonymous_volume}) {
        if (name.empty()) continue;
        const char* const target = name == each.volume ? "/data" : "/tmp/kafka-logs";
        mounts.push(Value::object({{"Type", "volume"}, {"Name", name}, {"Destination", target}}));
      }
      Value item = Value::object({{"Id", each.service}, {"State", "running"}, {"Mounts", mounts}});
      put_entry(item, "Labels", "com.docker.swarm.service.name", each.service);
      list.push(item);
    }
    return list;
  }

  Result<Value> volume_routes(const Request& request) const {
    const auto describe = [this](const std::string& name) {
      const Result<std::string> labels = read_file(files(name).parent_path() / "labels");
      return Value::object({{"Name", name},
                            {"Driver", "local"},
                            {"Mountpoint", files(name).string()},
                            {"Labels", labels ? parse_document(*labels).value() : Value()}});
    };
    std::string name = text_between(request.path, "/volumes/", "?");
    if (name.empty()) {
      Value list = Value::array();
      for (const std::string& each : volumes()) {
        const bool used = each == volume_of_unlisted_container ||
                          std::ranges::count(containers, each, &FakeContainer::volume) != 0;
        if (used || filter_in(request.path) != "false") list.push(describe(each));
      }
      return Value::object({{"Volumes", list}});
    }
    if (name == "create") {
      const Value wanted = parse_document(request.json).value();
      name = text_at(wanted, "Name");
      std::filesystem::create_directories(files(name));
      if (!members_at(wanted, "Labels").empty()) {
        SHOAL_TRY(
            write_file_atomic(files(name).parent_path() / "labels", at(wanted, "Labels").json()));
      }
    }
    if (!std::filesystem::exists(files(name).parent_path())) return not_found("no such volume");
    if (request.method == "DELETE" && !remove_volume(name)) return conflict("volume is in use");
    return describe(name);
  }

  // As in the containerd image store, every image has a digest. There is no registry.
  Result<Value> image_routes(const Request& request) {
    const auto describe = [](const std::string& name, const std::string& id) {
      Value image = Value::object({{"Id", id}, {"RepoTags", Value::array({name})}});
      put(image, "RepoDigests", Value::array({name + "@" + id}));
      put(image, "RootFS.Layers", Value::array({id}));
      return image;
    };
    std::string wanted = text_between(request.path, "/images/", "/?");
    if (wanted == "json") {
      Value list = Value::array();
      for (const auto& [name, id] : images) list.push(describe(name, id));
      return list;
    }
    if (wanted == "load") {
      SHOAL_TRY(request.upload([this](std::string_view archive) {
        const Value image = parse_document(archive).value();
        images[texts_at(image, "RepoTags").at(0)] = text_at(image, "Id");
        return ok_status();
      }));
      return Value();
    }
    if (wanted == "get") wanted = text_between(request.path, "names=", "&");
    for (const auto& [name, id] : images) {
      if (name != wanted && id != wanted) continue;
      if (request.download) SHOAL_TRY(request.download(describe(name, id).json()));
      if (request.method == "POST") {
        images[text_between(request.path, "repo=", "&") + ":" +
               text_between(request.path, "&tag=", "&")] = id;
      }
      return describe(name, id);
    }
    return not_found("no such image");
  }

  std::chrono::steady_clock::time_point last_deadline_;
};

}  // namespace shoal::cli::migrate
