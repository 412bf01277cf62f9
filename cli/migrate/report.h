// What `shoal migrate` prints.
#pragma once

#include <string>

#include "cli/migrate/plan/review.h"

namespace shoal::cli::migrate {

// Prints one line of progress at once.
void say(const std::string& line);
// Prints text with several lines at once.
void print_now(const std::string& text);

// If there is any sentence, prints all of them and fails. A mere lack of space has its own class.
Status refuse(const std::string& heading, std::vector<std::string> refusals,
              const std::vector<std::string>& lacking_space = {});
Error refusal_error(const std::string& heading, ErrorClass code);

Value review_document(const Review& review);
// The table of all objects, followed by review_remarks().
Result<std::string> review_text(const Review& review);
// The differences, the refusals and what was not seen. Each list ends with an empty line.
std::string review_remarks(const Review& review);
// Returns a heading and its indented lines, or nothing if there are no lines.
std::string section(const std::string& heading, const std::vector<std::string>& lines);

}  // namespace shoal::cli::migrate
