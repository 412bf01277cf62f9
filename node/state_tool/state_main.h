// The program shoal-state. It needs most of the daemon's code, so it is a symbolic link to shoald.
#pragma once

namespace shoal::node {

inline constexpr char kStateProgram[] = "shoal-state";

// Returns the exit code.
int state_main(int argc, char** argv);

}  // namespace shoal::node
