#include "cli/client/registries/image_pull.h"

#include <unistd.h>

#include <iostream>

#include "api/view/container_view.h"
#include "base/codec/unicode.h"
#include "base/runtime/standard_streams.h"

namespace shoal::cli {
namespace {

using containers::PullProgress;

// Returns the lines for a step, or an empty string if the step has none.
std::string pull_step_lines(const PullProgress& progress) {
  constexpr size_t kShortLayer = 12;
  const std::string layer =
      progress.layer().substr(progress.layer().find(':') + 1, kShortLayer) + ": ";
  switch (progress.step()) {
    case PullProgress::LAYER_EXISTS:
      return layer + "Already exists\n";
    case PullProgress::LAYER_WAITING:
      return layer + "Pulling fs layer\n";
    case PullProgress::LAYER_DOWNLOADED:
      return layer + "Download complete\n";
    case PullProgress::LAYER_UNPACKED:
      return layer + "Pull complete\n";
    case PullProgress::RETRYING:
      return "Retrying: " + progress.reason() + "\n";
    case PullProgress::DONE:
      return "Digest: " + progress.image().digest() + "\nStatus: " +
             (progress.up_to_date() ? "Image is up to date for " : "Downloaded newer image for ") +
             progress.image().name() + "\n";
    default:
      return "";
  }
}

// On a terminal, the last line counts the bytes, and the next output overwrites it.
class PullDisplay {
 public:
  explicit PullDisplay(PullOutput output)
      : output_(output),
        out_(output == PullOutput::kStdout ? std::cout : std::clog),
        terminal_(isatty(output == PullOutput::kStdout ? STDOUT_FILENO : STDERR_FILENO) != 0) {}
  PullDisplay(const PullDisplay&) = delete;
  PullDisplay& operator=(const PullDisplay&) = delete;
  ~PullDisplay() { erase_counter(); }

  void show(const PullProgress& progress) {
    if (output_ == PullOutput::kNone) return;
    erase_counter();
    counter_shown_ = terminal_ && progress.step() == PullProgress::DOWNLOADING;
    if (counter_shown_) {
      out_ << "Downloading " << rough_size(progress.current_bytes()) << "/"
           << rough_size(progress.total_bytes());
    }
    out_ << escape_text(pull_step_lines(progress)) << std::flush;
    (void)flush_standard_output();
  }

 private:
  void erase_counter() {
    if (counter_shown_) out_ << "\r\033[K" << std::flush;
  }

  const PullOutput output_;
  std::ostream& out_;
  const bool terminal_;
  bool counter_shown_ = false;
};

}  // namespace

Result<containers::Image> pull_image(Client& client, const containers::PullImageRequest& request,
                                     PullOutput output) {
  PullDisplay display(output);
  PullProgress last;
  SHOAL_TRY(client.each(kStreamPullImage, request, kForEver, [&](const PullProgress& progress) {
    display.show(progress);
    last = progress;
  }));
  return last.image();
}

void print_platform_warning(const std::string& warning) {
  if (!warning.empty()) std::cerr << "WARNING: " << warning << "\n";
}

}  // namespace shoal::cli
