#include "diagnose/verdict/why/loss.h"

#include <cmath>

namespace shoal::diagnose::why {
namespace {

// TCP copes with less loss than this, so the path counts as working.
constexpr double kHarmfulLoss = 0.05;
// Another cause is named only if loss explains the observation less often than this.
constexpr double kMaxChanceOfLoss = 1e-3;

doctor::Link path_loss_of(const Leg& leg) {
  if (!leg.path) return {};
  const agent::Path& path = leg.path->path();
  if (path.state() == agent::Path::UNKNOWN || path.state() == agent::Path::BROKEN) return {};
  return {path.measured_probes(), path.lost_probes(), false, path.round_trip_us()};
}

doctor::Link ping_loss_of(const Leg& leg) {
  const agent::ProbeResult& ping = leg.trace.ping();
  if (ping.answered() == 0) return {};
  return {ping.sent(), ping.sent() - ping.answered(), false, ping.round_trip_us()};
}

std::string loss_text(const doctor::Link& link, const std::string& what) {
  return doctor::percent_text(link.lost, link.sent) + " of " + doctor::counted(link.sent, what) +
         " lost, round trip " + round_trip_text(link.round_trip_us);
}

// Many hosts limit only ICMP, so lost pings count only if the test connection suffered too.
bool pings_show_loss(const Leg& leg) {
  const agent::TraceFlow& flow = leg.trace.flow();
  return ping_loss_of(leg).is_lossy() && (flow.port() == 0 || leg.trace.connect().sent() > 1);
}

}  // namespace

std::optional<Hop> loss_hop(const Leg& leg) {
  const doctor::Link path = path_loss_of(leg);
  const doctor::Link pings = ping_loss_of(leg);
  if (leg.path && leg.path->path().state() == agent::Path::LOSSY && path.loss() >= kHarmfulLoss) {
    Hop hop = failed_hop("loss", leg.path->finding());
    hop.mutable_finding()->set_severity(Finding::ERROR);
    hop.set_detail(loss_text(path, "probe"));
    return hop;
  }
  if (!pings_show_loss(leg)) {
    if (path.sent != 0) return passed_hop("loss", loss_text(path, "probe"));
    if (pings.sent != 0) return passed_hop("loss", loss_text(pings, "ping"));
    return std::nullopt;
  }
  FindingText text{
      .summary = "Some packets between " + leg.source_node + " and " + leg.trace.flow().address() +
                 " are lost.",
      .remedy =
          "The cause may be a faulty or congested link, or a rate limit on the way or at the "
          "destination. `mtr` shows where the loss begins.",
      .evidence = {loss_text(pings, "ping") + "."},
      .nodes = {leg.source_node}};
  if (path.sent != 0)
    text.evidence.push_back("Between the nodes: " + loss_text(path, "probe") + ".");
  Hop hop = failed_hop("loss", error_finding(Code::kPacketLoss, std::move(text)));
  hop.set_detail(loss_text(pings, "ping"));
  return hop;
}

bool loss_explains(const Leg& leg, const agent::ProbeResult& probe) {
  const double loss = std::max(path_loss_of(leg).loss(), ping_loss_of(leg).loss());
  return probe.outcome() == agent::ProbeResult::TIMED_OUT && loss > 0 &&
         std::pow(loss, probe.sent()) > kMaxChanceOfLoss;
}

}  // namespace shoal::diagnose::why
