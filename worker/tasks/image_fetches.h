// ImageFetches tracks which tasks wait for which image, so that TaskCore fetches each image once
// for all of them. Pure.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "worker/tasks/pull_backoff.h"

namespace shoal::worker {

class ImageFetches {
 public:
  // Local images, and those that no registry has, are known sooner.
  static constexpr Duration kLateImage = std::chrono::seconds(1);
  // A user may load the image while its fetch is late.
  static constexpr Duration kFindAgain = std::chrono::seconds(2);

  struct Wait {
    bool fetch = false;   // The caller must fetch the image now.
    std::string message;  // The task reports this meanwhile.
  };
  struct Late {
    TaskId task;
    std::string image;
    bool first = false;  // The fetch has just become late.
  };

  // `delay` is the failure whose backoff applies to the task, or null.
  Wait join(const TaskId& task, const std::string& image, const PullBackoff::Failure* delay,
            Instant now);
  // Returns whether the task was waiting.
  bool leave(const TaskId& task, const std::string& image);
  // Ends a fetch, and returns the tasks that waited for it.
  std::set<TaskId> finish(const std::string& image);

  // Returns the images to fetch now that their delay is over, if a task still needs them.
  std::vector<std::string> take_delayed(Instant now,
                                        const std::function<bool(const TaskId&)>& needs);
  std::vector<Late> take_late(Instant now);
  Instant next_deadline() const;

 private:
  struct Fetch {
    std::set<TaskId> waiting;
    Instant look_at;
    bool late = false;
    Instant start_at = Instant::max();  // The maximum means that it is under way.

    void start(Instant now);
  };

  std::map<std::string, Fetch> fetches_;  // by image
};

}  // namespace shoal::worker
