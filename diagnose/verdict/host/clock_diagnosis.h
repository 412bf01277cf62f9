// Explains TLS failures that are caused by time. gRPC and the raft transport report only that a
// handshake failed, so the node asks the manager for its certificate and its clock separately.
#pragma once

#include <optional>
#include <string>

#include "base/types/health_warning.h"
#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::diagnose {

inline constexpr char kClockRemedy[] =
    "set the clock that is wrong, for example with `timedatectl set-ntp true`";

// What a manager shows to an unauthenticated caller. Nothing in it is verified.
struct ManagerProbe {
  HostPort address;
  std::string certificate;       // PEM
  std::string root_certificate;  // PEM
  std::optional<WallTime> now;   // Older managers do not report their clock.
};

// Returns a warning if one of this node's `roots`, or its `certificate`, is not valid at `now`.
// `certificate` is empty before the node has joined.
std::optional<HealthWarning> diagnose_own_dates(const std::string& certificate,
                                                const std::string& roots, WallTime now);

// Repeats diagnose_own_dates() for a caller that asks every second. Parsing the certificates takes
// about a millisecond, so this remembers a period in which they are valid.
class OwnDates {
 public:
  std::optional<HealthWarning> diagnose(const std::string& certificate, const std::string& roots,
                                        WallTime now);

 private:
  std::string certificate_;
  std::string roots_;
  WallTime valid_from_;
  WallTime valid_until_;
};

// Returns a warning if the clocks differ by more than certificates allow, or if either side would
// refuse the other's certificate because of its dates. `certificate` may be empty.
std::optional<HealthWarning> diagnose_manager(const ManagerProbe& probe,
                                              const std::string& certificate, WallTime now);

}  // namespace shoal::diagnose
