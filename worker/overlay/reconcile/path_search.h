// PathSearch: how large packets may be that reach other hosts and come back, also where too large
// ones are dropped without a word: by a router whose ICMP is filtered, by a host whose link is
// narrower than ours. Each host in turn gets an echo request as large as the path is said to carry
// and a small one. When only the small one is answered it gets one of each usual size, and the
// largest that is answered twice in a row is what the path carries. Who answers none says nothing
// by that. A path that carried the large request last time gets no small one. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "base/types/ip.h"

namespace shoal::worker {

class PathSearch {
 public:
  struct Echo {
    Ip host;
    uint32_t size = 0;  // of the IP packet
  };

  // Begins a round, when the answers of the last one had their time: what to send now. `said`: what
  // the kernel says that the path to each host carries; hosts that are missing are forgotten.
  std::vector<Echo> round(const std::map<Ip, uint32_t>& said);
  void answered(const Ip& host, uint32_t size);
  // What the path to a host carries, where that is less than said.
  const std::map<Ip, uint32_t>& found() const { return found_; }

  // Hosts in a round, while there are new paths or searches in progress.
  static constexpr uint64_t kMostAsked = 10;
  // Hosts in a round otherwise. With a round in two seconds and packets of 1,500 bytes, the
  // requests take 2.3 kB/s, whatever the number of hosts.
  static constexpr uint64_t kMaxRoutine = 3;
  static constexpr uint64_t kPeriod = 2;  // rounds, from one question to the next

 private:
  enum class Asked { kNothing, kWhole, kEverySize };
  struct Path {
    uint32_t said = 0;       // at the last round
    bool speaks = false;     // something was answered
    bool whole = false;      // The last question was answered at its full size.
    bool searching = false;  // The next question is for every size.
    uint64_t due = 0;        // the earliest round of the next question; 0: it is urgent
    Asked asked = Asked::kNothing;
    uint32_t size = 0;    // the largest that was asked
    uint32_t answer = 0;  // the largest that was answered
    uint32_t before = 0;  // the answer to the last question for every size
  };

  // Takes what the answers say; true when every size is to be asked next.
  bool judge(const Ip& host, Path& path);
  void ask(const Ip& host, Path& path, std::vector<Echo>& echoes);

  std::map<Ip, Path> paths_;
  std::map<Ip, uint32_t> found_;
  uint64_t round_ = 0;
};

}  // namespace shoal::worker
