// ResolverClient: shoald's end of the DNS server, which runs in shoal-dataplane.
//
// The client holds everything that the server has: the names, the sandboxes and copies of their
// listening sockets. A new process therefore answers on the same ports, and queries wait in the
// sockets until it does. The changes of one turn of the strand are sent as one message.
//
// A new daemon takes the sockets and the names back from the process. The process keeps what the
// daemon has not restored yet, until finish_restoring() and drop_inherited_names().
//
// Thread rule: the strand, including the constructor and the destructor.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "worker/dataplane/client/supervisor.h"
#include "worker/dataplane/wire/resolver_messages.h"
#include "worker/dns/names/former_names.h"
#include "worker/dns/names/inherited_names.h"
#include "worker/dns/server/dns_server.h"
#include "worker/dns/server/resolv_conf_follower.h"

namespace shoal::worker::dataplane {

class ResolverClient {
 public:
  // Blocks while it adopts a running process.
  ResolverClient(Supervisor& supervisor, Strand& strand, const Clock& clock);
  ~ResolverClient();
  ResolverClient(const ResolverClient&) = delete;
  ResolverClient& operator=(const ResolverClient&) = delete;

  // Opens the sandbox's sockets in the namespace of `netns_fd`, unless they were adopted, and
  // returns their port.
  Result<uint16_t> serve(ResolverSandbox sandbox, int netns_fd);
  // These are as in DnsServer.
  Status update(const std::string& key, std::vector<NetworkId> networks, bool may_forward);
  Status configure(const std::string& key, dns::SpaceSettings settings);
  void stop(const std::string& key);
  dns::NameTable& names() { return names_; }
  // As dns::client_records(), with the adopted names. It is cheap while no name changes.
  std::string client_records(const NetworkId& network);
  // Restores the FormerNames from this file, and keeps it current. Call it before names() is used.
  void keep_former_names(std::string path);
  void set_upstreams(std::vector<ZonedIp> servers);
  void follow_resolv_conf(std::string path);

  // Calls `done`, possibly at once, when no query can get an answer from before the earlier calls.
  void when_current(std::function<void()> done);
  // Waits briefly for the process. The counters continue across its restarts.
  dns::DnsCounters counters();
  // Calls `done` on any thread.
  void list_failing_names(std::function<void(Result<dns::FailingNames>)> done);

  // The daemon has restored all its endpoints. Adopted sandboxes that it did not claim are stopped.
  void finish_restoring();
  // The daemon has heard from the other nodes. Adopted names that it did not confirm are removed.
  void drop_inherited_names(const std::set<NodeId>& awaited = {});
  // The daemon is stopping. The process gets no further changes, and keeps what it has.
  void freeze();
  bool frozen() const { return frozen_; }

 private:
  struct Sandbox {
    ResolverSandbox spec;
    dns::ResolverSockets sockets;
    bool sent = false;    // The process has the sockets.
    bool claimed = true;  // It is false from the adoption until serve().
    // While the daemon restores its endpoints, the process keeps this view if it has more networks.
    std::optional<dns::View> adopted_view{};
  };
  struct Counters;

  Status adopt();
  Status adopt_sandboxes(std::string& after);
  void on_name(dns::NameChange change);
  void apply_former_names();
  void supply_sockets(const UpstreamSockets& wanted);
  void poll_resolv_conf();
  void start_over();
  void flush_soon();
  void flush();
  void send(ChangeResolver change, std::vector<UniqueFd> fds);
  void on_reply(const Status& status);
  void take_counters();
  // Returns a function that any thread may call, and that runs `work` on the strand.
  template <typename Work>
  auto on_strand(Work work);

  Strand& strand_;
  const Clock& clock_;
  Lifetime lifetime_;
  std::shared_ptr<Counters> counters_;
  std::unique_ptr<PartClient> part_;

  dns::NameTable names_;
  dns::InheritedNames inherited_;
  std::map<NetworkId, std::string> client_records_;  // a cache
  dns::FormerNames former_;
  std::unique_ptr<Timer> former_timer_;
  std::string former_path_;
  std::optional<WorkThread> former_writer_;  // It is started for the first change.
  std::map<std::string, Sandbox> sandboxes_;
  ResolverUpstreams upstreams_;
  std::optional<dns::ResolvConfFollower> follower_;
  std::unique_ptr<Timer> follow_timer_;

  bool fed_ = false;  // The process has everything except `pending_` and `dirty_`.
  bool frozen_ = false;
  bool flush_posted_ = false;
  ChangeResolver pending_;
  std::set<std::string> dirty_;  // sandboxes
  // One element for each unanswered change, with the callers that wait for it.
  std::deque<std::vector<std::function<void()>>> unanswered_;
  std::string last_error_;
  std::unique_ptr<Timer> retry_timer_;
};

}  // namespace shoal::worker::dataplane
