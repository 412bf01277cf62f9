// Task files: secrets and configs, files that the managers keep and give to tasks of services.
// Clients can read a config, but only tasks can read a secret. Plain values, as objects.h.
//
// The data of a file has numbered versions, and a version never changes. Each revision of a service
// pins one version of each file that it uses (manager/store/file_versions.h).
#pragma once

#include <string>

#include "model/objects.h"

namespace shoal::manager {

struct TaskFileTag {
  static constexpr std::string_view kNoun = "file";
  static constexpr std::string_view kArticle = "a";
};
using TaskFileId = StrongId<TaskFileTag>;

enum class FileKind { kSecret, kConfig };

// As people say it.
inline const char* noun_of(FileKind kind) {
  return kind == FileKind::kSecret ? "secret" : "config";
}

inline constexpr char kGoTemplateDriver[] = "golang";

struct TaskFile {
  TaskFileId id;
  FileKind kind = FileKind::kSecret;
  std::string name;  // unique in its kind
  Labels labels;
  std::string data;  // for tasks alone: it is in no log line and, of a secret, in no answer
  WallTime created_at;
  uint64_t version = 0;
  WallTime updated_at;  // when the labels or the data last changed; zero: never
  Unknown unknown;
  uint64_t data_version = 1;
  // The record holds an earlier version of the file `id`, which a service still pins.
  bool superseded = false;
  // The raft index and the time of the last request that services move to this data; zero: none.
  uint64_t rollout_index = 0;
  WallTime rollout_at;
  // kGoTemplateDriver, or empty for plain data. All versions of a file have the same driver.
  std::string template_driver;

  friend bool operator==(const TaskFile&, const TaskFile&) = default;
};

// How tasks have one.
struct FileUse {
  TaskFileId file;
  FileKind kind = FileKind::kSecret;
  std::string name;    // the file's
  std::string target;  // absolute, in the container
  uint32_t uid = 0;
  uint32_t gid = 0;
  uint32_t mode = 0444;       // as chmod's
  uint64_t data_version = 1;  // The managers choose it, whatever a client sends.
  bool templated = false;     // The managers copy it from the file.

  friend bool operator==(const FileUse&, const FileUse&) = default;
};

}  // namespace shoal::manager
