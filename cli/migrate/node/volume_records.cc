#include "cli/migrate/node/volume_records.h"

#include <filesystem>

#include "base/runtime/files.h"

namespace shoal::cli::migrate {
namespace {

constexpr char kStateSuffix[] = ".state";
constexpr uint64_t kCopiesVersion = 1;

Result<std::string> read_if_present(const std::string& path) {
  Result<std::string> text = read_file(path);
  if (!text && text.error().code == ErrorClass::kNotFound) return std::string();
  return text;
}

Value tree_record(const FileTree& tree) {
  return Value::object(
      {{"Identity", tree.identity}, {"Fingerprint", std::to_string(tree.fingerprint)}});
}

}  // namespace

std::vector<std::string> VolumeRecords::names() const {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory_, error), end; !error && entry != end;
       entry.increment(error)) {
    if (entry->path().extension() == kStateSuffix) names.push_back(entry->path().stem());
  }
  return names;
}

Result<std::string> VolumeRecords::state(const std::string& name) const {
  std::string word = SHOAL_TRY(read_if_present(state_path(name)));
  for (const char* known : {"", kCopyingState, kCopiedState, kMovedState, kReturnedState}) {
    if (word == known) return word;
  }
  return damaged(name);
}

Status VolumeRecords::set_state(const std::string& name, std::string_view state) {
  const std::string path = state_path(name);
  if (SHOAL_TRY(read_if_present(path)) == state) return ok_status();  // Its time must stay.
  if (!state.empty()) return write_file_atomic(path, state);
  SHOAL_TRY(remove_file(path));
  SHOAL_TRY(remove_file(copies_path(name)));
  return sync_directory_of(path);
}

Status VolumeRecords::record_equal(const std::string& name, const FileTree& docker,
                                   const FileTree& shoal) {
  const Value record = Value::object({{"Version", kCopiesVersion},
                                      {kDockerSide, tree_record(docker)},
                                      {kShoalSide, tree_record(shoal)}});
  return write_file_atomic(copies_path(name), record.json());
}

Result<CopyCondition> VolumeRecords::condition(const std::string& name, std::string_view state,
                                               std::string_view side, const FileTree& tree) const {
  const CopyCondition other = tree.inodes == 0 ? CopyCondition::kEmpty : CopyCondition::kUnrelated;
  if (state != kMovedState && state != kReturnedState) return other;
  // Operators empty Docker's old directories to gain space, which is no news for Shoal's copy.
  if (side == kDockerSide && tree.inodes == 0) return other;
  const std::string text = SHOAL_TRY(read_if_present(copies_path(name)));
  bool changed = false;
  if (text.empty()) {
    // 0.3.0 recorded no fingerprints, and may have rewritten the state while Shoal's service ran.
    const int64_t recorded = SHOAL_TRY(scan_tree(state_path(name))).changed;
    if (tree.created > recorded) return other;
    changed = tree.changed > recorded || (side == kShoalSide && state == kMovedState);
  } else {
    const Result<Value> record = parse_document(text);
    if (!record || number_at(*record, "Version") != kCopiesVersion) return damaged(name);
    const Value& then = at(*record, side);
    if (tree.identity.empty() || text_at(then, "Identity") != tree.identity) return other;
    changed = text_at(then, "Fingerprint") != std::to_string(tree.fingerprint);
  }
  return changed ? CopyCondition::kChanged : CopyCondition::kUnchanged;
}

std::string VolumeRecords::state_path(const std::string& name) const {
  return directory_ + "/" + name + kStateSuffix;
}

std::string VolumeRecords::copies_path(const std::string& name) const {
  return directory_ + "/" + name + ".copies";
}

Error VolumeRecords::damaged(const std::string& name) const {
  return data_loss("the state of volume " + name + " in " + directory_ +
                   " is damaged, or a newer version of Shoal wrote it");
}

}  // namespace shoal::cli::migrate
