// Rollbacks restarts members of a settled group from older copies of their files.
//
// No protocol is safe if a rolled-back member votes before anything has revealed the rollback. Each
// fault therefore takes one of the two forms that docs/protocol/raft.md calls safe:
//
//   detected   The leader remembers the member's acknowledgements. The member's messages are lost
//              until it has stored that it is recovering, and any fault may follow.
//   outvoted   The other voters commit an entry while the member is down, under a leader that
//              may never have heard from it.
#pragma once

#include <optional>
#include <vector>

#include "tests/sim/raft/node.h"

namespace shoal::sim {

class Rollbacks {
 public:
  explicit Rollbacks(Cluster& cluster) : cluster_(cluster) {}

  // Copies one member's files, lets the group go on, and rolls the member back. The group must be
  // settled, and is settled again afterwards.
  void run();

 private:
  Node::Files copy_files(Node& victim);
  void random_faults(int count, bool change_members);
  void settle();
  bool roll_back_detected(Node& victim, const Node::Files& copy);
  bool roll_back_outvoted(Node& victim, const Node::Files& copy);

  Cluster& cluster_;
};

}  // namespace shoal::sim
