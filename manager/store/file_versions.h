// Which version of a secret or config a service gets, and when.
//
// Each FileUse pins one version, so a new version makes a new revision, and a rollback restores the
// earlier data. A SetFileData command starts a rollout. A service follows each rollout once, with
// its next update. Other updates keep the pins, so scaling does not undo a rollback.
//
// `docker stack deploy` updates the files first and the services afterwards. Its rollouts are
// deferred, so that the service's own update brings both changes. If no update comes, the leader
// proposes file_update_of() when files_due_at() has passed.
//
// All functions are pure, and applying a command depends on them.
#pragma once

#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

// A deploy may query a registry before it updates a service of its stack.
inline constexpr Duration kStackRolloutDelay = std::chrono::seconds(15);
// Other services only wait for the deploy's remaining files.
inline constexpr Duration kRolloutDelay = std::chrono::seconds(2);

using FileVersion = std::pair<TaskFileId, uint64_t>;

// Sets the versions in `task`, which is to replace that of `before`, or to be a new service's
// (null). A job gets newer versions only if it runs again: `task` differs, or `new_revision` is
// set. It also sets FileUse::templated. Idempotent.
void pin_files(const Store& store, const Service* before, TaskSpec& task,
               bool new_revision = false);
// Whether `op` was made from the spec that `service` had before new files alone changed it. Such an
// update is in sequence, and forms one step for a rollback with that change.
bool joins_file_update(const Service& service, const UpdateService& op);
// Records the rollouts that a new service has followed.
void note_pins(const Store& store, Service& created);
// The same for `after`, which results from applying `op` to `before`.
void note_pins(const Store& store, const Service& before, const UpdateService& op, Service& after);

// When the service is to follow a deferred rollout. Returns nothing if none waits, and for a job.
std::optional<WallTime> files_due_at(const Store& store, const Service& service);
// The update that changes nothing but the pins.
UpdateService file_update_of(const Service& service);
// The services, including jobs, whose spec pins other data than the newest of `file`. By name.
std::vector<const Service*> users_of_other_data(const Store& store, const TaskFile& file);

// The versions of all current and previous specs, of the revisions that tasks still run, and of the
// projects' releases.
std::set<FileVersion> pinned_versions(const Store& store);
// Whether this committed change can have shrunk pinned_versions(), which reads every service.
bool may_release_pin(const Store& store, const Change& change);

}  // namespace shoal::manager
