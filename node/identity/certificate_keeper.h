// CertificateKeeper keeps this node's certificate usable, and explains why when it cannot.
//
// It compares the certificate with the wall clock every second, because a timer would miss a step
// of the clock or a suspend. It renews the certificate after 50 to 80 percent of its validity, when
// the cluster's roots change, and when the certificate is not valid at all. In the last case a
// manager signs its own certificate, and a worker proves to the leader that it holds its key.
//
// Thread rule: a thread of its own does the work and calls the ports, which may block. wake() may
// be called from any thread.
#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <thread>

#include "base/runtime/health.h"
#include "base/types/backoff.h"
#include "diagnose/verdict/host/clock_diagnosis.h"
#include "node/identity/certificates.h"
#include "node/identity/identity.h"

namespace shoal::node {

class CertificateKeeper {
 public:
  struct View {
    Identity identity;
    std::vector<HostPort> managers;     // the leader first
    std::vector<HostPort> unreachable;  // managers that the session or raft cannot connect to
    std::string cluster_roots;          // from the current session; empty without one
    bool runs_manager = false;
  };
  struct Ports {
    std::function<std::optional<View>()> view;  // nothing while this host is not in a cluster
    std::function<Result<Renewed>(const Identity&)> sign_locally;
    // Replaces the identity's certificate, unless another thread has replaced it meanwhile.
    std::function<Status(const Identity&, const Renewed&)> install;
    // Receives the cause of the first warning when it changes, and an empty text when none is left.
    std::function<void(const std::string&)> explain;
  };

  // The thread is idle until the first wake(), and ends when `stop` is requested.
  CertificateKeeper(Ports ports, Clock& clock, Rng& rng, std::stop_token stop);
  ~CertificateKeeper() { join(); }

  void wake();
  void join();

 private:
  static constexpr Backoff kRetry{std::chrono::seconds(1), std::chrono::seconds(8)};

  // The progress of renewing one certificate.
  struct Renewal {
    std::string certificate;
    WallTime due;
    Instant not_before;  // for a renewal that is only due
    Instant retry_at;
    Backoff backoff = kRetry;
    int failures = 0;
    Error error;  // the first of those that had the class of the last
  };

  void run();
  void step(const View& view);
  bool clock_stepped();
  void plan_renewal(const std::string& certificate);
  bool renew_if_needed(const View& view);
  Result<Renewed> obtain(const View& view, bool valid, bool due);
  void probe_managers(const View& view);
  std::optional<HealthWarning> renewal_warning() const;
  void publish();

  const Ports ports_;
  Clock& clock_;
  Rng& rng_;
  const std::stop_token stop_;

  // These belong to the thread.
  Renewal renewal_;
  diagnose::OwnDates own_dates_;
  std::optional<Duration> clock_offset_;  // between the wall clock and the monotonic clock
  bool ran_manager_ = false;
  bool probe_all_ = false;
  std::optional<Instant> probe_at_;
  Backoff probe_backoff_ = kRetry;
  size_t probed_ = 0;
  // A warning names the time of its detection, so it is kept while its code stays the same.
  std::optional<HealthWarning> own_warning_;
  std::map<HostPort, HealthWarning> manager_warnings_;
  std::string explained_;
  health::Source health_;

  std::mutex mutex_;  // guards woken_
  std::condition_variable_any wake_;
  bool woken_ = false;
  std::thread thread_;
};

}  // namespace shoal::node
