// Judges each object of a Swarm: whether it moves as it is, moves with a difference, or cannot
// move. `shoal migrate check` prints the result, and `run` changes nothing if it has a refusal.
#pragma once

#include <string>
#include <vector>

#include "cli/migrate/plan/translation.h"

namespace shoal::cli::migrate {

struct Verdict {
  std::string kind;
  std::string name;
  std::string result;  // "moves", "differs", "cannot move", "stays", "moved" or "not seen"
  Remarks remarks;
};

struct Review {
  std::vector<Verdict> objects;
  std::vector<std::string> unseen;
  std::vector<std::string> unencrypted;  // the overlays that stay in cleartext, by Shoal's names
  bool lacks_only_space = false;

  bool has_refusals() const;
  // Derives the result from the remarks, unless it is given.
  void add(std::string kind, std::string name, Remarks remarks, const char* result = nullptr);
};

Review review_move(const Situation& situation, const Scope& scope);

// The parts of review_move().
Remarks review_service(const Service& service, const Situation& situation, const Scope& scope);
void review_volumes(const Situation& situation, const Scope& scope, Review& review);

// Refuses the ports that another service of `cluster` publishes. `owner` names the cluster.
void review_ports(const Service& service, const Cluster& cluster, const char* owner,
                  Remarks& remarks);

// Swarm returns a templated secret only expanded, and does not store a plugin's.
bool can_read_secret(const Value& secret);

}  // namespace shoal::cli::migrate
