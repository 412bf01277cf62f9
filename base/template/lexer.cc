#include "base/template/lexer.h"

#include <algorithm>
#include <optional>
#include <string>

#include "base/codec/unicode.h"
#include "base/template/characters.h"
#include "base/types/number.h"

namespace shoal::gotemplate {
namespace {

bool is_space(char c) { return kSpaces.find(c) != std::string_view::npos; }
bool is_digit(char c) { return c >= '0' && c <= '9'; }
bool is_name_byte(char c) {
  return is_digit(c) || c == '_' || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
         static_cast<unsigned char>(c) >= 0x80;
}

size_t end_of_name(std::string_view text, size_t at) {
  while (at < text.size() && is_name_byte(text[at])) ++at;
  return at;
}

std::optional<Value> number_value(std::string_view text) {
  const bool negative = text.starts_with('-');
  std::string digits(text.substr(negative || text.starts_with('+') ? 1 : 0));
  std::erase(digits, '_');
  int base = digits.starts_with('0') ? 8 : 10;
  const size_t prefix = base == 8 && digits.size() > 1 ? std::string_view("xXoObB").find(digits[1])
                                                       : std::string_view::npos;
  if (prefix != std::string_view::npos) {
    constexpr int kBases[] = {16, 8, 2};
    base = kBases[prefix / 2];
    digits.erase(0, 2);
  } else if (digits.find_first_of(".eE") != std::string::npos) {
    const auto real = parse_number<double>(digits);
    if (!real) return std::nullopt;
    return Value(negative ? -*real : *real);
  }
  const auto integer = parse_number<int64_t>((negative ? "-" : "") + digits, base);
  if (!integer) return std::nullopt;
  return Value(*integer);
}

Result<Token> lex_number(std::string_view text) {
  size_t end = 1;
  for (; end < text.size(); ++end) {
    const char c = text[end];
    const bool exponent = (c == '+' || c == '-') && (text[end - 1] == 'e' || text[end - 1] == 'E');
    if (!is_name_byte(c) && c != '.' && !exponent) break;
  }
  text = text.substr(0, end);
  std::optional<Value> number = number_value(text);
  if (!number) return invalid_argument(excerpt(text) + " is not a valid number");
  return Token{Token::Kind::kConstant, text, *std::move(number)};
}

// `text` starts after a backslash. Appends the character and returns the length of its sequence.
Result<size_t> lex_escape(std::string_view text, std::string& out) {
  constexpr std::string_view kNames = "abfnrtv\\\"'";
  constexpr std::string_view kMeanings = "\a\b\f\n\r\t\v\\\"'";
  const char kind = text.empty() ? ' ' : text[0];
  if (const size_t known = kNames.find(kind); known != std::string_view::npos) {
    out += kMeanings[known];
    return size_t{1};
  }
  const bool octal = is_digit(kind);
  const bool unicode = kind == 'u' || kind == 'U';
  const size_t length = kind == 'U' ? 9 : (kind == 'u' ? 5 : 3);
  std::optional<uint32_t> code;
  if ((octal || unicode || kind == 'x') && text.size() >= length) {
    code = octal ? parse_number<uint32_t>(text.substr(0, length), 8)
                 : parse_number<uint32_t>(text.substr(1, length - 1), 16);
  }
  if (!code || *code > (unicode ? 0x10ffffU : 0xffU)) {
    return invalid_argument("a string has an invalid escape sequence");
  }
  out += unicode ? encode_utf8(*code) : std::string(1, static_cast<char>(*code));
  return length;
}

// A character constant such as 'a' is a number.
Result<Value> character_value(std::string_view text) {
  if (count_characters(text) != 1) {
    return invalid_argument("single quotes hold one character: use double quotes for a string");
  }
  int64_t code = static_cast<unsigned char>(text[0]);
  if (text.size() > 1) code &= 0x7f >> text.size();
  for (const char c : text.substr(1)) code = (code << 6) | (c & 0x3f);
  return Value(code);
}

Result<Token> lex_quoted(std::string_view text) {
  const char quote = text[0];
  const bool raw = quote == '`';
  std::string content;
  size_t at = 1;
  while (at < text.size() && text[at] != quote && (raw || text[at] != '\n')) {
    const char c = text[at++];
    if (c == '\\' && !raw) {
      at += SHOAL_TRY(lex_escape(text.substr(at), content));
    } else if (c != '\r' || !raw) {
      content += c;
    }
  }
  if (at == text.size() || text[at] != quote) {
    return invalid_argument("a string has no closing quote");
  }
  Token token{Token::Kind::kConstant, text.substr(0, at + 1), content};
  if (quote == '\'') token.constant = SHOAL_TRY(character_value(content));
  return token;
}

// `chained`: the token directly follows an operand, so ".5" is a field and not a number.
Result<Token> lex_token(std::string_view text, bool chained) {
  const char c = text[0];
  if (c == '"' || c == '`' || c == '\'') return lex_quoted(text);
  const char next = text.size() > 1 ? text[1] : ' ';
  const bool sign = !chained && (c == '-' || c == '+' || c == '.');
  if (is_digit(c) || (sign && is_digit(next))) return lex_number(text);
  if (c == '.' || c == '$' || is_name_byte(c)) {
    const std::string_view name = text.substr(0, end_of_name(text, 1));
    if (c == '$') return Token{Token::Kind::kVariable, name};
    if (c == '.') return Token{name == "." ? Token::Kind::kDot : Token::Kind::kField, name};
    if (name == "true" || name == "false") {
      return Token{Token::Kind::kConstant, name, Value(name == "true")};
    }
    return Token{name == "nil" ? Token::Kind::kConstant : Token::Kind::kWord, name};
  }
  for (const std::string_view symbol : {"|", "(", ")", ",", "=", ":="}) {
    if (text.starts_with(symbol)) return Token{Token::Kind::kSymbol, symbol};
  }
  return invalid_argument("unexpected character " + excerpt(text.substr(0, 1)));
}

bool ends_operand(const Token& token) {
  return token.kind != Token::Kind::kSymbol || token.text == ")";
}

}  // namespace

bool trims_before(std::string_view source) {
  return source.size() > 3 && source.starts_with("{{-") && is_space(source[3]);
}

Result<LexedAction> lex_action(std::string_view source) {
  LexedAction action;
  std::string_view rest = source.substr(trims_before(source) ? 4 : 2);
  if (rest.starts_with("/*")) {
    const size_t end = rest.find("*/", 2);
    if (end == std::string_view::npos) return invalid_argument("the comment has no closing */");
    rest.remove_prefix(end + 2);
    action.is_comment = true;
  }
  while (true) {
    const size_t spaces = std::min(rest.find_first_not_of(kSpaces), rest.size());
    rest.remove_prefix(spaces);
    action.trims_after = spaces > 0 && rest.starts_with("-}}");
    if (action.trims_after || rest.starts_with("}}")) break;
    if (rest.empty() || action.is_comment) return invalid_argument("the closing }} is missing");
    const bool chained =
        spaces == 0 && !action.tokens.empty() && ends_operand(action.tokens.back());
    Token token = SHOAL_TRY(lex_token(rest, chained));
    token.after_space = spaces > 0;
    rest.remove_prefix(token.text.size());
    action.tokens.push_back(std::move(token));
  }
  action.tokens.emplace_back();
  action.length = source.size() - rest.size() + (action.trims_after ? 3 : 2);
  return action;
}

}  // namespace shoal::gotemplate
