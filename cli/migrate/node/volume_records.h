// The two small files that a host keeps for each volume that has begun to move.
//
// NAME.state has one word, so that an interrupted copy can be repeated or undone:
//
//     (no file)   A volume of that name in Shoal is unrelated to Docker's.
//     copying     The migration has created Shoal's volume, but has not filled it.
//     copied      The copy is complete. It counts as `moved` once it has been renamed.
//     moved       The volume was copied to Shoal.
//     returned    It was copied back, and Shoal's volume is to be removed.
//
// NAME.copies has the identity and fingerprint of both directories from when they were equal.
// Neither file says which copy is newer now: only a comparison with the present files does.
#pragma once

#include <string>
#include <vector>

#include "base/runtime/file_tree.h"
#include "cli/migrate/plan/copies.h"

namespace shoal::cli::migrate {

inline constexpr char kCopyingState[] = "copying";
inline constexpr char kCopiedState[] = "copied";
inline constexpr char kMovedState[] = "moved";
inline constexpr char kReturnedState[] = "returned";

class VolumeRecords {
 public:
  explicit VolumeRecords(std::string directory) : directory_(std::move(directory)) {}

  const std::string& directory() const { return directory_; }
  std::vector<std::string> names() const;
  // Returns kDataLoss for an unknown word.
  Result<std::string> state(const std::string& name) const;
  // An empty state removes both files.
  Status set_state(const std::string& name, std::string_view state);

  Status record_equal(const std::string& name, const FileTree& docker, const FileTree& shoal);
  // Judges the present files of an existing volume.
  Result<CopyCondition> condition(const std::string& name, std::string_view state,
                                  std::string_view side, const FileTree& tree) const;

 private:
  std::string state_path(const std::string& name) const;
  std::string copies_path(const std::string& name) const;
  Error damaged(const std::string& name) const;

  const std::string directory_;
};

}  // namespace shoal::cli::migrate
