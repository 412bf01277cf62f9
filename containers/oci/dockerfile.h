// Reads as much of a Dockerfile as Shoal needs: its words, and the images that it builds on.
// buildah interprets everything else, and reports the mistakes. Pure.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

using BuildVariables = std::map<std::string, std::string>;

inline constexpr size_t kMaxInstructionBytes = 1U << 20;  // with its variables expanded
inline constexpr size_t kMaxBuildVariables = 4096;        // of one stage

inline constexpr char kBuildKitRemedy[] =
    "to use BuildKit, run `docker buildx create --name NAME`, set BUILDX_BUILDER=NAME, and build "
    "with --load";

struct DockerfileInstruction {
  std::string spelling;   // the keyword as it is written
  std::string keyword;    // in lower case
  std::string rest;       // the text after the keyword, on one line
  std::string documents;  // the lines of its here-documents
  std::string source;     // all of its lines as they are written
};

// Stops at the first error, and adds the instruction to its message.
Status for_each_instruction(std::string_view dockerfile,
                            const std::function<Status(const DockerfileInstruction&)>& visit);
// Returns the character that continues a line.
char dockerfile_escape(std::string_view dockerfile);
// Removes the first field from `text`. Fields are separated by white space, even inside quotes.
std::string_view take_dockerfile_field(std::string_view& text);

// Splits `text` at white space, removes quotes and backslashes, and expands $NAME, ${NAME},
// ${NAME:-WORD} and ${NAME:+WORD}. Fails with kInvalidArgument.
Result<std::vector<std::string>> dockerfile_words(std::string_view text,
                                                  const BuildVariables& variables);

// Returns the text to put in the place of an image's name. `platform` may be empty.
using PinImage =
    std::function<Result<std::string>(const std::string& name, const std::string& platform)>;

// Returns the Dockerfile with pin()'s answer for each image in FROM, COPY --from and RUN --mount,
// up to the end of the stage `target`. `predefined` are the arguments that need no ARG.
Result<std::string> pin_base_images(std::string_view dockerfile, BuildVariables predefined,
                                    const BuildVariables& arguments, const std::string& target,
                                    const PinImage& pin);

}  // namespace shoal::worker
