// `shoal`: parse, call the daemon, print. Results on stdout, one-sentence errors on stderr.
#include <fcntl.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>
#include <string>
#include <vector>

#include "base/codec/unicode.h"
#include "base/runtime/standard_streams.h"
#include "cli/client/error_text.h"
#include "cli/client/execute.h"
#include "cli/client/remote/name_cleaner.h"
#include "cli/client/remote/ssh_relay.h"
#include "cli/client/remote/ssh_tunnel.h"
#include "cli/client/services/service_hint.h"
#include "cli/client/terminal/terminal.h"
#include "cli/render/render.h"
#include "cli/render/wrap_help.h"

namespace {

// A socket or pipe must not get the number of a closed standard stream. Reading the substitute
// returns nothing, and writing to it still fails.
void reserve_standard_streams() {
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (fcntl(stream, F_GETFD) < 0) open("/dev/null", O_RDONLY);
  }
}

int run_command(const shoal::cli::Invocation& invocation) {
  using namespace shoal;
  cli::set_stdout_is_terminal(isatty(STDOUT_FILENO) != 0);
  cli::Client client(invocation.socket, invocation.timeout_seconds);
  client.set_node(invocation.node);
  std::string out;
  int code = 0;
  const Status status = cli::execute(invocation, client, out, code);
  std::fputs(cli::printable_result(invocation, out, isatty(STDOUT_FILENO) == 1).c_str(), stdout);
  (void)flush_standard_output();
  if (!client.notice().empty()) {
    std::fprintf(stderr, "shoal: %s\n", escape_line(client.notice()).c_str());
  }
  if (status.ok()) {
    const int failed = cli::finish_output();
    return failed != 0 ? failed : code;
  }
  if (cli::is_tunnel_lost()) return 1;
  std::fprintf(stderr, "shoal: %s\n",
               escape_line(cli::error_text(invocation, status.error())).c_str());
  if (status.error().code == ErrorClass::kNotFound) {
    const std::string hint = cli::service_hint(invocation);
    if (!hint.empty()) std::fprintf(stderr, "shoal: %s\n", escape_line(hint).c_str());
  }
  return code != 0 ? code : cli::exit_code(status.error().code);
}

int run(int argc, char** argv) {
  using namespace shoal;
  reserve_standard_streams();
  if (argc > 1 && argv[1] == std::string(cli::kSshRelayCommand)) {
    return cli::serve_ssh_relay({argv + 2, argv + argc});
  }
  if (argc == 3 && argv[1] == std::string(cli::kNameCleanerCommand)) {
    return cli::serve_name_cleaner(argv[2]);
  }
  const cli::EscapedWarnings escaped_warnings;
  const auto parsed = cli::parse(std::vector<std::string>(argv + 1, argv + argc));
  if (const auto* message = std::get_if<cli::Message>(&parsed)) {
    winsize size{};
    if (message->is_help) ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    std::fputs(escape_text(cli::wrap_help(message->text, size.ws_col)).c_str(),
               message->exit_code == 0 ? stdout : stderr);
    return message->exit_code != 0 ? message->exit_code : cli::finish_output();
  }
  const auto& invocation = std::get<cli::Invocation>(parsed);
  // `shoal vpn` outlives its connections, so it runs ssh itself.
  if (invocation.host.empty() || std::holds_alternative<cli::VpnCommand>(invocation.command)) {
    return run_command(invocation);
  }
  const Result<int> code = cli::run_over_ssh(invocation, run_command);
  if (code) return *code;
  std::fprintf(stderr, "shoal: %s\n", escape_line(code.error().message).c_str());
  return cli::exit_code(code.error().code);
}

}  // namespace

int main(int argc, char** argv) { return run(argc, argv); }
