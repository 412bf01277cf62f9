#include "worker/kernel/guard.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "vxlan/filter/filter.h"
#include "vxlan/filter/nft_encode.h"

namespace shoal::worker {
namespace {

// A refused transaction makes the kernel look for modules and wait for an RCU grace period. After
// this many in a row, only one look in kGuardRetryLooks tries again.
constexpr int kGuardQuickRetries = 2;
constexpr int kGuardRetryLooks = 30;

// What read_guard_drops() needs of each Guard.
struct GuardReaders {
  struct Reader {
    std::optional<vxlan::NetfilterSocket> socket;
    std::map<NetworkId, uint32_t> numbers;
  };

  static GuardReaders& of_process() {
    // It is never destroyed, because a reconcile loop may outlive the static objects.
    static auto* const instance = new GuardReaders;
    return *instance;
  }

  std::mutex mutex;  // guards `all`
  std::map<const Guard*, Reader> all;
};

// The FNV-1a hash gives a network the same number after a restart.
uint32_t preferred_guard_number(const NetworkId& network) {
  uint32_t hash = 0x811c9dc5;
  for (const char c : network.view()) hash = (hash ^ static_cast<uint8_t>(c)) * 0x01000193;
  return hash;
}

void read_drops_of(vxlan::NetfilterSocket& socket, const std::map<NetworkId, uint32_t>& numbers,
                   GuardDrops& out) {
  bool any = false;
  for (const std::string_view reason : vxlan::kGuardReasons) {
    // A table has only the sets that its rules need.
    const auto counts = socket.element_counts(vxlan::kGuardTable, reason);
    if (!counts) continue;
    any = any || !counts->empty();
    for (const auto& [network, number] : numbers) {
      const auto found = counts->find(vxlan::Fields().mark(number).bytes());
      out.networks[network][reason] = found == counts->end() ? 0 : found->second;
    }
  }
  if (!any) return;
  for (const std::string_view set : {vxlan::kSpoofers, vxlan::kFlooders}) {
    const auto counts = socket.element_counts(vxlan::kGuardTable, set);
    if (!counts) continue;
    for (const auto& [key, frames] : *counts) {
      GuardDrops::Port& port = out.ports[std::string(key.begin(), std::ranges::find(key, 0))];
      (set == vxlan::kSpoofers ? port.spoofed : port.over_rate) = frames;
    }
  }
}

}  // namespace

GuardDrops read_guard_drops() {
  GuardReaders& readers = GuardReaders::of_process();
  const std::lock_guard lock(readers.mutex);
  GuardDrops out;
  for (auto& entry : readers.all) {
    GuardReaders::Reader& reader = entry.second;
    if (reader.socket) read_drops_of(*reader.socket, reader.numbers, out);
  }
  return out;
}

Guard::~Guard() {
  GuardReaders& readers = GuardReaders::of_process();
  std::unique_lock lock(readers.mutex);
  const auto reader = readers.all.extract(this);
  // Closing the socket may take a while.
  lock.unlock();
}

void Guard::add_network(const NetworkId& network) {
  uint32_t number = preferred_guard_number(network);
  const auto has_number = [&](const auto& other) { return other.second == number; };
  while (std::ranges::any_of(numbers_, has_number)) ++number;
  numbers_.emplace(network, number);
  hold(vxlan::guard_elements(rules_, number));
  GuardReaders& readers = GuardReaders::of_process();
  const std::lock_guard lock(readers.mutex);
  readers.all[this].numbers.emplace(network, number);
}

void Guard::remove_network(const NetworkId& network) {
  release(vxlan::guard_elements(rules_, numbers_.at(network)));
  numbers_.erase(network);
  GuardReaders& readers = GuardReaders::of_process();
  const std::lock_guard lock(readers.mutex);
  readers.all[this].numbers.erase(network);
}

void Guard::add(const NetworkId& network, const vxlan::GuardMember& member) {
  hold(vxlan::guard_elements(rules_, numbers_.at(network), member));
}

void Guard::remove(const NetworkId& network, const vxlan::GuardMember& member) {
  release(vxlan::guard_elements(rules_, numbers_.at(network), member));
}

void Guard::hold(const std::vector<vxlan::MapElement>& elements) {
  for (const vxlan::MapElement& element : elements) {
    if (++desired_[element] == 1 && stale_.erase(element) == 0) missing_.insert(element);
  }
}

void Guard::release(const std::vector<vxlan::MapElement>& elements) {
  for (const vxlan::MapElement& element : elements) {
    if (--desired_.at(element) > 0) continue;
    desired_.erase(element);
    if (missing_.erase(element) == 0) stale_.insert(element);
  }
}

Guard::Change Guard::extend(const vxlan::NamespaceFd& space, bool look) {
  if (failures_ >= kGuardQuickRetries) {
    if (!look || ++skipped_looks_ < kGuardRetryLooks) return Change::kNone;
    skipped_looks_ = 0;
  }
  if (table_ == Found::kInPlace && missing_.empty() && !look) return Change::kNone;
  return report(try_extend(space, look));
}

Guard::Change Guard::prune() {
  if (table_ != Found::kInPlace || stale_.empty() || !socket_) return Change::kNone;
  const Status written = write(*socket_, false);
  return report(written.ok() ? Result<Change>(Change::kWritten) : written.error());
}

Status Guard::withdraw(const vxlan::NamespaceFd& space) {
  if (table_ == Found::kAbsent) return ok_status();
  // A kernel without nftables has no table to remove.
  if (vxlan::NetfilterSocket::open(space).ok()) {
    SHOAL_TRY(vxlan::remove_table(space, vxlan::kGuardTable));
  }
  table_ = Found::kAbsent;
  stale_.clear();
  failures_ = 0;
  warning_.clear();
  return ok_status();
}

Guard::Change Guard::report(const Result<Change>& outcome) {
  if (outcome) {
    if (std::exchange(failures_, 0) > 0) warning_.clear();
    return *outcome;
  }
  table_ = Found::kUnknown;
  ++failures_;
  warning_.raise(
      {Code::kSpoofCheckUnavailable,
       "endpoints can use each other's addresses, and their multicast rate is unlimited (" +
           outcome.error().message + ")",
       "use a kernel with CONFIG_NF_TABLES_BRIDGE and CONFIG_NFT_LIMIT"});
  return Change::kNone;
}

Result<vxlan::NetfilterSocket*> Guard::open(const vxlan::NamespaceFd& space) {
  if (socket_) return &*socket_;
  vxlan::NetfilterSocket reader = SHOAL_TRY(vxlan::NetfilterSocket::open(space));
  vxlan::NetfilterSocket& writer = socket_.emplace(SHOAL_TRY(vxlan::NetfilterSocket::open(space)));
  GuardReaders& readers = GuardReaders::of_process();
  const std::lock_guard lock(readers.mutex);
  readers.all[this].socket = std::move(reader);
  return &writer;
}

Result<Guard::Change> Guard::try_extend(const vxlan::NamespaceFd& space, bool look) {
  vxlan::NetfilterSocket& socket = *SHOAL_TRY(open(space));
  bool drifted = false;
  if (table_ != Found::kInPlace || look) {
    const uint32_t generation = SHOAL_TRY(socket.generation());
    const bool moved = std::exchange(generation_, generation) != generation;
    if (table_ != Found::kInPlace || moved) drifted = SHOAL_TRY(read(socket));
  }
  const bool lacking = table_ != Found::kInPlace || !missing_.empty();
  if (lacking) SHOAL_TRY(table_ == Found::kInPlace ? write(socket, true) : write_table(socket));
  if (drifted) return Change::kRepaired;
  return lacking ? Change::kWritten : Change::kNone;
}

Result<bool> Guard::read(vxlan::NetfilterSocket& socket) {
  const bool believed = table_ == Found::kInPlace;
  const vxlan::nft::Table table = vxlan::render_guard_table(rules_);
  const auto wanted = vxlan::nft::Listing::of(table);
  const auto listed = SHOAL_TRY(socket.read_table(table.id, false, wanted.chain_names()));
  if (!listed.matches(wanted)) {
    table_ = listed.exists() ? Found::kDifferent : Found::kAbsent;
    stale_.clear();
    return believed;
  }
  // An element only refers to the name of its set, so that name must outlive `table`.
  static const vxlan::nft::Table kAllSets = vxlan::render_guard_table({true, "any", 1, 1, true});
  std::set<vxlan::MapElement> found;
  for (const vxlan::nft::Set& set : kAllSets.sets) {
    if (std::ranges::count(table.sets, set.name, &vxlan::nft::Set::name) == 0) continue;
    auto elements = SHOAL_TRY(socket.list(table.id.name, set.name, table.id.family));
    for (vxlan::MapElement& element : elements) found.insert(std::move(element));
  }
  std::set<vxlan::MapElement> missing;
  for (const auto& [element, members] : desired_) {
    if (found.erase(element) == 0) missing.insert(element);
  }
  const bool differs = missing != missing_ || found != stale_;
  missing_ = std::move(missing);
  stale_ = std::move(found);
  table_ = Found::kInPlace;
  return believed && differs;
}

Status Guard::write(vxlan::NetfilterSocket& socket, bool add) {
  std::set<vxlan::MapElement>& elements = add ? missing_ : stale_;
  std::vector<vxlan::ElementChange> changes;
  changes.reserve(elements.size());
  for (const vxlan::MapElement& element : elements) changes.push_back({add, element});
  if (!socket.change(vxlan::kGuardTable.name, changes, vxlan::kGuardTable.family).ok()) {
    table_ = Found::kDifferent;
    return write_table(socket);
  }
  elements.clear();
  ++generation_;
  return ok_status();
}

Status Guard::write_table(vxlan::NetfilterSocket& socket) {
  vxlan::nft::Transaction transaction{{}, {vxlan::render_guard_table(rules_)}};
  // Any removal costs an RCU grace period, even that of a table that does not exist.
  if (table_ != Found::kAbsent) transaction.removed.push_back(vxlan::kGuardTable);
  for (vxlan::nft::Set& set : transaction.added.front().sets) {
    auto at = desired_.lower_bound({set.name});
    for (; at != desired_.end() && at->first.map == set.name; ++at)
      set.elements.push_back(at->first);
  }
  SHOAL_TRY(socket.commit(vxlan::nft::encode(transaction), vxlan::kGuardTable.str()));
  table_ = Found::kInPlace;
  missing_.clear();
  stale_.clear();
  ++generation_;
  return ok_status();
}

}  // namespace shoal::worker
