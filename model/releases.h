// The releases of a Compose project, and which of them its services have. Pure.
//
// A service's spec has the number of the release that last changed it, in a label. That label goes
// back with every kind of rollback, so it always tells the truth. A service has each release that
// lists it with this number and with its image, and an unchanged service therefore has several.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/services.h"

namespace shoal::manager {

inline constexpr char kChangedInLabel[] = "deployed-in-release";
inline constexpr size_t kKeptReleases = 5;
// A release must fit into one raft entry.
inline constexpr size_t kMaxReleaseBytes = size_t{1} << 20;
inline constexpr size_t kMaxBytesOfAllReleases = size_t{64} << 20;

// Identifies what a service runs.
struct ServiceCode {
  uint64_t changed_in = 0;  // 0: No recorded release has changed the service.
  std::string image;        // as a key of needed_images.h

  friend bool operator==(const ServiceCode&, const ServiceCode&) = default;
};
using ProjectCode = std::map<std::string, ServiceCode>;  // by the service's name

uint64_t changed_in(const Labels& service_labels);
ServiceCode code_of(const ServiceSpec& spec);

struct ReleasedService {
  ServiceCode code;
  std::vector<std::string> dependencies{};  // names of services

  friend bool operator==(const ReleasedService&, const ReleasedService&) = default;
};

// The numbers are stored.
enum class ReleaseOutcome : uint8_t { kUnfinished = 0, kSucceeded = 1, kFailed = 2, kAdopted = 3 };

struct Release {
  uint64_t number = 0;
  WallTime created_at{};
  ReleaseOutcome outcome = ReleaseOutcome::kUnfinished;
  std::map<std::string, ReleasedService> services{};  // by name
  std::map<TaskFileId, uint64_t> files{};             // The managers keep these data versions.
  std::string document{};                             // Only clients read it.
  // The good release that the project had before. After a rollback, it is not the newest one.
  uint64_t replaced = 0;

  bool is_good() const {
    return outcome == ReleaseOutcome::kSucceeded || outcome == ReleaseOutcome::kAdopted;
  }
  bool has(const std::string& service, const ServiceCode& code) const;
  // Returns whether the release has each of these services. It may have more.
  bool has_all(const ProjectCode& running) const;
  size_t bytes() const;

  friend bool operator==(const Release&, const Release&) = default;
};

struct ProjectHistory {
  std::string project;
  std::vector<Release> releases{};  // oldest first
  uint64_t target = 0;              // the release of the last deployment or rollback
  bool returning = false;           // A rollback to `target` has begun, and has not succeeded.
  uint64_t version = 0;
  Unknown unknown{};

  // These four return null if there is no such release.
  const Release* find(uint64_t number) const;
  const Release* last_good_before(uint64_t number) const;
  // Returns the release that all services have, or the target if the project is mixed.
  const Release* live(const ProjectCode& running) const;
  // Returns the release to which a rollback without a number goes.
  const Release* fallback(const ProjectCode& running) const;

  // Drops the releases that are neither recent nor needed to go back.
  void trim(const ProjectCode& running);

  friend bool operator==(const ProjectHistory&, const ProjectHistory&) = default;
};

}  // namespace shoal::manager
