#include "vxlan/filter/untracked.h"

namespace shoal::vxlan {
namespace {

// Before connection tracking, and after the reassembly of fragments, of which only the first says
// its port.
std::string chain(const std::string& name, const std::string& hook, const std::string& rules) {
  return "  chain " + name + " {\n    type filter hook " + hook +
         " priority raw; policy accept;\n" + rules + "  }\n";
}

}  // namespace

std::string render_untracked(const std::set<uint16_t>& ports) {
  const std::string name = "table inet " + std::string(kUntrackedTable);
  // Named first, so that removing it is no error when it is not there.
  const std::string removal = name + "\ndelete " + name + "\n";
  if (ports.empty()) return removal;
  std::string in;
  std::string out;
  for (const uint16_t port : ports) {
    const std::string to_port = "    udp dport " + std::to_string(port);
    in += to_port + " fib daddr type local notrack\n";
    out += to_port + " notrack\n";
  }
  return removal + name + " {\n" + chain("input", "prerouting", in) +
         chain("output", "output", out) + "}\n";
}

}  // namespace shoal::vxlan
