#include "cli/client/service_follow.h"

#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <thread>

#include "base/codec/unicode.h"
#include "cli/client/painter.h"
#include "cli/client/service_progress.h"

namespace shoal::cli {
namespace {

constexpr std::chrono::milliseconds kLookAgain{250};  // while a service becomes what it is to be
constexpr int kInterrupted = 130;                     // as shells say it: 128 and SIGINT

Instant steady_now() {
  return Instant{std::chrono::steady_clock::now().time_since_epoch().count()};
}

// Ctrl-C while a service is watched: says that it goes on, and ends.
class Interruption {
 public:
  Interruption() {
    struct sigaction action {};
    action.sa_handler = [](int) {
      constexpr char kText[] =
          "\nOperation continuing in background. Use `shoal service ps` to check progress.\n";
      const ssize_t written = write(STDERR_FILENO, kText, sizeof kText - 1);
      _exit(written < 0 ? 1 : kInterrupted);
    };
    sigaction(SIGINT, &action, &before_);
  }
  ~Interruption() { sigaction(SIGINT, &before_, nullptr); }
  Interruption(const Interruption&) = delete;
  Interruption& operator=(const Interruption&) = delete;

 private:
  struct sigaction before_ {};
};

}  // namespace

Status follow_service(Client& client, const Output& output, const std::string& service,
                      bool rollback, std::string& out) {
  std::fputs(escape_text(out).c_str(), stdout);
  std::fflush(stdout);
  out.clear();
  const Interruption interruption;
  ServiceProgress progress(rollback);
  Painter painter;
  control::InspectServiceRequest inspect;
  inspect.set_service(service);
  while (true) {
    const auto response = SHOAL_TRY(client.call(kInspectService, inspect));
    std::vector<control::ListedTask> tasks;
    if (response.service().wanted() <= kMostShownTasks) {
      control::ListTasksRequest request;
      request.set_service(service);
      const auto listed = SHOAL_TRY(client.call(kListTasks, request));
      tasks.assign(listed.tasks().begin(), listed.tasks().end());
    }
    const auto picture = progress.look(response.service(), tasks, steady_now());
    if (!output.quiet) painter.paint(picture.lines);
    if (picture.failed) return *picture.failed;
    if (picture.done) return ok_status();
    std::this_thread::sleep_for(kLookAgain);
  }
}

}  // namespace shoal::cli
