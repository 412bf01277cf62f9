#include "cli/client/cluster/ca_command.h"

#include <thread>

#include "cli/client/terminal/painter.h"

namespace shoal::cli {
namespace {

constexpr std::chrono::milliseconds kCaPollInterval{250};
constexpr int kMaxPendingShown = 10;

Result<control::InspectCaResponse> wait_for_rotation(Client& client, bool quiet) {
  Painter painter;
  while (true) {
    auto state = client.call(kInspectCa, control::InspectCaRequest());
    if (!state) {
      return state.error().wrap("the rotation continues, but its progress is unknown");
    }
    const CaProgress progress = ca_progress(*state);
    if (!quiet) painter.paint(progress.lines);
    if (progress.done) return state;
    std::this_thread::sleep_for(kCaPollInterval);
  }
}

}  // namespace

CaProgress ca_progress(const control::InspectCaResponse& state) {
  const bool issuing = !state.next_root_certificate().empty();
  const uint32_t finished = state.nodes() - static_cast<uint32_t>(state.pending_size());
  const std::string of_all = "/" + std::to_string(state.nodes()) + " nodes";
  CaProgress out{.done = !issuing};
  out.lines.push_back(
      "rotated TLS certificates: " + std::to_string(issuing ? finished : state.nodes()) + of_all);
  out.lines.push_back("rotated CA certificates:  " + std::to_string(issuing ? 0 : finished) +
                      of_all);
  int shown = 0;
  for (const auto& node : state.pending()) {
    const bool down = node.state() == common::NODE_STATE_DOWN;
    out.done = out.done && down;
    if (++shown > kMaxPendingShown) continue;
    if (!down) {
      out.lines.push_back("waiting for node " + node.hostname());
    } else if (issuing) {
      out.lines.push_back("waiting for node " + node.hostname() +
                          ", which is down: start it, or remove it with `shoal node rm --force " +
                          node.id() + "`");
    } else {
      out.lines.push_back("node " + node.hostname() +
                          " is down, and discards the old root CA when it returns");
    }
  }
  return out;
}

Status execute_ca_command(Client& client, const CaCommand& command, std::string& out) {
  if (command.rotate) {
    control::RotateCaRequest request;
    request.set_cert_expiry_seconds(command.cert_expiry_seconds);
    SHOAL_TRY(client.call(kRotateCa, request));
    if (command.detach) return ok_status();
  }
  const auto state = command.rotate ? wait_for_rotation(client, command.quiet)
                                    : client.call(kInspectCa, control::InspectCaRequest());
  if (!state) return state.error();
  if (!state->next_root_certificate().empty() && !command.quiet) {
    std::fputs("WARNING: a CA rotation is in progress: follow it with `shoal ca --rotate`\n",
               stderr);
  }
  out += state->root_certificate();
  return ok_status();
}

}  // namespace shoal::cli
