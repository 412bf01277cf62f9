#include "diagnose/verdict/host/clock_diagnosis.h"

#include "model/security/x509.h"

namespace shoal::diagnose {
namespace {

// A certificate that cannot be parsed has no problem with time.
std::optional<std::string> date_problem(const std::string& certificate, const std::string& name,
                                        WallTime now,
                                        const std::string& clock = "this host's clock") {
  const Status valid = manager::check_dates(certificate, name, now, clock);
  if (valid || valid.error().code != ErrorClass::kUnauthenticated) return std::nullopt;
  return valid.error().message;
}

}  // namespace

std::optional<HealthWarning> diagnose_own_dates(const std::string& certificate,
                                                const std::string& roots, WallTime now) {
  if (const auto problem = date_problem(roots, "the root CA certificate", now)) {
    return HealthWarning{Code::kRootCaExpired, *problem,
                         "correct this host's clock; if it is right, set the clocks of all nodes "
                         "to a date within the root's validity, run `shoal ca --rotate`, and set "
                         "them back"};
  }
  if (const auto problem = date_problem(certificate, "this node's certificate", now)) {
    return HealthWarning{Code::kCertificateExpired, *problem,
                         "check this host's clock; shoald renews the certificate by itself when "
                         "it reaches a manager"};
  }
  return std::nullopt;
}

std::optional<HealthWarning> OwnDates::diagnose(const std::string& certificate,
                                                const std::string& roots, WallTime now) {
  if (now >= valid_from_ && now < valid_until_ && certificate == certificate_ && roots == roots_) {
    return std::nullopt;
  }
  std::optional<HealthWarning> warning = diagnose_own_dates(certificate, roots, now);
  // A certificate that is valid at two times is valid between them.
  const WallTime later = now + std::chrono::minutes(10);
  if (!warning && !diagnose_own_dates(certificate, roots, later)) {
    certificate_ = certificate;
    roots_ = roots;
    valid_from_ = now;
    valid_until_ = later;
  }
  return warning;
}

std::optional<HealthWarning> diagnose_manager(const ManagerProbe& probe,
                                              const std::string& certificate, WallTime now) {
  const std::string peer = "the manager at " + probe.address.str();
  if (probe.now &&
      (*probe.now > now + manager::kMaxClockSkew || *probe.now < now + -manager::kMaxClockSkew)) {
    return HealthWarning{Code::kClockSkew,
                         "this host's clock read " + manager::date_text(now) +
                             " when the clock of " + peer + " read " +
                             manager::date_text(*probe.now) +
                             ", and certificates tolerate a difference of only 1h",
                         kClockRemedy};
  }
  if (const auto problem = date_problem(probe.certificate, "the certificate of " + peer, now)) {
    return HealthWarning{Code::kManagerCertificateExpired, *problem,
                         "check the clocks of both hosts, and `shoal status` on that manager"};
  }
  if (!probe.now || date_problem(certificate, "", now)) return std::nullopt;
  if (const auto problem = date_problem(certificate, "this node's certificate", *probe.now,
                                        "the clock of " + peer)) {
    return HealthWarning{Code::kClockSkew, *problem, kClockRemedy};
  }
  return std::nullopt;
}

}  // namespace shoal::diagnose
