// The images that services need: those of their tasks, of earlier revisions that still run, of
// their rollbacks, and of their projects' releases. Pure.
//
// Nodes compare images by key. A key is an image ID, REPOSITORY@DIGEST or REPOSITORY:TAG, where the
// repository includes its registry.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace shoal::manager {

struct Service;
struct TaskSpec;

// Returns whether `reference` is "sha256:" and 64 hexadecimal digits.
bool is_image_id(std::string_view reference);
bool is_tag_key(std::string_view key);
// Returns an empty string if the reference is invalid.
std::string image_key(std::string_view reference);
std::string image_key(const TaskSpec& task);

class NeededImages {
 public:
  struct Need {
    std::string service;   // the name of one service that needs the image
    uint64_t version = 0;  // It changes when such a service is updated.

    friend bool operator==(const Need&, const Need&) = default;
  };

  void add(const Service& service);
  // Adds the image of a release, unless a service needs it too.
  void keep(const std::string& key, const std::string& service);
  // Returns null if no service needs the image. An ID also matches a service's abbreviation of it.
  const Need* find(const std::string& key) const;
  const std::map<std::string, Need>& by_key() const { return by_key_; }

  friend bool operator==(const NeededImages&, const NeededImages&) = default;

 private:
  void add(const Service& service, const TaskSpec& task);

  std::map<std::string, Need> by_key_;
  std::map<std::string, Need> by_id_prefix_;
};

}  // namespace shoal::manager
