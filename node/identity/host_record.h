// <state dir>/host records the host on which a leader last accepted this node. A daemon that finds
// another host there runs on a clone or on a restored machine (worker/session/identity_guard.h).
//
// The file has one `key value` pair per line. A missing or damaged file counts as this host's,
// because 0.1.0 wrote none. These functions block.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "base/types/time.h"
#include "worker/session/identity_guard.h"

namespace shoal::node {

struct HostRecord {
  std::string boot;            // The kernel's boot ID and the network namespace.
  std::string machine;         // The machine ID and the firmware's UUID. Clones may share both.
  std::set<std::string> macs;  // The hardware addresses of the network interfaces.
  WallTime copied_at;          // The state was taken over from another host then; zero if never.

  friend bool operator==(const HostRecord&, const HostRecord&) = default;
};

HostRecord describe_this_host();
std::string encode_host_record(const HostRecord& record);
HostRecord decode_host_record(std::string_view text);
worker::StateOrigin origin_of(const HostRecord& recorded, const HostRecord& host, WallTime now);

// Compares the file with this host, and creates the file if there is none.
worker::StateOrigin read_state_origin(const std::string& state_dir, WallTime now);
// Records this host, after a leader has accepted it. A failure is logged.
void record_host(const std::string& state_dir, WallTime now);
std::string host_record_file(const std::string& state_dir);

}  // namespace shoal::node
