// A project is a stack or a Compose project. DNS prefers the names of the client's own project.
//
// Gossip's endpoint records are frozen, and older nodes must read a service's record too. Both
// therefore carry the project as a tag among their aliases. A tag begins with an empty label, so no
// release serves it as a DNS name, and no user can give it as an alias.
#pragma once

#include <string>
#include <string_view>

#include "model/container/long_names.h"

namespace shoal {

inline constexpr char kStackLabel[] = "com.docker.stack.namespace";
inline constexpr char kComposeProjectLabel[] = "com.docker.compose.project";
inline constexpr std::string_view kProjectTagPrefix = ".project.";
// A service's record has one such tag for each name in its label shoal.reserved-names.
inline constexpr std::string_view kReservedNameTagPrefix = ".reserved.";
// The tag of an endpoint whose name is unique only on its host (compose_names.h).
inline constexpr std::string_view kPerHostTag = ".per-host";
// A host reserves such a name of its own containers with this prefix, also while they are stopped.
inline constexpr std::string_view kOwnNamePrefix = ".host.";

// Returns the project that the label `key` names, or "". A hash stands in for an unusual value.
template <typename Labels>
std::string project_in_label(const Labels& labels, const char* key) {
  constexpr size_t kHashDigits = 16;
  const auto label = labels.find(key);
  if (label == labels.end() || label->second.empty()) return {};
  if (is_endpoint_name(label->second)) return short_form_of(label->second);
  const std::string abbreviated = abbreviate_name(label->second);
  return abbreviated.substr(abbreviated.size() - kHashDigits);
}

// `labels` must not include those of an image: Compose labels the images that it builds.
template <typename Labels>
std::string project_of(const Labels& labels) {
  const std::string stack = project_in_label(labels, kStackLabel);
  return stack.empty() ? project_in_label(labels, kComposeProjectLabel) : stack;
}

// For a container whose labels are already merged with its image's. A project label counts only if
// the labels show that Swarm or Compose created the container, because both override that label.
template <typename Labels>
std::string project_of_merged(const Labels& labels) {
  if (labels.contains("com.docker.swarm.task.id")) return project_in_label(labels, kStackLabel);
  if (!labels.contains("com.docker.compose.oneoff")) return {};
  return project_in_label(labels, kComposeProjectLabel);
}

inline std::string project_tag(const std::string& project) {
  return std::string(kProjectTagPrefix) + project;
}

// Returns the project whose tag is among the aliases, or "".
template <typename Aliases>
std::string tagged_project(const Aliases& aliases) {
  for (const std::string& alias : aliases) {
    if (alias.starts_with(kProjectTagPrefix)) return alias.substr(kProjectTagPrefix.size());
  }
  return {};
}

}  // namespace shoal
