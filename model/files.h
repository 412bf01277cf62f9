// Task files: secrets and configs, files that the managers keep and give to tasks of services. One
// never changes: a service that is to have another content uses another file. They differ in that
// a config is shown to who asks, a secret to nobody but tasks. Plain values, as objects.h.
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

// Of commands that have to do with them, and of nodes that can give them to tasks (version_of()).
inline constexpr uint32_t kFilesVersion = 5;

struct TaskFile {
  TaskFileId id;
  FileKind kind = FileKind::kSecret;
  std::string name;  // unique in its kind
  Labels labels;
  std::string data;  // for tasks alone: it is in no log line and, of a secret, in no answer
  WallTime created_at;
  uint64_t version = 0;
  WallTime updated_at;  // when the labels last changed; zero: never
  Unknown unknown;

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
  uint32_t mode = 0444;  // as chmod's

  friend bool operator==(const FileUse&, const FileUse&) = default;
};

}  // namespace shoal::manager
