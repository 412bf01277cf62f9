#include "cli/client/services/service_follow.h"

#include <chrono>
#include <cstdio>
#include <thread>

#include "base/codec/unicode.h"
#include "base/runtime/standard_streams.h"
#include "cli/client/services/service_progress.h"
#include "cli/client/services/task_exits.h"
#include "cli/client/terminal/interruption.h"
#include "cli/client/terminal/painter.h"

namespace shoal::cli {
namespace {

constexpr std::chrono::milliseconds kLookAgain{250};  // while a service becomes what it is to be

Instant steady_now() {
  return Instant{std::chrono::steady_clock::now().time_since_epoch().count()};
}

}  // namespace

Status follow_service(Client& client, const Output& output, const std::string& service,
                      bool rollback, std::string& out, bool forced) {
  std::fputs(escape_text(out).c_str(), stdout);
  (void)flush_standard_output();
  out.clear();
  const Interruption interruption;
  ServiceProgress progress(rollback, forced);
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
    if (picture.done) return await_task_exits(client, {response.service().service().id()});
    std::this_thread::sleep_for(kLookAgain);
  }
}

}  // namespace shoal::cli
