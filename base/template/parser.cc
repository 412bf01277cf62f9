#include "base/template/parser.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/template/characters.h"
#include "base/template/lexer.h"
#include "base/types/strings.h"

namespace shoal::gotemplate {
namespace {

// Each use of a variable searches the variables that are in scope.
constexpr size_t kMaxVariables = 256;
// Go knows these words, so they are not fields whose dot was forgotten.
constexpr std::array<std::string_view, 7> kUnsupportedWords = {
    "block", "call", "define", "html", "js", "template", "urlquery"};

std::string_view trim_left(std::string_view text) {
  return text.substr(std::min(text.find_first_not_of(kSpaces), text.size()));
}

std::string_view trim_right(std::string_view text) {
  return text.substr(0, text.find_last_not_of(kSpaces) + 1);
}

std::string expand_tabs_and_newlines(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 1 < text.size() && (text[i + 1] == 't' || text[i + 1] == 'n')) {
      out += text[++i] == 't' ? '\t' : '\n';
    } else {
      out += text[i];
    }
  }
  return out;
}

// Reads `{{.A.B}}` or `{{json .A.B}}`, taking everything between two dots as a key.
std::optional<Pipeline> plain_pipeline(std::string_view action) {
  if (action.size() < 4 || !action.ends_with("}}")) return std::nullopt;
  std::string_view path = trim(action.substr(2, action.size() - 4), kSpaces);
  Command command;
  if (path.starts_with("json ")) {
    command.push_back({.kind = Term::Kind::kFunction, .function = find_function("json")});
    path = trim_left(path.substr(4));
  }
  if (!path.starts_with('.')) return std::nullopt;
  Term& term = command.emplace_back();
  while (path.size() > 1) {
    const size_t end = std::min(path.find('.', 1), path.size());
    term.fields.emplace_back(path.substr(1, end - 1));
    path.remove_prefix(end);
  }
  return Pipeline{{}, {std::move(command)}};
}

bool is_plain(const Pipeline& pipeline) {
  if (!pipeline.variables.empty() || pipeline.commands.size() != 1) return false;
  const Command& command = pipeline.commands[0];
  const bool json = command.size() == 2 && command[0].function == find_function("json");
  return (command.size() == 1 || json) && command.back().kind == Term::Kind::kDot;
}

class Parser {
 public:
  Parser(std::string_view source, Dialect dialect) : rest_(source) { tree_.dialect = dialect; }

  Result<Tree> parse() {
    const Closer closer = SHOAL_TRY(parse_list(tree_.nodes, 0));
    if (closer == Closer::kNone) return std::move(tree_);
    return action_error(action_, invalid_argument("there is no open if, with or range"));
  }

 private:
  // The action that ended a list of nodes. The tokens after its keyword are still unread.
  enum class Closer { kNone, kElse, kEnd };

  const Token& peek(size_t ahead = 0) const {
    return tokens_[std::min(next_ + ahead, tokens_.size() - 1)];
  }
  // Consumes the next token if it is this keyword or symbol.
  bool accept(std::string_view text) {
    if (peek().text != text) return false;
    ++next_;
    return true;
  }
  Error unexpected() const {
    if (peek().kind == Token::Kind::kEnd) return invalid_argument("a value is missing");
    return invalid_argument("unexpected " + excerpt(peek().text));
  }
  Status expect_end() const {
    if (peek().kind == Token::Kind::kEnd) return ok_status();
    return action_error(action_, unexpected());
  }
  static Status check_depth(size_t depth) {
    if (depth <= kMaxDepth) return ok_status();
    return invalid_argument("it is nested more than " + std::to_string(kMaxDepth) + " levels deep");
  }

  void parse_text(std::vector<Node>& nodes);
  Result<Closer> parse_list(std::vector<Node>& nodes, size_t depth);
  Status read_action();
  Result<Node> keep_as_plain(std::string_view start, const Error& error, size_t depth);
  Result<Node> parse_action(std::string_view start, size_t depth);
  Result<Node> parse_block(Node::Kind kind, size_t depth);
  Result<Pipeline> parse_whole_pipeline(size_t depth, bool in_range);
  Result<Pipeline> parse_pipeline(size_t depth, bool in_range);
  Result<Command> parse_command(size_t depth, bool piped);
  Result<Term> parse_term(size_t depth);
  Result<size_t> find_variable(std::string_view name) const;

  std::string_view rest_;    // the source after the current action
  std::string_view action_;  // the current action
  std::vector<Token> tokens_;
  size_t next_ = 0;
  size_t action_bytes_ = 0;  // of all actions so far
  bool is_comment_ = false;
  size_t open_ranges_ = 0;
  std::vector<std::pair<std::string_view, size_t>> scope_ = {{"$", 0}};
  Tree tree_;
};

void Parser::parse_text(std::vector<Node>& nodes) {
  std::string_view text = rest_.substr(0, rest_.find("{{"));
  rest_.remove_prefix(text.size());
  if (trims_before(rest_)) text = trim_right(text);
  if (text.empty()) return;
  nodes.emplace_back().text =
      tree_.dialect == Dialect::kFormat ? expand_tabs_and_newlines(text) : std::string(text);
}

