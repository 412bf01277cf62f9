// RecordReader reads the kernel's flow records, and reports what is new since its last read.
//
// Thread rule: one thread at a time, and never the strand.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "diagnose/observe/agent.h"
#include "diagnose/observe/flows/policy_view.h"

namespace shoal::diagnose {

struct NewRecords {
  std::map<flows::End, flows::Subject> subjects;
  std::vector<flows::Sighting> sightings;
  std::set<flows::End> incomplete;  // A set that holds their records is full.
  std::string error;                // why a table could not be read
};

class RecordReader {
 public:
  explicit RecordReader(AgentContext node) : node_(std::move(node)) {}

  // An earlier process has accounted for the records that have not counted since `time`.
  void resume_after(WallTime time) { accounted_until_ = time; }
  NewRecords read();

 private:
  // A connection on an overlay, whose client has no name yet.
  struct Inbound {
    flows::Sighting sighting;
    NetworkId network;
    std::optional<Mac> mac;
    Ip address;                        // identifies the client if there is no MAC
    worker::WorkloadPolicyPtr policy;  // decides the verdict if there is no MAC
  };

  // Sets the count and the time. Returns false if the record has nothing new.
  bool count(const std::string& table, const std::string& record, uint64_t total, Duration age,
             flows::Sighting& sighting);
  Status read_overlay(const NetworkId& network, const RecordedWorkloads& recorded, NewRecords& out);
  Status read_edge(const RecordedWorkloads& recorded, NewRecords& out);
  void read_open_connections(const RecordedWorkloads& recorded);
  void name_clients(NewRecords& out);

  const AgentContext node_;
  const WallTime started_ = node_.clock.wall();
  WallTime now_;
  WallTime previous_read_;
  decltype(RecordedWorkloads::edge_subjects) edge_owners_;  // at the previous read
  std::optional<WallTime> accounted_until_;
  std::map<std::string, flows::RecordCounters> tables_;  // by network ID; "" for the host's
  std::map<flows::End, Instant> inbound_since_;
  std::vector<Inbound> unnamed_;
};

}  // namespace shoal::diagnose
