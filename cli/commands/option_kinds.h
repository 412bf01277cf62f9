// Kinds of options that several commands have.
#pragma once

#include <CLI/CLI.hpp>
#include <map>
#include <string>
#include <vector>

#include "model/settings/option_values.h"
#include "model/settings/pair_file.h"

namespace shoal::cli {

// Checks the value of a boolean flag, as in --detach=False. CLI11 would read any number as a
// boolean, and it throws an exception that is not a ParseError for other words.
inline CLI::Validator boolean_value() {
  return {[](const std::string& text) {
            return parse_bool("", text).ok() ? "" : "expected true or false, not " + text;
          },
          ""};
}

// A repeatable option that takes one value each time, so that a positional may follow it.
inline void add_repeatable(CLI::App* app, const std::string& name, std::vector<std::string>& values,
                           const std::string& description) {
  app->add_option(name, values, description)->allow_extra_args(false);
}

// A repeatable KEY=VALUE (or KEY) option.
inline void add_pairs(CLI::App* app, const std::string& name,
                      std::map<std::string, std::string>& pairs, const std::string& description) {
  app->add_option_function<std::vector<std::string>>(
         name,
         [&pairs, name](const std::vector<std::string>& values) {
           for (const std::string& value : values) {
             const size_t equals = value.find('=');
             if (equals == 0 || value.empty()) {
               throw CLI::ValidationError(name, "\"" + value + "\" is not KEY=VALUE");
             }
             pairs[value.substr(0, equals)] =
                 equals == std::string::npos ? "" : value.substr(equals + 1);
           }
         },
         description)
      ->allow_extra_args(false)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
}

// Adds --env-file. Call this after adding --env, whose variables override those of the files.
inline void add_env_files(CLI::App* app, std::vector<std::string>& env) {
  const auto read = [&env](const std::vector<std::string>& paths) {
    for (auto path = paths.rbegin(); path != paths.rend(); ++path) {
      const auto lines = read_pair_file("environment file", *path);
      if (!lines) throw CLI::ValidationError("--env-file", lines.error().message);
      env.insert(env.begin(), lines->begin(), lines->end());
    }
  };
  app->add_option_function<std::vector<std::string>>(
         "--env-file", read, "Read environment variables from a file; repeatable")
      ->allow_extra_args(false)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
}

// Of a command that names a program, as `run IMAGE COMMAND --flag`: its own flags end where that
// begins, and what follows is the program's.
inline void begin_with_program(CLI::App* app, const std::string& form) {
  app->prefix_command();
  app->set_help_flag("--help", "Print this help message and exit");
  app->description(app->get_description() + ": [OPTIONS] " + form);
}

inline void take_program(const CLI::App& app, std::string& first, std::vector<std::string>& rest,
                         const std::string& what) {
  rest = app.remaining();
  if (rest.empty()) throw CLI::ValidationError(app.get_name(), what + " is required");
  if (rest.front().starts_with('-')) {
    throw CLI::ValidationError(app.get_name(), "unknown flag: " + rest.front());
  }
  first = rest.front();
  rest.erase(rest.begin());
}

}  // namespace shoal::cli
