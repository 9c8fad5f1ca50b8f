#include "tools/cli/disk_secret.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "platform/os/os_linux.h"
#include "platform/os/program_linux.h"
#include "platform/os/replace_file_linux.h"
#include "tools/cli/recovery_key.h"
#include "tools/cli/text_file.h"

namespace sp::cli {

namespace {

constexpr size_t secret_text_bytes_max = 64 << 10;
constexpr size_t disk_secrets_max = 50;  // sp-grant passes them in one message
constexpr char credential_name[] = "--name=sp-disk-secret";

bool write_from_start(const os::Fd& file, const std::string& text) {
  return pwrite(file.number(), text.data(), text.size(), 0) == static_cast<ssize_t>(text.size());
}

// Input and output are files in memory, so neither side can block the other.
Result<std::string> run_key_program(const std::vector<std::string>& words,
                                    const std::string& input = "") {
  const os::Fd in(memfd_create("input", MFD_CLOEXEC)), out(memfd_create("output", MFD_CLOEXEC));
  if (!in || !out || !write_from_start(in, input)) return os::system_error(words.front(), errno);
  os::Program program;
  program.words = {"timeout", "--kill-after=1", "20"};
  program.words.insert(program.words.end(), words.begin(), words.end());
  program.descriptors = {{STDIN_FILENO, in.number()}, {STDOUT_FILENO, out.number()}};
  program.only_standard_descriptors = true;
  sigemptyset(&program.blocked_signals.emplace());
  if (Status ran = os::run_program(program); !ran.ok())
    return Error(Code::failed, words.front() + " " + ran.error().message());
  std::string text(secret_text_bytes_max, '\0');
  const ssize_t got = pread(out.number(), text.data(), text.size(), 0);
  if (got < 0) return os::system_error(words.front(), errno);
  if (static_cast<size_t>(got) == text.size())
    return Error(Code::invalid, words.front() + " has printed too much");
  auto printed = text_of(std::string_view(text.data(), static_cast<size_t>(got)));
  if (printed.ok()) return printed;
  return Error(Code::invalid, words.front() + " has printed bytes that are not text");
}

Result<std::string> decrypt_credential(const std::string& credential) {
  return run_key_program({"systemd-creds", "decrypt", credential_name, "-", "-"}, credential);
}

// An update of the firmware changes the registers of the TPM, and must not lock the disks.
Result<std::string> encrypt_credential(const std::string& text) {
  SP_TRY(std::string credential,
         run_key_program({"systemd-creds", "encrypt", credential_name, "--tpm2-pcrs=", "-", "-"},
                         text));
  SP_TRY(const std::string again, decrypt_credential(credential));
  if (again != text) return Error(Code::failed, "systemd-creds does not return what it was given");
  return credential;
}

}  // namespace

std::optional<SecretSource> parse_secret_source(std::string_view setting) {
  constexpr std::pair<std::string_view, SecretSource::Kind> kinds[] = {
      {"file:", SecretSource::Kind::file},
      {"systemd-creds:", SecretSource::Kind::systemd_creds},
      {"program:", SecretSource::Kind::program}};
  for (const auto& [prefix, kind] : kinds)
    if (setting.starts_with(prefix) && setting.substr(prefix.size()).starts_with('/'))
      return SecretSource{kind, std::string(setting.substr(prefix.size()))};
  return std::nullopt;
}

// The default is not in the state directory, which administrators empty to repair a beacon. It has
// the node's number, so that copying the directory of sp.toml to other nodes overwrites no secret.
SecretSource secret_source(const Config& config, const NodeConfig& node) {
  if (const auto source = parse_secret_source(node.disk_secret)) return *source;
  const auto folder = std::filesystem::path(config.path).parent_path();
  return {SecretSource::Kind::file, folder / fmt::format("disk-secret.{}", node.id)};
}

Result<std::string> read_disk_secret_text(const Config& config, const NodeConfig& node,
                                          TextReader read_file) {
  const SecretSource source = secret_source(config, node);
  if (source.kind == SecretSource::Kind::program)
    return run_key_program(
        {source.path, fmt::format("{:016x}", config.cluster_id), std::to_string(node.id)});
  if (source.kind == SecretSource::Kind::file) return read_file(source.path, Secrecy::secret);
  SP_TRY(const std::string credential, read_file(source.path, Secrecy::open));
  return decrypt_credential(credential);
}

Result<std::vector<crypto::KeyPair>> parse_disk_secrets(std::string_view text) {
  std::vector<crypto::KeyPair> secrets;
  size_t number = 0;
  for (const std::string& line : key_lines(text)) {
    ++number;
    if (line.empty()) continue;
    crypto::Key seed{};
    if (!from_hex(line, seed))
      return Error(Code::invalid,
                   fmt::format("line {} is no disk secret of 64 hexadecimal digits", number));
    secrets.emplace_back(seed);
  }
  if (secrets.empty()) return Error(Code::invalid, "it gives no disk secret");
  return secrets;
}

Result<std::vector<crypto::KeyPair>> read_disk_secrets(const Config& config,
                                                       const NodeConfig& node) {
  SP_TRY(const std::string text, read_disk_secret_text(config, node));
  auto secrets = parse_disk_secrets(text);
  if (secrets.ok()) return secrets;
  return std::move(secrets).error().with(secret_source(config, node).path);
}

Status add_disk_secret(const Config& config, const NodeConfig& node, const crypto::Key& secret) {
  const SecretSource source = secret_source(config, node);
  if (source.kind == SecretSource::Kind::program)
    return Error(Code::refused, "the disk secret comes from " + source.path +
                                    ". Make that program print a new secret before the old ones");
  std::error_code error;
  const auto path =
      std::filesystem::weakly_canonical(std::filesystem::absolute(source.path, error), error);
  if (error) return os::system_error(source.path, error.value());
  if (std::filesystem::is_symlink(path, error))
    return Error(Code::refused, source.path + " is a link to a file that is missing");
  SP_TRY(const os::Fd folder, os::open_fd(path.parent_path(), O_RDONLY | O_CLOEXEC));
  if (flock(folder.number(), LOCK_EX) != 0) return os::system_error(source.path, errno);
  std::string text = fmt::format(
      "# These secrets open the encrypted disks of node {}. Do not delete them: sp-encryption(7).\n"
      "{}\n",
      node.id, to_hex(secret));
  const auto older = read_disk_secrets(config, node);
  if (!older.ok() && older.error().code() != Code::not_found) return older.error();
  if (older.ok() && older->size() >= disk_secrets_max)
    return Error(Code::refused, source.path +
                                    " is full. When 'sp-encrypt status' shows the newest secret "
                                    "for all disks of this node, delete the last lines");
  if (older.ok())
    for (const crypto::KeyPair& one : *older) text += to_hex(one.seed()) + "\n";
  if (source.kind == SecretSource::Kind::systemd_creds) {
    SP_TRY(text, encrypt_credential(text));
  }
  const Status written =
      os::replace_file(folder, path, text, {.mode = 0600, .durability = os::Durability::flushed});
  if (written.ok()) return {};
  return Error(written.error().code(), "cannot " + written.error().message());
}

}  // namespace sp::cli
