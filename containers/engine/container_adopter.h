// ContainerAdopter fills the table with the containers that an earlier run of the daemon left, and
// hands each to its lifecycle core. lifecycle/adoption.h decides how a container goes on.
//
// Thread rule: any thread, with the table's lock free. Only ready() blocks.
#pragma once

#include <atomic>
#include <mutex>

#include "containers/engine/container_renamer.h"
#include "containers/engine/oom_watcher.h"

namespace shoal::worker {

class ContainerAdopter {
 public:
  ContainerAdopter(const RuntimePlaces& places, Containerd& client, ContainerTable& table,
                   RecordStore& records, LifecycleDriver& driver, ContainerVolumes& volumes,
                   ExecProcesses& processes, ContainerRenamer& renamer, Images& images,
                   OomWatcher& ooms, Crew& crew)
      : places_(places),
        containerd_(client),
        table_(table),
        records_(records),
        driver_(driver),
        volumes_(volumes),
        processes_(processes),
        renamer_(renamer),
        images_(images),
        ooms_(ooms),
        crew_(crew) {}

  // Adopts in the background, and tries again until containerd answers.
  void start();
  // Adopts now, unless that is done.
  Status ready();
  bool is_done() const { return adopted_; }

 private:
  Status adopt();
  void adopt_one(const containerd::Container& stored, const containerd::Process* listed);
  void finish_removal(const std::string& id);

  const RuntimePlaces& places_;
  Containerd& containerd_;
  ContainerTable& table_;
  RecordStore& records_;
  LifecycleDriver& driver_;
  ContainerVolumes& volumes_;
  ExecProcesses& processes_;
  ContainerRenamer& renamer_;
  Images& images_;
  OomWatcher& ooms_;
  Crew& crew_;

  std::mutex adopting_;
  std::atomic<bool> adopted_{false};
};

}  // namespace shoal::worker
