#include "cli/commands/completion.h"

#include <CLI/CLI.hpp>
#include <map>

#include "cli/commands/spellings.h"

namespace shoal::cli {
namespace {

// The command that lists the names for each placeholder of an operand.
const std::map<std::string, std::string>& name_lists() {
  static const std::map<std::string, std::string> kLists = {
      {"CONFIG", "config ls --format '{{.Name}}'"},
      {"CONTAINER", "ps --all --format '{{.Names}}'"},
      {"ENDPOINT", "endpoint ls --format '{{.Name}}'"},
      {"IMAGE", "images --format '{{.Repository}}:{{.Tag}}'"},
      {"NETWORK", "network ls --format '{{.Name}}'"},
      {"NODE", "node ls --format '{{.Hostname}}'"},
      {"SECRET", "secret ls --format '{{.Name}}'"},
      {"SERVICE", "service ls --format '{{.Name}}'"},
      {"VOLUME", "volume ls --format '{{.Name}}'"}};
  return kLists;
}

// Names come from other users and hosts, so only those that need no quoting are offered.
constexpr char kPlainNames[] = "2>/dev/null | LC_ALL=C grep -x '[[:alnum:]][[:alnum:]_.:/@-]*'";

// Each member is a list with spaces. "none" is the placeholder of anything but an object.
struct Completion {
  std::string words;     // subcommands and flags
  std::string values;    // FLAG=PLACEHOLDER for each flag that takes a value
  std::string operands;  // placeholders; the last one repeats
};

// The key is a command path, such as "shoal network".
using Completions = std::map<std::string, Completion>;

std::string operands_of(const CLI::App& app) {
  if (app.get_name() == "why") return "SERVICE SERVICE none";
  constexpr std::string_view kSyntax = ": [OPTIONS] ";
  const std::string text = app.get_description();
  if (const size_t at = text.find(kSyntax); at != text.npos) {
    const std::string syntax = text.substr(at + kSyntax.size());
    return syntax.substr(0, syntax.find_first_of(" [")) + " none";
  }
  std::string out;
  for (const CLI::Option* option : app.get_options({})) {
    if (option->nonpositional() || app.get_name() == "create") continue;
    const std::string name = option->get_name(true).substr(0, option->get_name(true).find('|'));
    const bool connects = name == "ENDPOINT" && app.get_name().ends_with("connect");
    out += connects ? "CONTAINER" : name_lists().contains(name) ? name : "none";
    if (option->get_expected_max() > 1) return out;
    out += ' ';
  }
  return out + "none";
}

std::string placeholder_of_flag(const std::string& flag) {
  const std::string stem =
      flag.ends_with("-add") || flag.ends_with("-rm") ? flag.substr(0, flag.rfind('-')) : flag;
  for (const auto& [placeholder, command] : name_lists()) {
    if (stem == "--" + CLI::detail::to_lower(placeholder)) return placeholder;
  }
  return "none";
}

void add_completions(const CLI::App& app, const std::string& path, Completions& completions) {
  Completion& own = completions[path];
  own.operands = operands_of(app);
  for (const CLI::App* command : app.get_subcommands({})) {
    std::vector<std::string> names = command->get_aliases();
    names.insert(names.begin(), command->get_name());
    for (const std::string& name : names) {
      own.words += name + " ";
      add_completions(target_of(*command), (path + " ").append(name), completions);
    }
  }
  for (const CLI::Option* option : app.get_options({})) {
    for (const std::string& name : option->get_lnames()) own.words += "--" + name + " ";
    if (option->get_items_expected_max() == 0) continue;
    const std::string value = "=" + placeholder_of_flag(option->get_name()) + " ";
    for (const std::string& name : option->get_lnames())
      own.values.append("--").append(name).append(value);
    for (const std::string& name : option->get_snames())
      own.values.append("-").append(name).append(value);
  }
}

// bash and zsh share these functions. _shoal_candidates takes the word under the cursor, and then
// the words before it. bash splits words at "=", ":" and "@". Tab never opens an SSH connection.
std::string bourne_functions(const Completions& completions) {
  std::string out = "_shoal_command() {\n  case \"$1\" in\n";
  for (const auto& [path, own] : completions) {
    out.append("    \"").append(path).append("\") words=\"").append(own.words);
    out.append("\" values=\" ")
        .append(own.values)
        .append("\" operands=\"")
        .append(own.operands)
        .append("\" ;;\n");
  }
  out += "    *) return 1 ;;\n  esac\n}\n_shoal_names() {\n  case \"$1\" in\n";
  for (const auto& [placeholder, command] : name_lists()) {
    out.append("    ")
        .append(placeholder)
        .append(") shoal ${2:+\"--socket=$2\"} --timeout 2 ")
        .append(command)
        .append(" ;;\n");
  }
  return out + "  esac " + kPlainNames + R"(
}
_shoal_candidates() {
  local current=$1 command=shoal words values operands word flag= pending= socket= remote=
  shift
  _shoal_command shoal
  for word in "$@"; do
    if [[ $word == [=:@] ]]; then
      pending=${pending:-none}
    elif [[ -n $pending ]]; then
      [[ $flag == --socket ]] && socket=$word
      pending=
    elif [[ $word == -* ]]; then
      flag=$word
      case "$command $word" in
        "shoal -H"*|"shoal --host"*) remote=1 ;;
        "shoal --socket="*) socket=${word#*=} ;;
      esac
      [[ $values == *" $word="* ]] && pending=${values#*" $word="}
    elif _shoal_command "$command $word"; then
      command="$command $word"
    else
      operands=${operands#* }
    fi
  done
  word=${pending:-$operands}
  if [[ $current != -* && ${word%% *} != none ]]; then
    [[ -n $remote ]] || _shoal_names "${word%% *}" "$socket"
  elif [[ -z $pending ]]; then
    printf '%s\n' "$words"
  fi
}
)";
}

constexpr char kBashEntry[] = R"bash(_shoal() {
  local first=$COMP_CWORD current=${COMP_WORDS[COMP_CWORD]}
  while ((first > 1)) && [[ $current == :* || ${COMP_WORDS[first-1]} == : ]]; do
    current=${COMP_WORDS[--first]}$current
  done
  [[ $current == = ]] && current=
  local candidates=$(_shoal_candidates "$current" "${COMP_WORDS[@]:1:first-1}")
  COMPREPLY=($(compgen -W "$candidates" -- "$current"))
  ((first == COMP_CWORD)) || COMPREPLY=("${COMPREPLY[@]#"${current%:*}:"}")
}
complete -o default -F _shoal shoal
)bash";

