// The key sequence with which a user leaves a terminal while its process keeps running.
#pragma once

#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal::api::docker {

// Turns a list such as "ctrl-p,ctrl-q" or "ctrl-a,x" into its bytes. Empty text stays empty.
Result<std::string> parse_detach_keys(std::string_view text);

// Finds the sequence in a terminal's input, also if it is split between chunks.
class DetachScanner {
 public:
  // Empty `keys` mean Ctrl-P Ctrl-Q.
  explicit DetachScanner(std::string keys);

  // Appends to `out` the input that is not part of the sequence, and holds back what may become
  // part of it. It returns true, and ignores the rest of `input`, when the sequence is complete.
  bool scan(std::string_view input, std::string& out);

 private:
  std::string keys_;
  std::string held_;  // a proper prefix of keys_
};

}  // namespace shoal::api::docker
