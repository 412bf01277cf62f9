// The layout of --help: commands in groups, placeholders instead of types, and examples.
#pragma once

#include <CLI/CLI.hpp>
#include <memory>

namespace shoal::cli {

// Commands inherit the formatter that their parent has when they are added.
std::shared_ptr<CLI::FormatterBase> help_formatter();

}  // namespace shoal::cli
