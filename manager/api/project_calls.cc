#include "manager/api/project_calls.h"

#include "manager/control/commands.h"
#include "model/wire/release_wire.h"
#include "proto/control_projects.pb.h"

namespace shoal::manager {

Status answer_releases(const Store& store, const ClusterCall& call) {
  const auto& request = request_of<shoal::control::GetReleasesRequest>(call);
  const auto found = store.histories().find(request.project());
  if (found == store.histories().end()) return ok_status();
  services::ProjectHistory& history =
      *response_of<shoal::control::GetReleasesResponse>(call).mutable_history() =
          wire::to_wire(found->second);
  for (services::Release& release : *history.mutable_releases()) {
    if (release.number() != request.with_document()) release.clear_document();
  }
  return ok_status();
}

void serve_release_step(Replica& replica, const std::shared_ptr<ClusterCall>& call,
                        StatusDone done) {
  const auto build = [&replica, call]() -> Result<Command> {
    const auto& step = request_of<shoal::control::RecordReleaseRequest>(*call).step();
    return control::propose(replica.store(), SHOAL_TRY(wire::from_wire(step)),
                            {replica.wall(), replica.rng()});
  };
  change(replica, build, [done = std::move(done)](const Result<Answer>& answer) {
    done(answer ? ok_status() : Status(answer.error()));
  });
}

}  // namespace shoal::manager
