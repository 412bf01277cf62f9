#include "tests/sim/cluster/checker.h"

#include <vector>

#include "tests/sim/cluster/judge/data_lasts.h"
#include "tests/sim/cluster/judge/dead_is_replaced.h"
#include "tests/sim/cluster/judge/leases_last.h"
#include "tests/sim/cluster/judge/members_return.h"
#include "tests/sim/cluster/judge/names_are_true.h"
#include "tests/sim/cluster/judge/operators_do_no_harm.h"
#include "tests/sim/cluster/judge/overlays_hold.h"
#include "tests/sim/cluster/judge/rest.h"
#include "tests/sim/cluster/judge/sole_owners.h"
#include "tests/sim/cluster/judge/status_is_true.h"
#include "tests/sim/cluster/judge/stops_have_reasons.h"
#include "tests/sim/cluster/judge/traffic_finds_life.h"
#include "tests/sim/cluster/judge/updates_hold.h"

namespace shoal::cluster_sim {
namespace {

// The outcomes are judged at every third refresh. A limit may therefore be passed by 3 s unnoticed.
constexpr uint64_t kRefreshesPerRound = 3;

}  // namespace

struct Checker::Parts {
  Parts(Cluster& judged, Ledger& requests) : cluster(judged), ledger(requests) {}

  void refresh() {
    truth.refresh();
    containers.refresh();
    updates.check();
    if (!watches_outcomes || ++refreshes % kRefreshesPerRound != 0) return;
    traffic.check();
    const std::vector<judge::Outage> found = outages.find();
    replacement.check(found);
    operators.check(found);
    status.check();
    overlays.check();
    leases.check();
    names.check();
    members.check();
  }

  void applied(const manager::Store& store, const std::vector<manager::Change>& changes) {
    containers.follow_ledger();
    const uint64_t generation = store.cluster()->generation;
    if (generation > history.generation()) {
      history.recover(store);
      owners.recovered();
      leases.recovered();
      updates.recovered();
    } else if (generation < history.generation()) {
      history.apply_astray(changes);
      names.applied(changes);
    } else if (!changes.empty() && history.apply(store.applied_index(), changes)) {
      owners.applied(changes);
      stops.applied(changes);
      leases.applied(changes);
      updates.applied(changes);
      data.applied(changes);
      names.applied(changes);
    }
  }

  Cluster& cluster;
  Ledger& ledger;
  judge::Verdicts verdicts{cluster.world()};
  judge::History history{cluster.world(), verdicts};
  judge::Truth truth{cluster, history};
  judge::SoleOwners owners{truth, verdicts};
  judge::StopsHaveReasons stops{truth, verdicts};
  judge::Outages outages{truth};
  judge::TrafficFindsLife traffic{truth, verdicts};
  judge::DeadIsReplaced replacement{outages, verdicts};
  judge::OperatorsDoNoHarm operators{truth, outages, verdicts};
  judge::StatusIsTrue status{truth, verdicts};
  judge::ContainerTruth containers{truth, ledger};
  judge::OverlaysHold overlays{truth, containers, verdicts};
  judge::LeasesLast leases{truth, containers, verdicts};
  judge::NamesAreTrue names{truth, containers, verdicts};
  judge::MembersReturn members{truth, verdicts};
  judge::UpdatesHold updates{truth, ledger, verdicts};
  judge::DataLasts data{truth, ledger, verdicts};
  bool watches_outcomes = false;
  uint64_t refreshes = 0;
};

Checker::Checker(Cluster& cluster, Ledger& ledger)
    : parts_(std::make_unique<Parts>(cluster, ledger)) {
  Parts& parts = *parts_;
  cluster.watch_store(std::bind_front(&Parts::applied, &parts));
  ledger.on_network_answer = std::bind_front(&judge::UpdatesHold::answered, &parts.updates);
  for (HostIndex host = 0; host < cluster.size(); ++host) {
    cluster.machine(host).kernel.on_pass = [&parts, host] { parts.updates.programmed(host); };
    Containerd::Observer& observer = cluster.machine(host).containerd.observer;
    observer.starting = [&parts, host](const Container& container) {
      if (container.is_standalone()) {
        parts.containers.starting(container.record.container.id());
        return parts.leases.starting(host, container);
      }
      parts.verdicts.saw("a task starts");
      const judge::Life& life = parts.truth.starting(host, container);
      parts.owners.starting(life);
      parts.data.starting(life, container);
    };
    observer.moving = [&ledger] { ledger.on_move_step(); };
    observer.stopping = [&parts](const Container& container) {
      parts.stops.stopping(parts.truth.stopping(container), container);
    };
    observer.exited = [&parts](const Container& container, int code) {
      if (container.is_standalone()) parts.containers.exited(container.record.container.id(), code);
      if (!container.is_standalone() && code == 0) parts.truth.completed(container);
    };
  }
  cluster.world().every(judge::Truth::kInterval, [&parts] { parts.refresh(); });
}

Checker::~Checker() = default;

void Checker::watch_outcomes() { parts_->watches_outcomes = true; }

bool Checker::expect_rest(Duration timeout) {
  return judge::expect_rest(parts_->truth, parts_->verdicts, timeout);
}

void Checker::expect_one_copy() { parts_->data.check_at_rest(); }

void Checker::violation(const std::string& kind, const std::string& text) {
  parts_->verdicts.violation(kind, text);
}

const Report& Checker::report() const { return parts_->verdicts.report(); }

}  // namespace shoal::cluster_sim
