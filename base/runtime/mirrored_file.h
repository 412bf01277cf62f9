// MirroredFile is a small state file with a second copy, from which a damaged file is restored.
//
// The file itself is authoritative, so older daemons and offline tools need not know the copy. The
// copy is written after the file and is not synced. A write succeeds even if the copy does not fit
// on the disk. repair() brings a missing, stale or damaged copy up to date.
//
// Thread rule: the calls block, and the caller serializes those for one path.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/runtime/files.h"
#include "base/types/result.h"

namespace shoal {

class MirroredFile {
 public:
  // Returns kDataLoss for damaged content. Any other error, such as that of a newer format, leaves
  // both files unchanged.
  using Check = std::function<Status(const std::string& content)>;

  static std::string copy_of(const std::string& path) { return path + ".copy"; }

  explicit MirroredFile(const std::string& path) : path_(path), copy_(copy_of(path)) {}
  MirroredFile(std::string path, std::string copy)
      : path_(std::move(path)), copy_(std::move(copy)) {}

  Status write(std::string_view content, Outlives outlives = Outlives::kPower) const;
  Status remove() const;

  // Returns the content. A damaged or missing file is first replaced by its copy, which needs no
  // free space. Without a usable copy, nothing changes, and the error is kDataLoss or kNotFound.
  Result<std::string> repair(const Check& check) const;
  // As repair(), for a file whose absence means an empty state. The error for a file that cannot
  // be restored names the command that moves it aside, and continues with `then`.
  Status repair_or_advise(const Check& check, std::string_view then) const;

 private:
  void write_copy(std::string_view content) const;

  std::string path_;
  std::string copy_;
};

// Turns a Result into the answer of a MirroredFile::Check.
template <typename T>
Status status_of(const Result<T>& result) {
  return result ? ok_status() : Status(result.error());
}

// Returns PATH.damaged, or PATH.damaged.N if that exists.
std::string aside_path(const std::string& path);

// Renames a file or directory to aside_path(), and logs a warning that gives `consequence`.
Status set_aside(const std::string& path, std::string_view consequence);

}  // namespace shoal
