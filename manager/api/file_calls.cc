// Secrets and configs: made, removed and looked at; see cluster_api.h.
#include "base/crypto/crypto.h"
#include "manager/api/cluster_api.h"
#include "manager/control/files.h"
#include "manager/store/file_versions.h"
#include "model/settings/service_labels.h"
#include "model/wire/service_wire.h"
#include "proto/control.pb.h"

namespace shoal::manager {
namespace {

Status answer_file_update(const Store& store, const ClusterCall& call, FileKind kind) {
  const auto& asked = request_of<shoal::control::UpdateFileRequest>(call);
  const TaskFile& file = *SHOAL_TRY(store.find_file(kind, asked.file()));
  auto& response = response_of<shoal::control::UpdateFileResponse>(call);
  *response.mutable_file() =
      wire::to_wire(SHOAL_TRY(control::inspect_file(store, kind, asked.file())));
  response.mutable_file()->clear_data();
  const control::Rollout rollout = control::rollout_of(store, file);
  response.mutable_services()->Assign(rollout.services.begin(), rollout.services.end());
  response.mutable_jobs()->Assign(rollout.jobs.begin(), rollout.jobs.end());
  return ok_status();
}

Result<const TaskFile*> earlier_version(const Store& store, FileKind kind, const std::string& file,
                                        uint64_t version) {
  const TaskFile& newest = *SHOAL_TRY(store.find_file(kind, file));
  if (const TaskFile* earlier = store.file(newest.id, version)) return earlier;
  return not_found(std::string("the managers no longer have version ") + std::to_string(version) +
                   " of " + noun_of(kind) + " \"" + newest.name + "\"");
}

Result<TaskFile> wanted_file(const Store& store, const shoal::control::UpdateFileRequest& asked) {
  TaskFile wanted = SHOAL_TRY(wire::from_wire(asked.wanted()));
  if (asked.restore_version() == 0) return wanted;
  const TaskFile& earlier =
      *SHOAL_TRY(earlier_version(store, wanted.kind, asked.file(), asked.restore_version()));
  wanted.data = earlier.data;
  wanted.template_driver = earlier.template_driver;
  return wanted;
}

}  // namespace

void ClusterApi::create_file(const CallPtr& call, const LeaderCalls::Call& now, StatusDone done) {
  const control::Request request{now.request_id, now.retried_since};
  const auto build = [this, call, request]() -> Result<Command> {
    const auto& asked = request_of<shoal::control::CreateFileRequest>(*call).file();
    return control::create_file_once(replica_.store(), request, SHOAL_TRY(wire::from_wire(asked)),
                                     draw());
  };
  const auto propose = now.retried_since == 0 ? change : change_again;
  propose(replica_, build, [call, done](const Result<Answer>& answer) {
    if (!answer) return done(answer.error());
    const auto* file = std::get_if<TaskFile>(&*answer);
    SHOAL_CHECK(file != nullptr && file->data.empty(), "making a file answers without its data");
    *response_of<shoal::control::CreateFileResponse>(*call).mutable_file() = wire::to_wire(*file);
    done(ok_status());
  });
}

void ClusterApi::remove_file(const CallPtr& call, const LeaderCalls::Call& now, StatusDone done) {
  const control::Request request{now.request_id, now.retried_since};
  const auto build = [this, call, request]() -> Result<Command> {
    const auto& asked = request_of<shoal::control::RemoveFileRequest>(*call);
    const FileKind kind = SHOAL_TRY(wire::from_wire(asked.kind()));
    return control::remove_file_once(replica_.store(), request, kind, asked.file(), draw());
  };
  const auto propose = now.retried_since == 0 ? change : change_again;
  propose(replica_, build, [this, call, id = request.id, done](const Result<Answer>& answer) {
    if (!answer) return done(answer.error());
    const auto handled = replica_.store().handled(id, 0);
    SHOAL_CHECK(handled.ok() && *handled, "what was just done is remembered");
    response_of<shoal::control::RemoveFileResponse>(*call).set_id((*handled)->network.str());
    done(ok_status());
  });
}

// An update that changes nothing writes nothing.
void ClusterApi::update_file(const CallPtr& call, StatusDone done) {
  replica_.read([this, call, done = std::move(done)](const Status& status) {
    if (!status) return done(status);
    const auto& asked = request_of<shoal::control::UpdateFileRequest>(*call);
    const Result<TaskFile> wanted = wanted_file(replica_.store(), asked);
    if (!wanted) return done(wanted.error());
    auto planned =
        control::update_file(replica_.store(), asked.file(), *wanted, draw(), asked.replace_data());
    if (!planned) return done(planned.error());
    std::optional<Command>& command = *planned;
    const FileKind kind = wanted->kind;
    if (!command) return done(answer_file_update(replica_.store(), *call, kind));
    replica_.propose(std::move(*command), [this, call, kind, done](const Result<Answer>& answer) {
      done(answer ? answer_file_update(replica_.store(), *call, kind) : Status(answer.error()));
    });
  });
}

Status ClusterApi::answer_file_read(const ClusterCall& call) {
  const Store& store = replica_.store();
  if (call.method == ClusterMethod::kListFiles) {
    const auto& asked = request_of<shoal::control::ListFilesRequest>(call);
    const FileKind kind = SHOAL_TRY(wire::from_wire(asked.kind()));
    auto& response = response_of<shoal::control::ListFilesResponse>(call);
    for (const TaskFile& file : control::list_files(store, kind)) {
      *response.add_files() = wire::to_wire(file);
    }
    return ok_status();
  }
  const auto& asked = request_of<shoal::control::InspectFileRequest>(call);
  const FileKind kind = SHOAL_TRY(wire::from_wire(asked.kind()));
  auto& response = response_of<shoal::control::InspectFileResponse>(call);
  *response.mutable_file() =
      wire::to_wire(SHOAL_TRY(control::inspect_file(store, kind, asked.file())));
  const uint64_t version = asked.compare_with_version();
  if (asked.compare_with().empty() && version == 0) return ok_status();
  const TaskFile* const stored = SHOAL_TRY(store.find_file(kind, asked.file()));
  const TaskFile* const earlier =
      version == 0 ? nullptr : SHOAL_TRY(earlier_version(store, kind, asked.file(), version));
  const std::string& other = earlier == nullptr ? asked.compare_with() : earlier->data;
  response.set_same_data(crypto::constant_time_equal(as_bytes(other), as_bytes(stored->data)));
  for (const Service* service : users_of_other_data(store, *stored)) {
    response.add_outdated_services(service->spec.name);
  }
  return ok_status();
}

}  // namespace shoal::manager
