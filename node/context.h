// Context owns the running parts of the daemon. The steps, the requests and the status all read it.
//
// Thread rule: the lifecycle thread starts and stops the parts. It changes `host`, `worker`,
// `manager` and the engine labels only on the strand, so both threads may read them.
#pragma once

#include <memory>
#include <stop_token>

#include "api/backend/attachments.h"
#include "api/backend/backend.h"
#include "api/backend/cluster_router.h"
#include "diagnose/observe/flows/recorder.h"
#include "node/address/host_watch.h"
#include "node/exposure/exposed_networks.h"
#include "node/host_part.h"
#include "node/identity/certificate_keeper.h"
#include "node/interruption.h"
#include "node/life_signs.h"
#include "node/manager_part.h"
#include "node/membership/member.h"
#include "node/streams/log_streams.h"
#include "node/streams/stream_hub.h"
#include "node/worker_part.h"
#include "worker/supply/image_keeper.h"

namespace shoal::node {

// The kernel features that this host lacks, by name and as sentences for the status.
struct MissingFeatures {
  std::vector<std::string> names;
  std::vector<std::string> sentences;
};

struct Context;
// steps.cc implements these four.
std::unique_ptr<membership::DiskSteps> make_disk_steps(Context& context);
std::unique_ptr<membership::WorkerSteps> make_worker_steps(Context& context);
std::unique_ptr<membership::ManagerSteps> make_manager_steps(Context& context);
std::unique_ptr<membership::DaemonSteps> make_daemon_steps(Context& context);

struct Context {
  // Runs `work` on the strand and waits for it. The caller may be the strand itself.
  void on_strand(const std::function<void()>& work) {
    strand.on_strand() ? work() : strand.call(work);
  }
  // Runs `work` on the lifecycle thread, unless the daemon stops first.
  void queue(std::function<void()> work) {
    lifecycle.post([this, work = std::move(work)] {
      if (!stopping.stop_requested()) work();
    });
  }
  // Runs `work` on the lifecycle thread, and cancels the work in `canceled` that is ahead of it.
  void preempt(const std::vector<Interruption*>& canceled, std::function<void()> work) {
    for (Interruption* each : canceled) each->begin();
    lifecycle.post([canceled, work = std::move(work)] {
      for (Interruption* each : canceled) each->end();
      work();
    });
  }

  const Paths paths;
  const Config config;  // It is the configuration at the start.
  const MissingFeatures missing;
  const Duration shortest_cert_expiry;
  Strand& strand;
  Clock& clock;
  Rng& rng;
  manager::NodeDescription description;
  api::Parts parts;  // strand only
  api::ClusterRouter router{strand, parts};
  api::Attachments attachments{strand, clock, parts};
  GossipSigns life_signs;

  std::unique_ptr<LogStreams> log_streams;
  std::unique_ptr<StreamHub> streams;
  std::unique_ptr<HostPart> host;
  std::unique_ptr<worker::Containers> containers;
  std::unique_ptr<worker::ImageSupply> image_supply;
  std::unique_ptr<worker::ImageKeeper> image_keeper;
  std::unique_ptr<diagnose::FlowRecorder> flows;
  std::unique_ptr<api::OverlayGateways> gateways;
  std::unique_ptr<ExposedNetworks> exposed;
  std::unique_ptr<api::Backend> backend;
  std::unique_ptr<WorkerPart> worker;
  std::unique_ptr<ManagerPart> manager;
  std::unique_ptr<HostWatch> host_watch;  // lifecycle thread only

  std::unique_ptr<membership::DiskSteps> disk_steps = make_disk_steps(*this);
  std::unique_ptr<membership::WorkerSteps> worker_steps = make_worker_steps(*this);
  std::unique_ptr<membership::ManagerSteps> manager_steps = make_manager_steps(*this);
  std::unique_ptr<membership::DaemonSteps> daemon_steps = make_daemon_steps(*this);
  std::unique_ptr<Timer> host_timer = strand.make_timer();
  std::unique_ptr<Timer> role_timer = strand.make_timer();
  membership::Member member{
      {*disk_steps, *worker_steps, *manager_steps, *daemon_steps}, clock, *role_timer};

  std::stop_source stopping;
  Interruption join_work;
  Interruption role_work;
  std::unique_ptr<CertificateKeeper> keeper;
  WorkThread lifecycle{"shoal-life"};  // It is last, so that it is joined first.
};

}  // namespace shoal::node
