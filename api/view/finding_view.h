// Findings and hops as JSON documents, and a finding as text for a terminal.
#pragma once

#include <string>

#include "api/view/value.h"
#include "proto/finding.pb.h"
#include "proto/why.pb.h"

namespace shoal::cli {

// {Code, Severity: "error"|"warning"|"note", Nodes, Summary, Evidence, Remedy}
Value finding_document(const diagnose::Finding& finding);
// {Name, Node, Result: "passed"|"failed"|"skipped", Detail}
Value hop_document(const diagnose::Hop& hop);

// Returns these lines. Control characters are escaped, and no line is wrapped, so that a command
// can be copied.
//
//   ERROR [port-blocked] 4789/udp is blocked from h1 to h2.
//     Evidence: h2 received 0 of 9 probes from h1.
//               h1 received the probes of h2.
//     Remedy:   Allow 4789/udp from 10.1.0.1 to 10.1.0.2.
std::string finding_text(const diagnose::Finding& finding);

// The answer of `shoal why --json`. A reachable destination has a Cause only if that is a warning.
Value explanation_document(const diagnose::ExplainPathResponse& path);

}  // namespace shoal::cli
