#include "worker/assembly/shared_dns_rules.h"

#include <map>
#include <optional>
#include <set>

#include "vxlan/filter/dns_table.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/nft_encode.h"
#include "worker/kernel/background_closer.h"
#include "worker/kernel/handles.h"
#include "worker/kernel/plane_loop.h"
#include "worker/service/balance/ruleset_watch.h"

namespace shoal::worker {

// This is the engine of the PlaneLoop. Its desired state comes by add() and remove().
class SharedDnsRules::Tables {
 public:
  struct State {};
  struct Pass {
    size_t ops = 0;
    bool interrupted = false;
    std::set<std::string> problems;

    bool failed() const { return !problems.empty(); }
    std::set<std::string> failures() const { return problems; }
  };

  explicit Tables(WatchSet watches) : watches_(std::move(watches)) {}

  void add(const std::string& sandbox, OpenedNamespace opened, uint16_t port) {
    remove(sandbox);
    Space& space = spaces_.emplace(sandbox, Space{std::move(opened), port}).first->second;
    const Status written = write(space);
    rulesets_.add(sandbox, space.opened.fd);
    pending_.insert(sandbox);
    if (written) return;
    log::warn("dns", "cannot redirect DNS queries, will retry netns={} error={}",
              space.opened.ref.path, written.error().message);
  }

  void remove(const std::string& sandbox) {
    auto removed = spaces_.extract(sandbox);
    if (removed.empty()) return;
    rulesets_.remove(sandbox);
    pending_.erase(sandbox);
    Space& space = removed.mapped();
    const Status done = commit(space, vxlan::nft::Transaction::removing(vxlan::kSharedDnsTableId));
    if (!done) {
      log::warn("dns", "cannot remove the DNS redirection netns={} error={}", space.opened.ref.path,
                done.error().message);
    }
    closer_.close(std::move(space));
  }

  Pass pass(Look look, bool) {
    Pass out;
    pending_.merge(rulesets_.take_changed());
    if (look == Look::kEverywhere) {
      for (std::string& sandbox : round_.next(spaces_).keys) pending_.insert(std::move(sandbox));
    }
    for (const std::string& sandbox : std::set(pending_)) {
      out.interrupted = hurried_();
      if (out.interrupted) break;
      Space& space = spaces_.at(sandbox);
      const Result<bool> repaired = repair(space);
      if (repaired && !*repaired) pending_.erase(sandbox);
      if (!repaired) {
        out.problems.insert("cannot redirect DNS queries in " + space.opened.ref.path + ": " +
                            repaired.error().message);
      } else if (*repaired) {
        ++out.ops;
        log::info("dns", "restored nftables table table={} netns={}", vxlan::kSharedDnsTableId.name,
                  space.opened.ref.path);
      }
    }
    return out;
  }

  void set_state(State) {}
  bool has_state() const { return !spaces_.empty(); }
  void set_hurried(std::function<bool()> hurried) { hurried_ = std::move(hurried); }
  bool handle_event(uint64_t) { return false; }
  WatchSet& watches() { return watches_; }

 private:
  struct Space {
    OpenedNamespace opened;
    uint16_t port = 0;
    std::optional<vxlan::NetfilterSocket> socket;
    bool owned = false;                  // The table is the variant without tproxy.
    std::optional<uint32_t> generation;  // of the ruleset in which the table was last seen intact
  };

  static Status commit(Space& space, const vxlan::nft::Transaction& transaction) {
    if (!space.socket) space.socket = SHOAL_TRY(vxlan::NetfilterSocket::open(space.opened.fd));
    return space.socket->commit(vxlan::nft::encode(transaction), vxlan::kSharedDnsTableId.str());
  }

  static vxlan::nft::Table table_of(const Space& space) {
    return space.owned ? vxlan::render_owned_dns_table(space.port)
                       : vxlan::render_shared_dns_table(space.port);
  }

  Status write(Space& space) {
    space.owned = lacks_tproxy_;
    Status written = commit(space, vxlan::nft::Transaction::replacing(table_of(space)));
    // The kernel answers ENOENT to an expression whose module it cannot load.
    if (written || space.owned || written.error().code != ErrorClass::kNotFound) return written;
    log::info("dns", "the kernel lacks nft_tproxy, using owned nftables tables instead");
    space.owned = lacks_tproxy_ = true;
    return commit(space, vxlan::nft::Transaction::replacing(table_of(space)));
  }

  // Returns whether the table had to be written.
  Result<bool> repair(Space& space) {
    if (space.socket) {
      vxlan::NetfilterSocket& socket = *space.socket;
      const uint32_t generation = SHOAL_TRY(socket.generation());
      if (space.generation == generation) return false;
      const auto wanted = vxlan::nft::Listing::of(table_of(space));
      const vxlan::nft::Listing listed =
          SHOAL_TRY(socket.read_table(vxlan::kSharedDnsTableId, false, wanted.chain_names()));
      if (listed.matches(wanted)) {
        space.generation = generation;
        return false;
      }
    }
    SHOAL_TRY(write(space));
    return true;
  }

  WatchSet watches_;
  BackgroundCloser closer_;
  std::function<bool()> hurried_;
  std::map<std::string, Space> spaces_;  // by sandbox
  RulesetWatch rulesets_;
  ScanRound<std::string> round_;
  std::set<std::string> pending_;  // The next pass checks these sandboxes.
  bool lacks_tproxy_ = false;
};

SharedDnsRules::SharedDnsRules(std::unique_ptr<PlaneLoop<Tables>> loop) : loop_(std::move(loop)) {}
SharedDnsRules::~SharedDnsRules() = default;

Result<std::unique_ptr<SharedDnsRules>> SharedDnsRules::start() {
  auto tables = std::make_unique<Tables>(SHOAL_TRY(WatchSet::make()));
  PlaneLoopOptions options{.thread = "shoal-dns-rules", .component = "dns"};
  auto loop = SHOAL_TRY(PlaneLoop<Tables>::start(std::move(options), std::move(tables)));
  return std::unique_ptr<SharedDnsRules>(new SharedDnsRules(std::move(loop)));
}

void SharedDnsRules::add(const std::string& sandbox, OpenedNamespace space, uint16_t port) {
  // A std::function must be copyable.
  const auto opened = std::make_shared<OpenedNamespace>(std::move(space));
  loop_->post(
      [sandbox, opened, port](Tables& tables) { tables.add(sandbox, std::move(*opened), port); });
}

void SharedDnsRules::remove(const std::string& sandbox) {
  loop_->post([sandbox](Tables& tables) { tables.remove(sandbox); });
}

void SharedDnsRules::after(std::function<void()> done) {
  loop_->post([done = std::move(done)](Tables&) { done(); });
}

}  // namespace shoal::worker
