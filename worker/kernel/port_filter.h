// PortFilter keeps each published port as closed as the host's firewall keeps a plain server's
// (docs/adr/0035). It reads the input rules, and owns "table inet shoal-firewall", which exists
// only while they restrict a published port.
//
// A reconciler reports its ports through FilteredPorts before it writes their DNAT rules, so no
// port is ever open ahead of the verdict. Until it has, the ports that an earlier daemon left in
// the kernel stand in for them.
//
// The file "firewall" of the state directory holds the last verdict, the ports that the upgrade
// from 0.6.0 has kept open, and the ports whose label shoal.allow.published decides instead.
//
// All methods are thread-safe. They work in the daemon's own network namespace.
#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/runtime/health.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/firewall_table.h"

namespace shoal::worker {

class PortFilter {
 public:
  enum Owner : uint8_t { kEndpoints, kMesh };
  struct Ports {
    vxlan::PortSpans filtered;
    vxlan::PortSpans labeled;  // shoal.allow.published decides about these.

    friend bool operator==(const Ports&, const Ports&) = default;
  };

  // `has_state` says that a daemon has used the state directory before. It reads the rules once.
  static Result<std::shared_ptr<PortFilter>> start(const std::string& state_dir, bool has_state);
  // Returns null unless the result of start() is alive.
  static std::shared_ptr<PortFilter> current();
  // While this file exists, the operator waits for the ports that were kept open to close.
  static std::string close_request(const std::string& state_dir) {
    return state_dir + "/close-kept-ports";
  }

  // Adds to the owner's ports, and restores a missing table.
  Status extend(Owner owner, const Ports* added);
  // Replaces the owner's ports, once the DNAT rules of the others are gone.
  Status prune(Owner owner, const Ports& ports);
  void set_workloads(vxlan::OwnWorkloads workloads);
  // FirewallWatch calls this each second. It may block as read_input_verdict() does.
  void tick(bool rules_changed, bool table_changed);
  // The sender in the notifications of this object's changes.
  uint32_t port_id() const { return port_id_; }

  // Says that a user publishes a port now, which therefore was not open before the upgrade.
  void end_upgrade();
  // These return the ports that are closed to the internet. `ports` need not be published yet.
  std::vector<vxlan::ClosedPort> closed_among(const vxlan::PortSpans& ports);
  std::vector<vxlan::ClosedPort> closed_ports();
  // `port` is a published one at a single address.
  std::optional<vxlan::ClosedPort> closed_to(const Ip& client, const std::string& link,
                                             const vxlan::PortSpan& port);
  bool refuses_everyone(const std::string& link, const vxlan::PortSpan& port);

 private:
  using Moment = std::chrono::steady_clock::time_point;

  PortFilter(std::string state_dir, vxlan::NetfilterSocket socket);
  // Returns false if there is no such file.
  bool load();
  void read_rules(bool changed);
  void save();
  // The caller of these holds the mutex.
  vxlan::PortSpans published() const;
  bool is_filtered(const vxlan::PortSpan& port) const;
  void keep_open(const vxlan::PortSpans& ports);
  void review_kept();
  Status apply();

  const std::string state_dir_;
  const uint32_t port_id_;
  // Only start() and tick() use these.
  health::Source read_warning_;
  std::vector<vxlan::HostInlet> inlets_;
  int failures_ = 0;
  int ticks_to_retry_ = 0;
  std::string saved_;
  bool save_failed_ = false;  // The next try waits for the next read of the rules.

  std::mutex mutex_;  // Guards the rest.
  vxlan::NetfilterSocket socket_;
  health::Source kept_warning_;
  std::optional<vxlan::InputVerdict> read_;  // the last verdict that came from the rules
  vxlan::InputVerdict verdict_;
  std::array<Ports, 2> ports_;  // by Owner
  std::optional<vxlan::OwnWorkloads> workloads_;
  vxlan::PortSpans kept_;
  vxlan::PortSpans still_needed_;  // of kept_, since needed_since_
  Moment needed_since_;
  Moment upgrade_ends_;  // Until then, the ports that return after a reboot are kept open.
  bool changed_ = true;  // since the last apply()
  bool unsaved_ = true;
  // The elements of the kernel's table; empty without one. Absent: The table must be written.
  std::optional<std::vector<vxlan::MapElement>> written_;
};

// The published ports of one reconciler, on its thread. Without a PortFilter, it does nothing.
class FilteredPorts {
 public:
  explicit FilteredPorts(PortFilter::Owner owner) : owner_(owner) {}

  void want(const std::string& id, vxlan::PortSpans ports, bool labeled);
  void set_workloads(vxlan::OwnWorkloads workloads);
  // Calls `write_dnat` while the filter covers both the earlier and the wanted ports, and returns
  // its result. It does not call it if the filter cannot be written.
  Result<size_t> around(const std::function<Result<size_t>()>& write_dnat);

 private:
  Status extend();

  const PortFilter::Owner owner_;
  const std::shared_ptr<PortFilter> filter_ = PortFilter::current();
  std::map<std::string, PortFilter::Ports> wanted_;
  std::optional<PortFilter::Ports> all_;  // absent after a change
  bool pruned_ = false;
};

}  // namespace shoal::worker
