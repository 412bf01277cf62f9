#include "worker/host/local/plugin_shell.h"

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"

namespace shoal::worker {
namespace {

constexpr size_t kMaxFile = 64U << 20;

std::string path_of(const std::string& state_dir) { return state_dir + "/local_plugins"; }

}  // namespace

Result<plugin::Ledger> PluginShell::load(const std::string& state_dir) {
  const std::string path = path_of(state_dir);
  const Result<std::string> file = read_file(path, kMaxFile);
  if (file) return plugin::decode_ledger(as_bytes(*file), path);
  if (file.error().code == ErrorClass::kNotFound) return plugin::Ledger();
  return file.error();
}

Result<std::unique_ptr<PluginShell>> PluginShell::open(const std::string& state_dir,
                                                       Strand& strand) {
  const std::string path = path_of(state_dir);
  const auto check = [&path](const std::string& content) {
    return status_of(plugin::decode_ledger(as_bytes(content), path));
  };
  SHOAL_TRY(MirroredFile(path).repair_or_advise(
      check, "start shoald, and release by hand what plugins hold for networks that you remove"));
  plugin::Ledger ledger = SHOAL_TRY(load(state_dir));
  return std::unique_ptr<PluginShell>(new PluginShell(state_dir, strand, std::move(ledger)));
}

PluginShell::PluginShell(const std::string& state_dir, Strand& strand, plugin::Ledger ledger)
    : strand_(strand),
      ledger_(std::move(ledger)),
      file_(path_of(state_dir), Outlives::kPower, "shoal-plugfile", strand) {}

plugin::Plugins::Ports PluginShell::ports() {
  return {[this](plugin::Call call, Duration patience, const plugin::Plugins::Answered& done) {
            client_.call(std::move(call), patience,
                         [strand = &strand_, done](Result<std::string> answer) {
                           strand->post([done, answer = std::move(answer)] { done(answer); });
                         });
          },
          [this](const plugin::Ledger& ledger, plugin::Plugins::Done done) {
            file_.write([ledger] { return plugin::encode_ledger(ledger); }, std::move(done));
          },
          [](const std::string& sentence) { log::warn("plugins", "{}", sentence); },
          [this](std::function<void()> work) { strand_.post(std::move(work)); }};
}

}  // namespace shoal::worker
