# A test links a replacement for version.cc.
shoal_library(gossip_core PURE HOT FOLDERS . EXCEPT driver ALONE wire/version.cc DEPS base_crypto)
shoal_library(gossip_driver SHELL HOT FOLDERS driver DEPS base_runtime gossip_core)

# tests/property takes the tests that need optimization.
shoal_test(gossip_test FOLDERS . EXCEPT merkle node/hostile_test.cc ALONE driver/gossip_test.cc
  EMULATED "wire/" DEPS gossip_driver)
