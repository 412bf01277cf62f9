#include "base/runtime/mirrored_file.h"

#include <unistd.h>

#include <filesystem>

#include "base/codec/shell_word.h"
#include "base/runtime/log.h"

namespace shoal {
namespace {

constexpr size_t kMaxMirroredFile = 64U << 20;  // bytes; no state file is larger

Result<std::string> read_checked(const std::string& path, const MirroredFile::Check& check) {
  Result<std::string> content = read_file(path, kMaxMirroredFile);
  if (!content && content.error().code == ErrorClass::kInvalidArgument) {
    return data_loss(path + " is damaged");
  }
  if (content) SHOAL_TRY(check(*content));
  return content;
}

bool is_lost(const Error& error) {
  return error.code == ErrorClass::kDataLoss || error.code == ErrorClass::kNotFound;
}

Status rename_path(const std::string& from, const std::string& to) {
  std::error_code error;
  std::filesystem::rename(from, to, error);
  if (error) return internal_error("cannot rename " + from + " to " + to + ": " + error.message());
  return ok_status();
}

}  // namespace

Status MirroredFile::write(std::string_view content, Outlives outlives) const {
  SHOAL_TRY(write_file_atomic(path_, content, 0600, outlives));
  write_copy(content);
  return ok_status();
}

// A stale copy would be worse than none.
void MirroredFile::write_copy(std::string_view content) const {
  if (!write_file_atomic(copy_, content, 0600, Outlives::kProcess)) (void)remove_file(copy_);
}

// The copy goes first, or a crash would let it bring the file back.
Status MirroredFile::remove() const {
  SHOAL_TRY(remove_file(copy_));
  return remove_file(path_);
}

Result<std::string> MirroredFile::repair(const Check& check) const {
  Result<std::string> content = read_checked(path_, check);
  if (content) {
    const Result<std::string> copy = read_file(copy_, kMaxMirroredFile);
    if (!copy || *copy != *content) write_copy(*content);
    return content;
  }
  if (!is_lost(content.error())) return content;
  Result<std::string> copy = read_checked(copy_, check);
  if (!copy) return is_lost(copy.error()) ? content.error() : copy.error();
  // With a link instead of a rename, the path exists at every moment.
  const std::string aside = aside_path(path_);
  const bool kept = link(path_.c_str(), aside.c_str()) == 0;
  SHOAL_TRY(rename_path(copy_, path_));
  log::warn("state", "restored a damaged or missing file from its copy file={} kept={}", path_,
            kept ? aside : "-");
  // This syncs the file and creates a new copy, unless the disk is full.
  (void)write(*copy);
  return copy;
}

Status MirroredFile::repair_or_advise(const Check& check, std::string_view then) const {
  const Result<std::string> content = repair(check);
  if (content || content.error().code == ErrorClass::kNotFound) return ok_status();
  if (content.error().code != ErrorClass::kDataLoss) return content.error();
  return data_loss(
      content.error().message + ", and has no usable copy: restore it from a backup, or run `mv " +
      as_shell_word(path_) + " " + as_shell_word(aside_path(path_)) + "`, " + std::string(then));
}

std::string aside_path(const std::string& path) {
  std::string aside = path + ".damaged";
  std::error_code error;
  for (int i = 2; std::filesystem::exists(std::filesystem::symlink_status(aside, error)); ++i) {
    aside = path + ".damaged." + std::to_string(i);
  }
  return aside;
}

Status set_aside(const std::string& path, std::string_view consequence) {
  const std::string aside = aside_path(path);
  SHOAL_TRY(rename_path(path, aside));
  log::warn("state", "moved a damaged file aside; {} file={} kept={}", consequence, path, aside);
  return ok_status();
}

}  // namespace shoal