Status Parser::read_action() {
  const size_t end = rest_.find("}}");
  action_ = end == std::string_view::npos ? rest_ : rest_.substr(0, end + 2);
  LexedAction lexed = SHOAL_TRY(lex_action(rest_));
  action_bytes_ += lexed.length;
  if (tree_.dialect == Dialect::kFile && action_bytes_ > kMaxSourceBytes) {
    return invalid_argument("the actions of the file together are longer than " +
                            std::to_string(kMaxSourceBytes) + " bytes");
  }
  action_ = rest_.substr(0, lexed.length);
  rest_.remove_prefix(lexed.length);
  if (lexed.trims_after) rest_ = trim_left(rest_);
  tokens_ = std::move(lexed.tokens);
  next_ = 0;
  is_comment_ = lexed.is_comment;
  return ok_status();
}

Result<Parser::Closer> Parser::parse_list(std::vector<Node>& nodes, size_t depth) {
  for (parse_text(nodes); !rest_.empty(); parse_text(nodes)) {
    const std::string_view start = rest_;
    if (const Status read = read_action(); !read) {
      nodes.push_back(SHOAL_TRY(keep_as_plain(start, read.error(), depth)));
      continue;
    }
    if (is_comment_) continue;
    if (accept("else")) return Closer::kElse;
    if (accept("end")) return Closer::kEnd;
    nodes.push_back(SHOAL_TRY(parse_action(start, depth)));
  }
  return Closer::kNone;
}

// See Node::syntax_error. `start` is the source from the beginning of the invalid action.
Result<Node> Parser::keep_as_plain(std::string_view start, const Error& error, size_t depth) {
  const bool lenient = depth == 0 && tree_.dialect != Dialect::kFile;
  std::optional<Pipeline> pipeline = lenient ? plain_pipeline(action_) : std::nullopt;
  if (!pipeline) return action_error(action_, error);
  rest_ = start.substr(action_.size());
  Node node{Node::Kind::kAction, std::string(action_), *std::move(pipeline)};
  node.plain = true;
  node.syntax_error = error;
  return node;
}

Result<Node> Parser::parse_action(std::string_view start, size_t depth) {
  if (accept("if")) return parse_block(Node::Kind::kIf, depth + 1);
  if (accept("with")) return parse_block(Node::Kind::kWith, depth + 1);
  if (accept("range")) return parse_block(Node::Kind::kRange, depth + 1);
  Node node{Node::Kind::kAction, std::string(action_)};
  if (const bool stop = accept("break"); stop || accept("continue")) {
    if (open_ranges_ == 0) return action_error(action_, invalid_argument("there is no open range"));
    SHOAL_TRY(expect_end());
    node.kind = stop ? Node::Kind::kBreak : Node::Kind::kContinue;
    return node;
  }
  Result<Pipeline> pipeline = parse_whole_pipeline(depth, false);
  if (!pipeline) return keep_as_plain(start, pipeline.error(), depth);
  node.pipeline = *std::move(pipeline);
  node.plain = depth == 0 && is_plain(node.pipeline);
  return node;
}

Result<Node> Parser::parse_block(Node::Kind kind, size_t depth) {
  const size_t outer_scope = scope_.size();
  const size_t ranges = kind == Node::Kind::kRange ? 1 : 0;
  Node node{kind, std::string(action_)};
  Result<Pipeline> pipeline = parse_whole_pipeline(depth, ranges != 0);
  if (!pipeline) return action_error(action_, pipeline.error());
  node.pipeline = *std::move(pipeline);

  const size_t block_scope = scope_.size();
  open_ranges_ += ranges;
  Closer closer = SHOAL_TRY(parse_list(node.body, depth));
  open_ranges_ -= ranges;
  scope_.resize(block_scope);
  if (closer == Closer::kElse) {
    // "else if" and "else with" share the outer block's {{end}}.
    if ((kind == Node::Kind::kIf && accept("if")) ||
        (kind == Node::Kind::kWith && accept("with"))) {
      node.otherwise.push_back(SHOAL_TRY(parse_block(kind, depth + 1)));
      closer = Closer::kEnd;
    } else {
      SHOAL_TRY(expect_end());
      closer = SHOAL_TRY(parse_list(node.otherwise, depth));
    }
  }
  if (closer != Closer::kEnd) {
    const bool twice = closer == Closer::kElse;
    return action_error(node.text, invalid_argument(twice ? "it has more than one {{else}}"
                                                          : "its {{end}} is missing"));
  }
  SHOAL_TRY(expect_end());
  scope_.resize(outer_scope);
  return node;
}

Result<Pipeline> Parser::parse_whole_pipeline(size_t depth, bool in_range) {
  Pipeline pipeline = SHOAL_TRY(parse_pipeline(depth, in_range));
  if (peek().kind != Token::Kind::kEnd) return unexpected();
  return pipeline;
}

