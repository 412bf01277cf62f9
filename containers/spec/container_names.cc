#include "containers/spec/container_names.h"

#include <array>

namespace shoal::worker {
namespace {

constexpr std::array kHow = {"agile",  "bold",   "brisk",  "calm",   "clever",  "deft",   "eager",
                             "fair",   "gentle", "glad",   "hardy",  "jolly",   "keen",   "kind",
                             "lively", "lucid",  "merry",  "nimble", "patient", "plucky", "proud",
                             "quick",  "quiet",  "serene", "silver", "steady",  "swift",  "tidy",
                             "vivid",  "warm",   "wise",   "witty"};
constexpr std::array kWhat = {
    "anchovy", "barbel",   "bass",     "bream",   "capelin",  "carp",     "char",   "cod",
    "dace",    "darter",   "flounder", "garfish", "goby",     "grayling", "guppy",  "haddock",
    "hake",    "herring",  "ide",      "loach",   "mackerel", "minnow",   "mullet", "perch",
    "pike",    "pilchard", "roach",    "salmon",  "sardine",  "smelt",    "tench",  "trout"};

// Neighbouring numbers give names that do not look alike.
uint64_t scatter(uint64_t number) {
  number ^= number >> 33U;
  number *= 0xff51afd7ed558ccdULL;
  return number ^ (number >> 33U);
}

}  // namespace

std::string made_up_name(uint64_t number) {
  const uint64_t mixed = scatter(number);
  return std::string(kHow[mixed % kHow.size()]) + "_" + kWhat[mixed / kHow.size() % kWhat.size()] +
         std::to_string(mixed / (kHow.size() * kWhat.size()) % 100);
}

}  // namespace shoal::worker
