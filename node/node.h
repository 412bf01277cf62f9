// Node is the shell around the membership core (membership/member.h). It starts and stops the parts
// that need no cluster, and queues each request for the lifecycle thread, where the core runs one
// operation at a time. No operation touches the host's own networks.
//
// Thread rule: main calls start() and stop(). Any thread may call the methods of api::Lifecycle.
#pragma once

#include "api/backend/lifecycle.h"
#include "base/runtime/health.h"
#include "node/context.h"
#include "node/process/client_group.h"

namespace shoal::node {

class Node final : public api::Lifecycle {
 public:
  Node(Paths paths, Config config, ClientGroup group, MissingFeatures missing,
       Duration shortest_cert_expiry, Strand& strand, Clock& clock, Rng& rng);
  ~Node() override;

  // Resumes from the state directory. After an error, the daemon must not run.
  Status start();
  // Stops the node's parts, and leaves the data plane as it is. An operation that is under way is
  // either undone, or finished at the next start.
  void stop();

  // These two wait for the strand, so they must not run there.
  // Applies the settings that may change while the daemon runs.
  void configure(const Config& config);
  // Describes the node's state in one line.
  std::string summary();

  void init(control::InitRequest request, api::Done<control::InitResponse> done) override;
  void join(control::JoinRequest request, api::Done<control::JoinResponse> done) override;
  void leave(bool force, api::Done<control::LeaveResponse> done) override;
  void backup(api::Done<control::BackupChunk> done) override;
  void restore(const control::RestoreChunk& backup,
               api::Done<control::RestoreResponse> done) override;
  void unlock(std::string key, api::Done<control::UnlockResponse> done) override;
  void status(api::Done<control::StatusResponse> done) override;

  // It is valid from start() until this object is destroyed.
  api::Backend& backend() { return *context_.backend; }

 private:
  Status start_host();
  std::string choose_default_runtime();
  void start_containers();
  void add_routes(api::BlockingRoutes& routes, api::BlockingRoutes& diagnoses);
  void schedule_tick();  // on the strand

  const ClientGroup group_;
  health::Source runtime_warning_;
  Context context_;
};

}  // namespace shoal::node
