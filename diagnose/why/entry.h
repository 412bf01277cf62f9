// Walks a connection from outside through the published port of one node.
#pragma once

#include <optional>
#include <string>

#include "base/types/ip.h"
#include "diagnose/verdict/why/report.h"
#include "diagnose/why/directory.h"

namespace shoal::diagnose::why {

struct Entry {
  std::string node_id;
  agent::TraceFlow flow;  // An empty address lets the node choose.
};

// No real outside client is at hand, so another node opens the test connection.
Result<Report> walk_entry(const Directory& directory, const std::optional<Ip>& client, Entry entry);

// Returns the failed hop "published port".
Hop not_published(FindingText text);

}  // namespace shoal::diagnose::why
