// `shoal ui` serves the page of api/web until it is interrupted.
#include <sys/random.h>

#include <array>
#include <csignal>
#include <cstdio>
#include <cstdlib>

#include "api/web/site.h"
#include "base/codec/text.h"
#include "cli/diagnose/commands.h"

namespace shoal::cli {
namespace {

// The calls take about 4 seconds at most, and the page shows a failure until it asks again.
constexpr uint32_t kOverviewTimeoutSeconds = 5;
constexpr uint32_t kWhyTimeoutSeconds = 15;
constexpr uint32_t kFindingsTimeoutSeconds = 60;

Result<std::string> generate_token() {
  std::array<uint8_t, 16> bytes{};
  if (getrandom(bytes.data(), bytes.size(), 0) != std::ssize(bytes)) {
    return internal_error("cannot generate a token: the kernel gave no random bytes");
  }
  return to_hex(bytes);
}

// Each call has a connection of its own, so the page survives a restart of the daemon.
api::web::Daemon daemon_at(const std::string& socket) {
  api::web::Daemon daemon;
  daemon.get_overview = [socket] {
    return Client(socket, kOverviewTimeoutSeconds)
        .call(kGetOverview, diagnose::GetOverviewRequest());
  };
  daemon.explain_path = [socket](const diagnose::ExplainPathRequest& request) {
    return Client(socket, kWhyTimeoutSeconds).call(kExplainPath, request);
  };
  daemon.get_service_details = [socket](const diagnose::GetServiceDetailsRequest& request) {
    return Client(socket, kOverviewTimeoutSeconds).call(kGetServiceDetails, request);
  };
  daemon.run_doctor = [socket] {
    return Client(socket, kFindingsTimeoutSeconds).call(kRunDoctor, diagnose::RunDoctorRequest());
  };
  return daemon;
}

// The token is in the fragment, which browsers send neither to a server nor in a Referer.
void announce(HostPort address, const api::web::Access& access) {
  const bool exposed = !address.ip.is_loopback();
  if (exposed) {
    std::fprintf(stderr,
                 "WARNING: other hosts can reach %s, and plain HTTP shows the token and the data "
                 "to anyone on the path; prefer the default address and `ssh -L`\n",
                 address.str().c_str());
  }
  if (address.ip.is_unspecified()) address.ip = Ip::v4(0x7f000001);
  std::printf("http://%s/#token=%s\n", address.str().c_str(), access.token.c_str());
  std::fflush(stdout);
  std::fputs("Open this URL in a browser. Press Ctrl-C to stop.\n", stderr);
  if (!exposed) {
    std::fprintf(stderr, "From another machine, first run: ssh -L %u:%s HOST\n",
                 unsigned{address.port}, address.str().c_str());
  }
}

}  // namespace

Status run_diagnosis(Client& client, const Output&, const UiCommand& command, std::string&, int&) {
  const HostPort address = SHOAL_TRY(api::http::parse_listen_address(command.listen));
  api::web::Access access;
  access.listen_ip = address.ip;
  access.token = SHOAL_TRY(generate_token());
  for (const std::string& name : command.allowed_hosts) {
    access.allowed_hosts.push_back(SHOAL_TRY(api::web::parse_allowed_host(name)));
  }
  // A wrong socket or a missing permission is easier to read here than in a browser.
  SHOAL_TRY(client.call(kGetOverview, diagnose::GetOverviewRequest()));

  api::web::Site site(access, daemon_at(client.socket()));
  const auto server = SHOAL_TRY(api::http::Server::open(address));
  // The server's threads inherit this mask, so only sigwait() receives the signals.
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  server->start([&site](const api::http::Request& request) { return site.handle(request); });
  announce(server->address(), access);
  int received = 0;
  sigwait(&signals, &received);
  // Destroying the server would wait for a call to a daemon that hangs, and nothing needs saving.
  std::_Exit(0);
}

}  // namespace shoal::cli
