#include "node/state_tool/manager_repair.h"

#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/standard_streams.h"
#include "base/runtime/system_ports.h"
#include "manager/manager.h"
#include "manager/recovery/salvage.h"
#include "manager/security/data_key.h"
#include "manager/state_layout.h"
#include "node/paths.h"

namespace shoal::node {

Result<std::string> reset_manager(const std::string& state_dir) {
  const Paths paths{.state_dir = state_dir};
  std::error_code error;
  if (!std::filesystem::is_directory(paths.manager_dir(), error)) {
    return not_found("there is no manager state in " + state_dir);
  }
  const Result<FileLock> lock = FileLock::acquire(paths.lock());
  if (!lock) return lock.error().wrap("cannot lock the state directory; stop shoald first");
  const std::string kept = SHOAL_TRY(manager::Manager::set_aside(
      paths.manager_dir(), manager::Superseded::kDamaged, SystemClock().wall()));
  if (kept.empty()) return std::string("This manager already has no state. Start shoald.\n");
  return "Moved this manager's state to " + kept + ", where it stays for " +
         std::to_string(manager::kSupersededDays) +
         " days.\nStart shoald. It copies the state from the other managers. If there are none, "
         "'shoal status' shows the next step.\n" +
         (manager::Manager::is_locked(kept) ? "With autolock, run 'shoal unlock' first.\n" : "");
}

Result<std::string> back_up_superseded(const std::string& directory, const std::string& file,
                                       const AskKey& ask) {
  std::error_code error;
  if (!std::filesystem::exists(manager::key_path(directory), error)) {
    return not_found("there is no manager state in " + directory +
                     ": name a directory that contains the file data_key");
  }
  if (file == "-") {
    SHOAL_TRY(check_output_is_redirected("a backup"));
  } else if (std::filesystem::exists(file, error)) {
    return conflict("the file " + file + " already exists: choose another name");
  }
  std::string unlock_key;
  if (manager::Manager::is_locked(directory)) {
    unlock_key = SHOAL_TRY(manager::parse_unlock_key(SHOAL_TRY(ask())));
  }
  SystemRng rng;
  const std::string backup = SHOAL_TRY(manager::salvage_backup(directory, unlock_key, rng));
  if (file == "-") {
    SHOAL_TRY(write_secret_output(backup));
    return std::string();
  }
  SHOAL_TRY(write_file_atomic(file, backup));
  return "Wrote the cluster's state to " + file + ". It contains all keys and secrets.\n";
}

}  // namespace shoal::node