Result<Pipeline> Parser::parse_pipeline(size_t depth, bool in_range) {
  SHOAL_TRY(check_depth(depth));
  std::vector<std::string_view> names;
  bool declares = false;
  if (peek().kind == Token::Kind::kVariable) {
    const bool two = in_range && peek(1).text == "," && peek(2).kind == Token::Kind::kVariable;
    const std::string_view symbol = peek(two ? 3 : 1).text;
    declares = symbol == ":=";
    if (declares || symbol == "=") {
      names.push_back(peek().text);
      if (two) names.push_back(peek(2).text);
      next_ += names.size() * 2;
    }
  }
  Pipeline pipeline;
  do {
    pipeline.commands.push_back(SHOAL_TRY(parse_command(depth, !pipeline.commands.empty())));
  } while (accept("|"));
  for (const std::string_view name : names) {
    if (declares) scope_.emplace_back(name, tree_.variables++);
    pipeline.variables.push_back(SHOAL_TRY(find_variable(name)));
  }
  if (scope_.size() > kMaxVariables) {
    return invalid_argument("there are more than " + std::to_string(kMaxVariables) + " variables");
  }
  return pipeline;
}

Result<Command> Parser::parse_command(size_t depth, bool piped) {
  Command command;
  do {
    if (!command.empty() && !peek().after_space) return unexpected();
    command.push_back(SHOAL_TRY(parse_term(depth)));
  } while (peek().kind != Token::Kind::kEnd && peek().text != "|" && peek().text != ")");

  const Term& head = command[0];
  const size_t arguments = command.size() - (piped ? 0 : 1);
  if (head.kind == Term::Kind::kFunction) {
    SHOAL_TRY(check_argument_count(*head.function, arguments));
    return command;
  }
  const bool label = tree_.dialect == Dialect::kFormat && arguments == 1 && !head.fields.empty() &&
                     head.fields.back() == "Label";
  if (label) {
    // Docker's method `.Label "key"` becomes a call with .Labels as its first argument.
    command[0].fields.back() = "Labels";
    command.insert(command.begin(), Term{.kind = Term::Kind::kFunction, .function = &kLabelMethod});
  } else if (tree_.dialect == Dialect::kLogTag && command.size() == 2 && !head.fields.empty() &&
             head.fields.back() == "ExtraAttributes") {
    command.pop_back();  // The argument is a Go function, for which a template can only pass nil.
  } else if (arguments != 0) {
    return invalid_argument("only a function can take arguments");
  } else if (head.kind == Term::Kind::kConstant && head.constant.is_null()) {
    return invalid_argument("nil is not a command");
  }
  return command;
}

Result<Term> Parser::parse_term(size_t depth) {
  const Token& token = peek();
  Term term;
  if (accept("(")) {
    term.kind = Term::Kind::kPipeline;
    term.inner.push_back(SHOAL_TRY(parse_pipeline(depth + 1, false)));
    if (!accept(")")) return invalid_argument("a closing parenthesis is missing");
  } else if (token.kind == Token::Kind::kField) {
    term.fields.emplace_back(token.text.substr(1));
    ++next_;
  } else if (token.kind == Token::Kind::kVariable) {
    term.kind = Term::Kind::kVariable;
    term.variable = SHOAL_TRY(find_variable(token.text));
    ++next_;
  } else if (token.kind == Token::Kind::kWord) {
    term.kind = Term::Kind::kFunction;
    term.function = find_function(token.text);
    if (std::ranges::find(kUnsupportedWords, token.text) != kUnsupportedWords.end()) {
      return invalid_argument(excerpt(token.text) + " is not supported in Shoal's templates");
    }
    if (term.function == nullptr ||
        (term.function->kind == Function::Kind::kLookup && tree_.dialect != Dialect::kFile)) {
      return invalid_argument("function " + excerpt(token.text) +
                              " is not defined; a field starts with a dot, as in {{.Name}}");
    }
    ++next_;
    return term;
  } else if (token.kind == Token::Kind::kConstant || token.kind == Token::Kind::kDot) {
    if (token.kind == Token::Kind::kConstant) term.kind = Term::Kind::kConstant;
    term.constant = token.constant;
    ++next_;
    return term;
  } else {
    return unexpected();
  }
  for (; peek().kind == Token::Kind::kField && !peek().after_space; ++next_) {
    term.fields.emplace_back(peek().text.substr(1));
  }
  return term;
}

Result<size_t> Parser::find_variable(std::string_view name) const {
  for (auto entry = scope_.rbegin(); entry != scope_.rend(); ++entry) {
    if (entry->first == name) return entry->second;
  }
  return invalid_argument("variable " + excerpt(name) + " is not defined");
}

}  // namespace

Error action_error(std::string_view action, const Error& error) {
  return invalid_argument("invalid template " + excerpt(action) + ": " + error.message);
}

Result<Tree> parse_tree(std::string_view source, Dialect dialect) {
  if (dialect != Dialect::kFile && source.size() > kMaxSourceBytes) {
    return action_error(source, invalid_argument("it is longer than " +
                                                 std::to_string(kMaxSourceBytes) + " bytes"));
  }
  return Parser(source, dialect).parse();
}

}  // namespace shoal::gotemplate
