#include "worker/kernel/port_filter.h"

#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "vxlan/filter/foreign_check.h"
#include "vxlan/filter/ingress_table.h"
#include "vxlan/filter/nft_encode.h"
#include "vxlan/filter/ports_table.h"

namespace shoal::worker {
namespace {

using vxlan::PortSpan;
using vxlan::PortSpans;
using InletChoice = vxlan::InputVerdict::Inlets;

// After an upgrade with a reboot, the workloads have this long to publish their ports again.
constexpr std::chrono::minutes kUpgradeTime{5};
// A firewall admits more while it is being reloaded, which takes less time than this.
constexpr std::chrono::seconds kAdmittedTime{5};
constexpr int kMaxReadPauseTicks = 60;
// This bounds the length of the warning.
constexpr size_t kMaxNamedKeptPorts = 8;

struct PortFilterRegistry {
  std::mutex mutex;
  std::weak_ptr<PortFilter> filter;
};

PortFilterRegistry& port_filter_registry() {
  static PortFilterRegistry registry;
  return registry;
}

// The keys of these sets are an optional address, a protocol and a port.
Result<PortSpans> ports_in_set(vxlan::NetfilterSocket& socket, std::string_view table,
                               std::string_view set, Family family) {
  constexpr size_t kField = 4;
  const Result<std::vector<vxlan::MapElement>> elements = socket.list(table, set);
  PortSpans out;
  if (!elements && elements.error().code == ErrorClass::kNotFound) return out;
  if (!elements) return elements.error();
  for (const vxlan::MapElement& each : *elements) {
    if (each.key.size() < 2 * kField) continue;
    const size_t at = each.key.size() - 2 * kField;
    const auto port = [&](const Bytes& key) {
      return static_cast<uint16_t>((key[at + kField] << 8) | key[at + kField + 1]);
    };
    const Result<Ip> address = Ip::from_bytes(ByteView(each.key).first(at));
    out.push_back({each.key[at], address ? *address : Ip::from_number(family, 0), port(each.key),
                   port(each.key_end.size() == each.key.size() ? each.key_end : each.key)});
  }
  return out;
}

Result<PortSpans> ports_in_kernel(vxlan::NetfilterSocket& socket, PortFilter::Owner owner) {
  PortSpans out;
  if (owner == PortFilter::kEndpoints) {
    for (const std::string_view map : vxlan::kPortMaps) {
      const Family family = map.ends_with('4') ? Family::kV4 : Family::kV6;
      out.append_range(SHOAL_TRY(ports_in_set(socket, vxlan::kPortsTable, map, family)));
    }
    return vxlan::merged_spans(std::move(out));
  }
  for (const Family family : {Family::kV4, Family::kV6}) {
    const auto read = [&](std::string_view set) {
      return ports_in_set(socket, vxlan::kIngressTable, set, family);
    };
    const bool v4 = family == Family::kV4;
    const PortSpans held = vxlan::merged_spans(SHOAL_TRY(read("held")));
    const PortSpans bound = vxlan::merged_spans(SHOAL_TRY(read(v4 ? "bound4" : "bound6")));
    out.append_range(vxlan::without_numbers(held, bound));
    out.append_range(SHOAL_TRY(read(v4 ? "at4" : "at6")));
  }
  return vxlan::merged_spans(std::move(out));
}

PortSpans numbers_of_ports(PortSpans ports) {
  for (PortSpan& each : ports) each.address = Ip();
  return vxlan::merged_spans(std::move(ports));
}

PortSpans in_both_families(PortSpans numbers) {
  for (PortSpan each : PortSpans(numbers)) {
    each.address = Ip::from_number(Family::kV6, 0);
    numbers.push_back(each);
  }
  return numbers;
}

PortSpans numbers_of_closed(const std::vector<vxlan::ClosedPort>& closed) {
  PortSpans out;
  for (const vxlan::ClosedPort& each : closed) out.push_back(each.ports);
  return numbers_of_ports(std::move(out));
}

std::string port_record_line(std::string_view name, const PortSpans& numbers) {
  std::string out(name);
  for (const PortSpan& each : numbers) {
    out += format(" {} {} {}", unsigned{each.protocol}, each.first, each.last);
  }
  return out + "\n";
}

// Removes the line from `text`.
std::optional<PortSpans> take_port_record(std::string_view& text, std::string_view name) {
  const size_t end = text.find('\n');
  const std::vector<std::string_view> words = split(text.substr(0, end), ' ');
  if (end == text.npos || words[0] != name || words.size() % 3 != 1) return std::nullopt;
  text.remove_prefix(end + 1);
  PortSpans out;
  for (size_t i = 1; i < words.size(); i += 3) {
    const auto protocol = parse_number<uint8_t>(words[i]);
    const auto first = parse_number<uint16_t>(words[i + 1]);
    const auto last = parse_number<uint16_t>(words[i + 2]);
    if (!protocol || !first || !last || *last < *first) return std::nullopt;
    out.push_back({*protocol, Ip(), *first, *last});
  }
  return out;
}

HealthWarning kept_open_warning(const std::vector<vxlan::ClosedPort>& kept,
                                const std::string& state_dir) {
  std::vector<std::string> names;
  std::vector<std::string> remedies;
  for (const vxlan::ClosedPort& each : kept) {
    names.push_back(each.name);
    if (remedies.size() < kMaxNamedKeptPorts) remedies.push_back(each.remedy());
  }
  return {Code::kPortKeptOpen,
          format("the host firewall refuses outside clients at {}, but Shoal forwards them, as it "
                 "did before the upgrade",
                 abbreviated_list(names, kMaxNamedKeptPorts)),
          format("admit the ports that must stay open ({}), and close all others with `shoald "
                 "--close-kept-ports{}`",
                 join(remedies, "; "),
                 state_dir == "/var/lib/shoal" ? "" : format(" --state-dir '{}'", state_dir))};
}

}  // namespace

PortFilter::PortFilter(std::string state_dir, vxlan::NetfilterSocket socket)
    : state_dir_(std::move(state_dir)), port_id_(socket.port_id()), socket_(std::move(socket)) {}

Result<std::shared_ptr<PortFilter>> PortFilter::start(const std::string& state_dir,
                                                      bool has_state) {
  Result<vxlan::NetfilterSocket> socket = vxlan::NetfilterSocket::open_here();
  // A kernel without nftables publishes no port.
  if (!socket || !socket->generation()) return std::shared_ptr<PortFilter>();
  const bool has_table = SHOAL_TRY(socket->read_table(vxlan::kFirewallTable)).exists();
  std::shared_ptr<PortFilter> filter(new PortFilter(state_dir, std::move(*socket)));
  const bool upgrades = !filter->load() && has_state && !has_table;
  const PortSpans labeled = filter->ports_[kEndpoints].labeled;
  for (const Owner owner : {kEndpoints, kMesh}) {
    const PortSpans left = SHOAL_TRY(ports_in_kernel(filter->socket_, owner));
    const PortSpans filtered = vxlan::without_numbers(left, labeled);
    filter->ports_[owner] = {filtered, vxlan::without_numbers(left, filtered)};
  }
  filter->read_rules(true);
  if (upgrades) {
    const PortSpans open = filter->published();
    filter->keep_open(open);
    if (open.empty()) filter->upgrade_ends_ = std::chrono::steady_clock::now() + kUpgradeTime;
  }
  filter->review_kept();
  filter->save();
  PortFilterRegistry& registry = port_filter_registry();
  const std::lock_guard lock(registry.mutex);
  registry.filter = filter;
  return filter;
}

std::shared_ptr<PortFilter> PortFilter::current() {
  PortFilterRegistry& registry = port_filter_registry();
  const std::lock_guard lock(registry.mutex);
  return registry.filter.lock();
}

bool PortFilter::load() {
  const std::string path = state_dir_ + "/firewall";
  const Result<std::string> content = read_file(path);
  if (!content && content.error().code == ErrorClass::kNotFound) return false;
  if (content) saved_ = *content;
  std::string_view text = saved_;
  const std::optional<PortSpans> kept = take_port_record(text, "kept");
  const std::optional<PortSpans> labeled = take_port_record(text, "labeled");
  if (!kept || !labeled) {
    log::warn("firewall", "ignoring a damaged file; no port is kept open path={}", path);
    return true;
  }
  kept_ = *kept;
  ports_[kEndpoints].labeled = *labeled;
  read_ = vxlan::InputVerdict::parse(text);
  return true;
}

void PortFilter::save() {
  std::unique_lock lock(mutex_);
  if (!std::exchange(unsaved_, false)) return;
  PortSpans labeled = ports_[kEndpoints].labeled;
  labeled.append_range(ports_[kMesh].labeled);
  std::string text = port_record_line("kept", kept_) +
                     port_record_line("labeled", numbers_of_ports(std::move(labeled))) +
                     (read_ ? read_->str() : "");
  lock.unlock();
  if (text == saved_) return;
  // A full disk has its own warning.
  save_failed_ = !write_file_atomic(state_dir_ + "/firewall", text).ok();
  if (!save_failed_) saved_ = std::move(text);
  lock.lock();
  unsaved_ = unsaved_ || save_failed_;
}

void PortFilter::read_rules(bool changed) {
  std::unique_lock lock(mutex_);
  const std::vector<std::string> own = workloads_.value_or(vxlan::OwnWorkloads()).bridges;
  // No notification announces the interfaces here, and they matter only to a firewall.
  const bool has_rules = !verdict_.closed.empty();
  lock.unlock();
  if (failures_ > 0 && --ticks_to_retry_ > 0 && !changed) return;
  if (failures_ == 0 && !changed && !has_rules) return;
  const Result<std::vector<vxlan::HostInlet>> inlets = vxlan::find_inlets(own);
  if (inlets && std::exchange(inlets_, *inlets) != *inlets) changed = true;
  if (failures_ == 0 && !changed) return;
  Result<vxlan::InputVerdict> found = vxlan::read_input_verdict(inlets_);
  failures_ = found ? 0 : std::min(failures_ + 1, kMaxReadPauseTicks);
  ticks_to_retry_ = std::min(failures_ * failures_, kMaxReadPauseTicks);
  lock.lock();
  if (found) read_ = std::move(*found);
  vxlan::InputVerdict verdict = read_.value_or(vxlan::InputVerdict::closing_all(inlets_));
  if (verdict != verdict_) {
    if (verdict.closed != verdict_.closed) written_.reset();
    verdict_ = std::move(verdict);
    changed_ = true;
  }
  // A read can fail because the rules changed meanwhile, so one failure is not reported.
  if (failures_ == 0) read_warning_.clear();
  if (failures_ < (read_ ? 2 : 1)) return;
  read_warning_.raise(
      {Code::kFirewallCheckFailed,
       format("cannot read the input rules of the host firewall ({}), so published ports {}",
              found.error().message,
              read_ ? "follow the rules as they were before" : "are closed to other hosts"),
       "simplify the rules, or set the label shoal.allow.published on the workloads"});
}

void PortFilter::tick(bool rules_changed, bool table_changed) {
  read_rules(rules_changed);
  const bool closes = access(close_request(state_dir_).c_str(), F_OK) == 0;
  std::unique_lock lock(mutex_);
  if (table_changed) written_.reset();
  const bool has_admitted = !changed_ && still_needed_ != kept_ &&
                            std::chrono::steady_clock::now() - needed_since_ >= kAdmittedTime;
  if (closes || has_admitted) {
    kept_ = closes ? PortSpans() : still_needed_;
    if (closes) upgrade_ends_ = {};
    changed_ = true;
  }
  // The reconcilers report a failure. Without their workloads, the table would shut those out.
  const bool applied = workloads_ && apply().ok();
  lock.unlock();
  if (!save_failed_ || rules_changed || closes) save();
  lock.lock();
  if (closes && applied && !unsaved_) (void)remove_file(close_request(state_dir_));
}

Status PortFilter::extend(Owner owner, const Ports* added) {
  const std::lock_guard lock(mutex_);
  if (added != nullptr) {
    PortSpans& filtered = ports_[owner].filtered;
    filtered.append_range(added->filtered);
    filtered = vxlan::merged_spans(std::move(filtered));
    changed_ = true;
  }
  // After a flush of the ruleset, any pass can be the one that restores the DNAT.
  if (written_ && !written_->empty() &&
      !SHOAL_TRY(socket_.contains(vxlan::kFirewallTable.name, vxlan::firewall_table_marker()))) {
    written_.reset();
  }
  return apply();
}

Status PortFilter::prune(Owner owner, const Ports& ports) {
  const std::lock_guard lock(mutex_);
  changed_ = changed_ || ports_[owner] != ports;
  ports_[owner] = ports;
  return apply();
}

void PortFilter::set_workloads(vxlan::OwnWorkloads workloads) {
  const std::lock_guard lock(mutex_);
  changed_ = changed_ || workloads_ != workloads;
  workloads_ = std::move(workloads);
}

void PortFilter::end_upgrade() {
  const std::lock_guard lock(mutex_);
  upgrade_ends_ = {};
}

PortSpans PortFilter::published() const {
  PortSpans out = ports_[kEndpoints].filtered;
  out.append_range(ports_[kMesh].filtered);
  std::erase_if(out, [](const PortSpan& each) { return each.address.is_loopback(); });
  return vxlan::without_numbers(vxlan::merged_spans(std::move(out)), kept_);
}

void PortFilter::keep_open(const PortSpans& ports) {
  kept_.append_range(numbers_of_closed(verdict_.closed_ports(ports, InletChoice::kAll)));
  kept_ = vxlan::merged_spans(std::move(kept_));
}

// A kept port needs no record once a label or a rule admits it. A firewall that refuses nothing is
// off, and may come back.
void PortFilter::review_kept() {
  for (const Ports& each : ports_) kept_ = vxlan::without_numbers(std::move(kept_), each.labeled);
  const auto closed = verdict_.closed_ports(in_both_families(kept_), InletChoice::kAll);
  const bool is_off = verdict_.is_open() || verdict_.inlets.empty();
  const PortSpans needed = is_off ? kept_ : numbers_of_closed(closed);
  if (std::exchange(still_needed_, needed) != needed) {
    needed_since_ = std::chrono::steady_clock::now();
  }
  if (closed.empty()) return kept_warning_.clear();
  kept_warning_.raise(kept_open_warning(closed, state_dir_));
}

Status PortFilter::apply() {
  if (!changed_ && written_) return ok_status();
  if (std::chrono::steady_clock::now() < upgrade_ends_) keep_open(published());
  review_kept();
  unsaved_ = true;
  PortSpans ports = verdict_.is_open() ? PortSpans() : published();
  std::erase_if(ports, [this](const PortSpan& each) { return !verdict_.restricts(each); });
  const vxlan::OwnWorkloads own = workloads_.value_or(vxlan::OwnWorkloads());
  std::vector<vxlan::MapElement> wanted;
  if (!ports.empty()) wanted = vxlan::firewall_elements(ports, own);
  const auto before = std::exchange(written_, std::nullopt);
  const vxlan::TableId& id = vxlan::kFirewallTable;
  bool done = before == wanted;
  if (!done && before && !before->empty() && !wanted.empty()) {
    std::vector<vxlan::ElementChange> changes;
    for (const vxlan::MapElement& each : *before) {
      if (!std::ranges::binary_search(wanted, each)) changes.push_back({false, each});
    }
    for (const vxlan::MapElement& each : wanted) {
      if (!std::ranges::binary_search(*before, each)) changes.push_back({true, each});
    }
    done = socket_.change(id.name, changes).ok();
  }
  if (!done && wanted.empty()) done = !SHOAL_TRY(socket_.read_table(id)).exists();
  if (!done) {
    using vxlan::nft::Transaction;
    const Transaction transaction =
        wanted.empty() ? Transaction::removing(id)
                       : Transaction::replacing(vxlan::render_firewall_table(verdict_, ports, own));
    const Status written = socket_.commit(vxlan::nft::encode(transaction), id.str());
    if (!written) {
      return unimplemented("cannot apply the host firewall to the published ports: " +
                           written.error().message);
    }
  }
  written_ = std::move(wanted);
  changed_ = false;
  return ok_status();
}

std::vector<vxlan::ClosedPort> PortFilter::closed_among(const PortSpans& ports) {
  const std::lock_guard lock(mutex_);
  if (verdict_.is_open()) return {};
  return verdict_.closed_ports(vxlan::without_numbers(vxlan::merged_spans(ports), kept_),
                               InletChoice::kMain);
}

std::vector<vxlan::ClosedPort> PortFilter::closed_ports() {
  const std::lock_guard lock(mutex_);
  if (verdict_.is_open()) return {};
  return verdict_.closed_ports(published(), InletChoice::kMain);
}

bool PortFilter::is_filtered(const PortSpan& port) const {
  return std::ranges::any_of(published(), [&](const PortSpan& each) {
    return each.protocol == port.protocol && each.first <= port.first && port.first <= each.last &&
           (each.address == port.address ||
            each.address == Ip::from_number(port.address.family(), 0));
  });
}

std::optional<vxlan::ClosedPort> PortFilter::closed_to(const Ip& client, const std::string& link,
                                                       const PortSpan& port) {
  const std::lock_guard lock(mutex_);
  if (link == "lo" || !workloads_ || std::ranges::contains(workloads_->bridges, link) ||
      std::ranges::contains(workloads_->guests, client, &vxlan::GuestAddress::ip) ||
      !is_filtered(port)) {
    return std::nullopt;
  }
  return verdict_.closed_to(client, link, port);
}

bool PortFilter::refuses_everyone(const std::string& link, const PortSpan& port) {
  const std::lock_guard lock(mutex_);
  return verdict_.refuses_everyone(link, port) && is_filtered(port);
}

void FilteredPorts::want(const std::string& id, PortSpans ports, bool labeled) {
  if (filter_ == nullptr) return;
  if (ports.empty()) {
    if (wanted_.erase(id) == 0) return;
  } else {
    PortFilter::Ports now;
    (labeled ? now.labeled : now.filtered) = vxlan::merged_spans(std::move(ports));
    if (std::exchange(wanted_[id], now) == now) return;
  }
  all_.reset();
}

void FilteredPorts::set_workloads(vxlan::OwnWorkloads workloads) {
  if (filter_ != nullptr) filter_->set_workloads(std::move(workloads));
}

Status FilteredPorts::extend() {
  if (all_) return filter_->extend(owner_, nullptr);
  PortFilter::Ports all;
  for (const auto& [id, ports] : wanted_) {
    all.filtered.append_range(ports.filtered);
    all.labeled.append_range(ports.labeled);
  }
  all.filtered = vxlan::merged_spans(std::move(all.filtered));
  all_ = std::move(all);
  pruned_ = false;
  return filter_->extend(owner_, &*all_);
}

Result<size_t> FilteredPorts::around(const std::function<Result<size_t>()>& write_dnat) {
  if (filter_ == nullptr) return write_dnat();
  SHOAL_TRY(extend());
  const size_t changes = SHOAL_TRY(write_dnat());
  if (all_ && !std::exchange(pruned_, true)) SHOAL_TRY(filter_->prune(owner_, *all_));
  return changes;
}

}  // namespace shoal::worker
