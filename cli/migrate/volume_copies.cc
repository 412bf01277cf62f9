#include "cli/migrate/volume_copies.h"

#include "cli/migrate/report.h"

namespace shoal::cli::migrate {

Status declare_volumes(Migration& migration, const VolumesByHost& volumes, bool back) {
  Steps steps;
  for (const auto& [host, names] : volumes) {
    steps[host] = step_named("declare-volumes", {{"Volumes", array_of(names)}, {"Back", back}});
  }
  SHOAL_TRY(migration.run_steps(steps));
  return ok_status();
}

Status copy_volumes(Migration& migration, const VolumesByHost& volumes, bool back) {
  const Situation& situation = migration.situation();
  for (const std::string& phrase : describe_copies(situation, volumes, back)) {
    say("Copying volume " + phrase);
  }
  Steps steps;
  for (const auto& [host, names] : volumes) {
    Value& step = steps[host];
    step = step_named(back ? "return-volumes" : "take-volumes", {{"Volumes", array_of(names)}});
    for (const std::string& name : names) {
      const std::string chosen = plan_volume(situation, *host, name, back).chosen;
      if (!chosen.empty()) put_entry(step, "Chosen", name, chosen);
    }
  }
  SHOAL_TRY(migration.run_steps(steps));
  return ok_status();
}

}  // namespace shoal::cli::migrate
