// Connects the streams between nodes to the parts of the daemon that currently run.
#pragma once

namespace shoal::node {

struct Context;

// Sets `streams` and `log_streams` of the context.
void make_streams(Context& context);

}  // namespace shoal::node
