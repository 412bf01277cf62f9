#include "node/identity/certificate_keeper.h"

#include <pthread.h>

#include <set>

#include "base/runtime/log.h"

namespace shoal::node {
namespace {

constexpr Duration kCertificateTick = std::chrono::seconds(1);
// A certificate is renewed after a random fraction of its validity, so that nodes that joined
// together do not renew together.
constexpr uint64_t kRenewFromPercent = 50;
constexpr uint64_t kRenewToPercent = 80;
// NTP slews a clock by far less than this in one tick.
constexpr Duration kClockStep = std::chrono::minutes(1);
// An election ends sooner, and probes would only compete with the new sessions.
constexpr Duration kProbeDelay = std::chrono::seconds(3);
constexpr int kFailuresBeforeWarning = 3;

bool is_transient(const Error& error) {
  return error.code == ErrorClass::kUnavailable || error.code == ErrorClass::kDeadlineExceeded ||
         error.code == ErrorClass::kResourceExhausted;
}

std::optional<HealthWarning> diagnose_roots(const diagnose::ManagerProbe& probe,
                                            const Identity& identity) {
  const auto shown = manager::read_certificate(probe.certificate);
  if (!shown || shown->claims.cluster != identity.cluster ||
      identity.root_certificate.find(probe.root_certificate) != std::string::npos ||
      manager::verify_issuer(probe.certificate, identity.root_certificate)) {
    return std::nullopt;
  }
  return HealthWarning{Code::kRootCaUnknown,
                       "the manager at " + probe.address.str() +
                           " uses another root CA than this node: one of them missed a CA "
                           "rotation, or was restored from a backup older than the rotation",
                       "run `shoal leave --force` on the outdated node, and join it again"};
}

}  // namespace

CertificateKeeper::CertificateKeeper(Ports ports, Clock& clock, Rng& rng, std::stop_token stop)
    : ports_(std::move(ports)), clock_(clock), rng_(rng), stop_(std::move(stop)), thread_([this] {
        run();
      }) {}

void CertificateKeeper::wake() {
  const std::lock_guard lock(mutex_);
  woken_ = true;
  wake_.notify_one();
}

void CertificateKeeper::join() {
  if (thread_.joinable()) thread_.join();
}

void CertificateKeeper::run() {
  pthread_setname_np(pthread_self(), "shoal-certs");
  bool member = false;
  while (true) {
    {
      std::unique_lock lock(mutex_);
      const auto woken = [this] { return woken_; };
      if (member) {
        wake_.wait_for(lock, stop_, kCertificateTick, woken);
      } else {
        wake_.wait(lock, stop_, woken);
      }
      woken_ = false;
    }
    if (stop_.stop_requested()) return;
    const std::optional<View> view = ports_.view();
    member = view.has_value();
    if (view) {
      step(*view);
      continue;
    }
    renewal_ = {};
    own_warning_.reset();
    manager_warnings_.clear();
    publish();
  }
}

void CertificateKeeper::step(const View& view) {
  const Identity& identity = view.identity;
  if (identity.certificate != renewal_.certificate) plan_renewal(identity.certificate);
  const bool stepped = clock_stepped();
  if (stepped) {
    own_warning_.reset();
    manager_warnings_.clear();
    probe_all_ = true;
    probe_at_ = clock_.now();
    probe_backoff_.reset();
  }
  if (std::exchange(ran_manager_, view.runs_manager) != view.runs_manager || stepped) {
    renewal_.not_before = renewal_.retry_at = clock_.now();
    renewal_.backoff.reset();
  }
  // The next step sees the new certificate.
  if (renew_if_needed(view)) return wake();
  auto own = own_dates_.diagnose(identity.certificate, identity.root_certificate, clock_.wall());
  if (!own || !own_warning_ || own->code != own_warning_->code) own_warning_ = std::move(own);
  publish();
  probe_managers(view);
  publish();
}

bool CertificateKeeper::clock_stepped() {
  const Duration offset = (clock_.wall() - WallTime{}) - (clock_.now() - Instant{});
  const std::optional<Duration> before = std::exchange(clock_offset_, offset);
  if (!before || std::chrono::abs(offset - *before) < kClockStep) return false;
  log::info("node", "the wall clock changed seconds={}",
            std::chrono::duration_cast<std::chrono::seconds>(offset - *before).count());
  return true;
}

void CertificateKeeper::plan_renewal(const std::string& certificate) {
  const bool replaced = !renewal_.certificate.empty();
  renewal_ = {};
  renewal_.certificate = certificate;
  own_warning_.reset();
  const Result<manager::CertificateInfo> info = manager::read_certificate(certificate);
  if (!info) return;  // checked when it was stored
  const Duration validity = info->not_after - info->issued_at;
  const auto percent =
      static_cast<int64_t>(kRenewFromPercent + rng_.below(kRenewToPercent - kRenewFromPercent + 1));
  renewal_.due = info->issued_at + validity / 100 * percent;
  if (!replaced) return;
  // If this host's clock is far ahead of the leader's, every new certificate is due on arrival.
  renewal_.not_before = clock_.now() + validity / 4;
  renewal_.retry_at = clock_.now() + kCertificateTick / 2;
  probe_all_ = probe_all_ || clock_.wall() >= renewal_.due;
}

// Returns true if the node has a new certificate.
bool CertificateKeeper::renew_if_needed(const View& view) {
  const Identity& identity = view.identity;
  const WallTime wall = clock_.wall();
  const bool valid = !own_dates_.diagnose(identity.certificate, identity.root_certificate, wall);
  const bool due = wall >= renewal_.due && clock_.now() >= renewal_.not_before;
  const bool rotated =
      !view.cluster_roots.empty() && view.cluster_roots != identity.root_certificate;
  if (valid && !due && !rotated) {
    renewal_.failures = 0;
    return false;
  }
  if (clock_.now() < renewal_.retry_at) return false;
  const Result<Renewed> renewed = obtain(view, valid, due);
  const Status installed = renewed ? ports_.install(identity, *renewed) : Status(renewed.error());
  renewal_.retry_at = clock_.now() + renewal_.backoff.next();
  if (installed) {
    log::info("node", "renewed this node's certificate");
    return true;
  }
  if (stop_.stop_requested()) return false;
  if (renewal_.failures++ == 0 || renewal_.error.code != installed.error().code) {
    renewal_.error = installed.error();
    log::warn("node", "cannot renew this node's certificate, retrying error={}",
              renewal_.error.message);
  }
  return false;
}

Result<Renewed> CertificateKeeper::obtain(const View& view, bool valid, bool due) {
  const Identity& identity = view.identity;
  if (valid) {
    Result<Renewed> renewed =
        renew_certificate(identity, view.managers, Duration::zero(), clock_, stop_);
    if (renewed || (!due && renewed.error().code != ErrorClass::kUnauthenticated)) return renewed;
    // The managers may have no quorum, or the certificate may have expired by their clocks.
    Result<Renewed> other = view.runs_manager
                                ? ports_.sign_locally(identity)
                                : recover_certificate(identity, view.managers, clock_, stop_);
    return other ? other : renewed;
  }
  if (view.runs_manager) {
    if (Result<Renewed> own = ports_.sign_locally(identity)) return own;
  }
  return recover_certificate(identity, view.managers, clock_, stop_);
}

// Each round asks the managers that have a warning, and one more that may deserve one.
void CertificateKeeper::probe_managers(const View& view) {
  const std::vector<HostPort>& suspects = renewal_.failures > 0 ? view.managers : view.unreachable;
  if (suspects.empty() && manager_warnings_.empty() && !probe_all_) {
    probe_at_.reset();
    return probe_backoff_.reset();
  }
  if (!probe_at_) probe_at_ = clock_.now() + kProbeDelay;
  if (clock_.now() < *probe_at_) return;
  std::set<HostPort> targets;
  if (std::exchange(probe_all_, false)) targets.insert(view.managers.begin(), view.managers.end());
  if (!suspects.empty()) targets.insert(suspects[probed_++ % suspects.size()]);
  for (const auto& [address, warning] : manager_warnings_) targets.insert(address);
  for (const HostPort& address : targets) {
    std::optional<HealthWarning> warning;
    if (const Result<diagnose::ManagerProbe> probe = probe_manager(address, stop_)) {
      warning = diagnose::diagnose_manager(*probe, view.identity.certificate, clock_.wall());
      if (!warning) warning = diagnose_roots(*probe, view.identity);
    }
    const auto known = manager_warnings_.find(address);
    if (warning) {
      if (known == manager_warnings_.end() || known->second.code != warning->code) {
        manager_warnings_[address] = *warning;
      }
    } else if (known != manager_warnings_.end()) {
      manager_warnings_.erase(known);
      renewal_.retry_at = clock_.now();
    }
  }
  probe_at_ = clock_.now() + probe_backoff_.next();
}

std::optional<HealthWarning> CertificateKeeper::renewal_warning() const {
  const Error& error = renewal_.error;
  if (renewal_.failures < (is_transient(error) ? kFailuresBeforeWarning : 1)) return std::nullopt;
  HealthWarning out{Code::kCertificateRenewalFailed,
                    "cannot renew this node's certificate (" + error.message + ")",
                    "check the clocks, the connection to the managers and the free disk space; "
                    "shoald retries by itself"};
  if (error.code == ErrorClass::kConflict) {
    out.remedy =
        "extend the period with `shoal update --cert-grace DURATION` on a manager, or run `shoal "
        "leave --force` and join again";
  } else if (error.code == ErrorClass::kPermissionDenied) {
    out.remedy = "run `shoal leave --force`, and join the cluster again";
  }
  return out;
}

void CertificateKeeper::publish() {
  std::vector<HealthWarning> warnings;
  warnings.reserve(manager_warnings_.size() + 2);
  for (const auto& [address, warning] : manager_warnings_) warnings.push_back(warning);
  if (own_warning_) warnings.push_back(*own_warning_);
  const std::string cause = warnings.empty() ? "" : warnings.front().cause;
  if (auto failed = renewal_warning()) warnings.push_back(std::move(*failed));
  health_.set(std::move(warnings));
  if (std::exchange(explained_, cause) != cause) ports_.explain(cause);
}

}  // namespace shoal::node
