// The roles of tokens, and look-ups in the table of tokens (map/token.h). Pure.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "cluster/map/token.h"

namespace sp::map {

// From viewer on, each role includes those before it. A host has calls of its own.
enum class TokenRole : uint8_t { host, viewer, volumes, operator_, admin };
std::string_view role_word(TokenRole role);
std::optional<TokenRole> parse_token_role(std::string_view word);

constexpr std::string_view first_token_name = "first";
constexpr std::string_view local_caller_name = "local";  // root on the local socket, in logs

// The row of the token of token_file, also while the table is empty.
const Token& first_token(const std::map<uint32_t, Token>& tokens);
// The newest token of this name, or null.
const Token* token_named(const Map& map, std::string_view name);
uint32_t next_token_id(const Map& map);

// What these commands do to a row. A use of another token changes nothing.
void update_token(Token& row, const UpdateToken& update);
void note_use(Token& row, const NoteTokenUse::Use& use);

}  // namespace sp::map
