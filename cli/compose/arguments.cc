#include "cli/compose/arguments.h"

#include <algorithm>
#include <ranges>
#include <span>

#include "base/codec/option_text.h"
#include "base/types/strings.h"

namespace shoal::cli::compose {
namespace {

using VerbRow = std::pair<std::string_view, std::string_view>;

// A flag is written as [LETTER,]NAME, with "=" at its end if it takes a value.
constexpr VerbRow kVerbFlags[] = {
    {"",
     "f,file= p,project-name= env-file= profile= project-directory= workdir= ansi= parallel= "
     "progress= log-level= no-ansi verbose all-resources compatibility"},
    {"ps", "a,all filter= format= no-trunc orphans q,quiet services status="},
    {"logs", "f,follow index= no-color no-log-prefix since= n,tail= t,timestamps until="},
    {"exec", "d,detach e,env= index= T,no-tty t,tty i,interactive privileged u,user= w,workdir="},
    {"stop", "t,timeout="},
    {"start", "wait wait-timeout="},
    {"restart", "no-deps t,timeout="},
    {"run",
     "build cap-add= cap-drop= d,detach entrypoint= e,env= env-from-file= i,interactive l,label= "
     "name= no-deps T,no-tty t,tty p,publish= pull= q,quiet quiet-build quiet-pull remove-orphans "
     "rm P,service-ports use-aliases u,user= v,volume= w,workdir="}};

// "%" stands for the project.
constexpr VerbRow kReplacements[] = {
    {"up create watch", "apply changes and start it with `shoal deploy`"},
    {"down rm", "stop it with `shoal compose stop`, or remove it with `shoal stack rm %`"},
    {"kill pause", "stop it with `shoal compose stop`"},
    {"unpause", "start it with `shoal compose start`"},
    {"scale", "use `shoal service scale %_SERVICE=NUMBER`"},
    {"images port wait", "`shoal compose ps --all` shows its images, ports and exit codes"},
    {"attach", "use `shoal compose logs --follow`, or `shoal compose exec SERVICE COMMAND`"},
    {"cp export", "copy files with `shoal compose exec -T SERVICE tar ...`"},
    {"top stats commit",
     "use `shoal top`, `shoal stats` or `shoal commit` on the node that `shoal compose ps` shows"},
    {"events", "use `shoal events`"},
    {"volumes", "use `shoal volume ls` on the node that `shoal compose ps` shows"}};

std::string text_for(std::span<const VerbRow> rows, std::string_view verb) {
  for (const auto& [verbs, text] : rows) {
    if (verbs == verb || std::ranges::contains(split(verbs, ' '), verb)) return std::string(text);
  }
  return "";
}

class FlagReader {
 public:
  FlagReader(std::string_view verb, const Words& words)
      : forms_(std::ranges::to<Words>(split(text_for(kVerbFlags, verb) + " dry-run h,help", ' '))),
        words_(words),
        has_program_(verb.empty() || verb == "exec" || verb == "run") {}

  Result<Arguments> read() {
    for (bool ended = false; next_ < words_.size();) {
      const std::string& word = words_[next_++];
      if (ended || word.size() < 2 || word[0] != '-') {
        out_.operands.push_back(word);
        ended = ended || has_program_;
      } else if (word == "--") {
        ended = true;
      } else if (word[1] == '-') {
        const size_t end = std::min(word.find('='), word.size());
        SHOAL_TRY(take(to_lowercase(word.substr(0, end)), word.substr(end)));
      } else {
        std::string rest = word.substr(1);
        while (!rest.empty()) rest = SHOAL_TRY(take({'-', rest[0]}, rest.substr(1)));
      }
    }
    return out_;
  }

 private:
  // `rest` is the remainder of the word. Returns the part of it that holds further flags.
  Result<std::string> take(const std::string& flag, const std::string& rest) {
    for (const std::string& form : forms_) {
      std::string name = form.substr(form.find(',') + 1);
      const bool has_value = name.ends_with('=');
      if (has_value) name.pop_back();
      if (flag != "--" + name && !form.starts_with(flag.substr(1) + ",")) continue;
      std::string& value = out_.flags.emplace_back(name, "true").second;
      if (!has_value && !rest.starts_with('=')) return rest;
      if (rest.empty() && next_ == words_.size())
        return invalid_argument("flag " + flag + " needs a value");
      value = rest.empty() ? words_[next_++] : rest.substr(rest[0] == '=' ? 1 : 0);
      if (!has_value) value = SHOAL_TRY(parse_bool(flag, value)) ? "true" : "false";
      return std::string();
    }
    out_.unknown.push_back(flag);
    return rest.starts_with('=') ? std::string() : rest;
  }

  const Words forms_;
  const Words& words_;
  const bool has_program_;  // The flags end at the first operand.
  size_t next_ = 0;
  Arguments out_;
};

}  // namespace

Words Arguments::all(std::string_view name) const {
  Words values;
  for (const auto& [each, value] : flags) {
    if (each == name) values.push_back(value);
  }
  return values;
}

std::string Arguments::last(std::string_view name, const std::string& otherwise) const {
  const Words values = all(name);
  return values.empty() ? otherwise : values.back();
}

bool Arguments::is_on(std::string_view name, bool otherwise) const {
  return last(name, otherwise ? "true" : "") == "true";
}

Result<uint32_t> Arguments::number(const std::string& name) const {
  return parse_unsigned("--" + name, last(name, "0"));
}

Result<Arguments> parse_arguments(std::string_view verb, const Words& words) {
  return FlagReader(verb, words).read();
}

bool belongs_to_compose(std::string_view verb) {
  return verb.empty() ||
         (text_for(kVerbFlags, verb).empty() && text_for(kReplacements, verb).empty());
}

std::string replacement_of(std::string_view verb, const std::string& project) {
  std::string text = text_for(kReplacements, verb);
  if (const size_t mark = text.find('%'); mark != text.npos) text.replace(mark, 1, project);
  return text;
}

}  // namespace shoal::cli::compose
