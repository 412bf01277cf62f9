#include "containers/builds/newer_syntax.h"

#include <algorithm>
#include <array>

#include "base/runtime/files.h"
#include "containers/oci/dockerfile.h"

namespace shoal::worker {

Status check_here_documents(const Buildah& buildah, const Buildah::Call& call) {
  const std::string context = call.work + "/probe";
  SHOAL_TRY(make_directories(context));
  SHOAL_TRY(write_file_atomic(context + "/Dockerfile", "FROM scratch\nCOPY <<PROBE /file\nPROBE\n",
                              0600, Outlives::kProcess));
  const Result<std::string> built = buildah.run({"bud", "--layers", "--force-rm", context}, call);
  if (built) return ok_status();
  if (built.error().message.find("<<PROBE") == std::string::npos) return built.error();
  return invalid_argument(
      std::string("the Dockerfile has a here-document, which this host's buildah does not support: "
                  "move the text into a file, or install a newer buildah; ") +
      kBuildKitRemedy);
}

Error explain_newer_syntax(Error error) {
  constexpr std::array<std::string_view, 4> kComplaints = {
      " only supports the --", "Unknown instruction", "nsupported modifier", "in substitution"};
  const auto is_made = [&error](std::string_view complaint) {
    return error.message.find(complaint) != std::string::npos;
  };
  if (std::ranges::any_of(kComplaints, is_made)) {
    error.message.append(": unless that is a typo, it needs a newer buildah or BuildKit; ")
        .append(kBuildKitRemedy);
  }
  return error;
}

}  // namespace shoal::worker
