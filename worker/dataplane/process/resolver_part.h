// ResolverPart runs the DNS server in shoal-dataplane, on a strand of its own.
//
// The server's sockets keep their namespaces alive. While shoald is down, the part therefore closes
// the sockets of each namespace whose process has exited or whose mount is gone.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/runtime/strand.h"
#include "base/runtime/system_ports.h"
#include "worker/dataplane/process/part.h"
#include "worker/dataplane/wire/resolver_messages.h"
#include "worker/dns/server/dns_server.h"

namespace shoal::worker::dataplane {

class ResolverPart final : public Part {
 public:
  explicit ResolverPart(SendEvent send_event);
  ~ResolverPart() override;
  ResolverPart(const ResolverPart&) = delete;
  ResolverPart& operator=(const ResolverPart&) = delete;

  Result<Payload> handle(Payload request) override;
  bool idle() override;
  void tick() override;
  void renew(Instant /*until*/) override { has_daemon_ = true; }
  void release() override { has_daemon_ = false; }
  void expire() override;

 private:
  using Fds = std::vector<UniqueFd>;
  struct Served {
    ResolverSandbox sandbox;
    int udp = -1;  // The server owns both sockets.
    int tcp = -1;
    bool owner_visible = false;  // This process could see the owner when the sandbox came.
  };

  Result<Payload> answer(ChangeResolver change, Fds fds);
  Result<Payload> answer(const UpstreamSockets& sockets, Fds fds);
  Result<Payload> answer(const ListSandboxes& list, const Fds& fds);
  Result<Payload> answer(const ListNames& list, const Fds& fds);
  Result<Payload> answer(const TakeCounters& take, const Fds& fds);
  Result<Payload> answer(const ListFailingNames& list, const Fds& fds);
  Status start(ResolverSandbox sandbox, UniqueFd udp, UniqueFd tcp);
  void stop(const std::string& key);
  void clear();
  void stop_orphans();

  bool has_daemon_ = false;
  Strand strand_;
  SystemClock clock_;
  SystemRng rng_;
  // These belong to the strand.
  std::optional<dns::DnsServer> server_;
  std::map<std::string, Served> served_;
  dns::DnsCounters taken_;
};

}  // namespace shoal::worker::dataplane