// zsh runs an installed script as the body of _shoal, so the script must complete at that point.
constexpr char kZshEntry[] = R"(_shoal() {
  compadd -- $(_shoal_candidates "$words[CURRENT]" "${(@)words[2,CURRENT-1]}") || _files
}
if [[ $funcstack[1] == _shoal ]]; then _shoal "$@"; else compdef _shoal shoal; fi
)";

std::string fish_script(const Completions& completions) {
  std::string out = "function __shoal_command --no-scope-shadowing\n  switch $argv[1]\n";
  for (const auto& [path, own] : completions) {
    out.append("    case \"").append(path).append("\"\n      set words ").append(own.words);
    out.append("; set values ")
        .append(own.values)
        .append("; set operands ")
        .append(own.operands)
        .append("\n");
  }
  out += "    case '*'\n      return 1\n  end\n  return 0\nend\n";
  out += "function __shoal_names\n  switch $argv[1]\n";
  for (const auto& [placeholder, command] : name_lists()) {
    out.append("    case ")
        .append(placeholder)
        .append("\n      shoal $argv[2..] --timeout 2 ")
        .append(command)
        .append("\n");
  }
  return out + "  end " + kPlainNames + R"(
end
function __shoal_words
  set -l typed shoal
  set -l words; set -l values; set -l operands
  set -l flag; set -l pending; set -l socket; set -l remote
  __shoal_command shoal
  for word in (commandline -opc)[2..]
    if set -q pending[1]
      test "$flag" = --socket; and set socket --socket=$word
      set pending
    else if string match -q -- '-*' $word
      set flag $word
      string match -qr -- '^shoal (-H|--host)' "$typed $word"; and set remote 1
      string match -q -- '--socket=*' $word; and set socket $word
      set pending (string match -- "$word=*" '' $values | string replace -r '.*=' '')
    else if __shoal_command "$typed $word"
      set typed "$typed $word"
    else if set -q operands[2]
      set -e operands[1]
    end
  end
  set -l kind $pending $operands
  if test $kind[1] != none; and not string match -q -- '-*' '' (commandline -ct)
    set -q remote[1]; or __shoal_names $kind[1] $socket
  else if not set -q pending[1]
    printf '%s\n' $words
  end
end
complete -c shoal -a '(__shoal_words)'
)";
}

}  // namespace

std::string completion_script(const CLI::App& app, const std::string& shell) {
  Completions completions;
  add_completions(app, "shoal", completions);
  if (shell == "fish") return fish_script(completions);
  const std::string functions = bourne_functions(completions);
  return shell == "zsh" ? "#compdef shoal\n" + functions + kZshEntry : functions + kBashEntry;
}

}  // namespace shoal::cli
