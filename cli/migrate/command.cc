#include "cli/migrate/command.h"

#include "cli/migrate/migration.h"
#include "cli/migrate/node/step.h"
#include "cli/migrate/report.h"
#include "cli/render/render.h"

namespace shoal::cli::migrate {

Status execute_migration(Client& client, const Output& output, const MigrateCommand& command,
                         std::string& out, int& code) {
  using Action = MigrateCommand::Action;
  if (command.action == Action::kStep) {
    out += SHOAL_TRY(run_step(command));
    return ok_status();
  }
  const std::unique_ptr<Fleet> fleet = live_fleet(client);
  Migration migration(*fleet, command);
  SHOAL_TRY(migration.open());
  if (command.action == Action::kRun) return run_migration(migration);
  if (command.action == Action::kRollback) return roll_back_migration(migration);
  if (command.action == Action::kFinish) return finish_migration(migration);

  const Review review = review_move(migration.situation(), migration.scope());
  if (output.json) {
    out += review_document(review).json(4) + "\n";
  } else if (!output.format.empty()) {
    out += SHOAL_TRY(render_list(output.format, {}, {review_document(review)}));
  } else {
    out += SHOAL_TRY(review_text(review));
    out += review.has_refusals() ? "Some objects cannot move.\n" : "Nothing prevents the move.\n";
  }
  code = review.has_refusals() ? 1 : 0;
  return ok_status();
}

}  // namespace shoal::cli::migrate
