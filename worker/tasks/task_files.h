// The secrets and configs of a task, from the data that the managers sent to the files that its
// container gets. A file with a template driver is expanded for each task. The result exists only
// in memory, like the data (containers/files/given_files.h).
#pragma once

#include <vector>

#include "containers/files/given_files.h"
#include "worker/session/catalogue.h"
#include "worker/tasks/task_container.h"

namespace shoal::worker {

// Returns the file of each of task.spec.files. kUnavailable: the managers have not sent one.
Result<std::vector<FilePtr>> files_of_task(const AssignedTask& task, const Catalogue& catalogue);

// `files` is the result of files_of_task(). Templates can take a fraction of a second, so this
// function is not for the strand. kInvalidArgument: a template failed.
Result<std::vector<GivenFile>> expand_files(const AssignedTask& task, const TaskPlace& place,
                                            const std::vector<FilePtr>& files);

}  // namespace shoal::worker
