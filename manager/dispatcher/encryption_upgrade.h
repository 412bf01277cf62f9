// EncryptionUpgrade gives a cluster from 0.6.0 the default of new clusters: encrypted overlays.
// Pure, and part of the Dispatcher.
//
// It acts only while nobody has chosen (ClusterSettings::encrypt_by_default). It waits until the
// cluster version has risen and a check has shown that all nodes reach each other on the tunnel's
// port, because behind an older firewall new overlays would take the slow relay.
#pragma once

#include <optional>
#include <string>

#include "manager/dispatcher/reach.h"
#include "manager/store/store.h"

namespace shoal::manager {

class EncryptionUpgrade {
 public:
  // The pause after a check doubles from the first value to the second.
  static constexpr Duration kFirstPause = std::chrono::seconds(1);
  static constexpr Duration kMaxPause = std::chrono::seconds(20);
  // Each node adds this to the longest pause, which bounds the calls per second in a large cluster.
  static constexpr Duration kPausePerNode = std::chrono::milliseconds(200);

  explicit EncryptionUpgrade(const Store& store) : store_(store) {}

  // Returns the number of a check, if one is due. Only one check runs at a time.
  std::optional<uint64_t> take_check(Instant now);
  // Ignores a check that began before clear().
  void checked(uint64_t check, const Reach& reach, Instant now);
  // Returns a command once after each check that passed. A lost command leads to another check.
  std::optional<SetClusterSettings> take_command();
  Instant next_deadline() const;
  void clear();

  // Returns a clause that follows "once", or "" if the cluster has its setting.
  std::string waits_for() const;

 private:
  bool is_undecided() const;
  bool is_upgraded() const;

  const Store& store_;
  uint64_t check_ = 0;
  Instant due_;  // Instant::max() while a check runs
  Duration pause_ = kFirstPause;
  bool passed_ = false;
  std::string obstacle_;  // from the last check
};

}  // namespace shoal::manager
