// shoal-dataplane keeps a host's DNS and encrypted overlays working while shoald is down. shoald
// starts it (docs/protocol/dataplane.md).
#include <fcntl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <string_view>
#include <vector>

#include "base/runtime/daemon_log.h"
#include "base/runtime/log.h"
#include "base/runtime/log_output.h"
#include "worker/dataplane/process/floating_ip_part.h"
#include "worker/dataplane/process/presence_part.h"
#include "worker/dataplane/process/privileges.h"
#include "worker/dataplane/process/resolver_part.h"
#include "worker/dataplane/process/server.h"
#include "worker/dataplane/process/tunnel_part.h"

namespace shoal::worker::dataplane {
namespace {

constexpr char kMainLog[] = "dataplane_process";

Status serve(const std::string& run_dir, bool net_admin) {
  RunFiles files = SHOAL_TRY(RunFiles::open(run_dir));
  if (chdir("/") != 0) return internal_error("cannot change to the root directory");
  SHOAL_TRY(drop_privileges(net_admin));
  log::start_writer();
  Server server(std::move(files), net_admin);
  server.add(PartId::kTunnel, "shoal-tunnel",
             std::make_unique<TunnelPart>(server.events_of(PartId::kTunnel)));
  server.add(PartId::kResolver, "shoal-dns-feed",
             std::make_unique<ResolverPart>(server.events_of(PartId::kResolver)));
  server.add(PartId::kPresence, "shoal-presence", std::make_unique<PresencePart>());
  server.add(PartId::kFloatingIp, "shoal-floating",
             std::make_unique<FloatingIpPart>(server.events_of(PartId::kFloatingIp)));
  const char* const reason = server.run(UniqueFd(kFirstConnection));
  log::info(kMainLog, "exiting reason={}", reason);
  log::flush();
  _exit(0);
}

}  // namespace
}  // namespace shoal::worker::dataplane

int main(int argc, char** argv) {
  namespace dataplane = shoal::worker::dataplane;
  const std::vector<std::string_view> arguments(argv + 1, argv + argc);
  if (arguments.size() < 2 || arguments[0] != "--run-dir" ||
      fcntl(dataplane::kFirstConnection, F_GETFD) < 0) {
    (void)std::fputs("shoal-dataplane is started by shoald: see shoald(8)\n", stderr);
    return 2;
  }
  const auto has = [&](std::string_view flag) {
    return std::find(arguments.begin() + 2, arguments.end(), flag) != arguments.end();
  };
  closefrom(dataplane::kFirstConnection + 1);
  // shoald executes a descriptor, whose number would be the name of the process.
  prctl(PR_SET_NAME, "shoal-dataplane", 0, 0, 0);
  (void)std::signal(SIGPIPE, SIG_IGN);
  (void)std::signal(SIGHUP, SIG_IGN);  // `systemctl kill -s HUP shoald` reaches this process too.
  if (has("--json-logs")) shoal::log::use_json();
  const shoal::Status served = dataplane::serve(std::string(arguments[1]), has("--net-admin"));
  shoal::log::error(dataplane::kMainLog, "cannot start error={}", served.error().message);
  return 1;
}
