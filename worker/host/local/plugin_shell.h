// PluginShell: the real ports of plugin::Plugins: HTTP, and the file "local_plugins" of the state
// directory. Used on the strand.
#pragma once

#include <memory>
#include <string>

#include "base/runtime/strand.h"
#include "containers/plugins/client.h"
#include "worker/host/local/adapters.h"
#include "worker/host/plugins/plugins.h"

namespace shoal::worker {

class PluginShell {
 public:
  // Blocking; kDataLoss for a damaged file.
  static Result<plugin::Ledger> load(const std::string& state_dir);
  static Result<std::unique_ptr<PluginShell>> open(const std::string& state_dir, Strand& strand);

  // They live as long as this.
  plugin::Plugins::Ports ports();
  plugin::Ledger take_ledger() { return std::move(ledger_); }

 private:
  PluginShell(const std::string& state_dir, Strand& strand, plugin::Ledger ledger);

  Strand& strand_;
  plugin::Ledger ledger_;
  PiledFile file_;
  plugin::Client client_;
};

}  // namespace shoal::worker
