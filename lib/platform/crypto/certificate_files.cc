#include "platform/crypto/certificate_files.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cctype>
#include <ctime>

#include "platform/crypto/fips.h"

namespace sp::crypto {

namespace {

using CertificatePath = std::vector<X509*>;

// An error that stays in OpenSSL's queue would be blamed on the next connection of this thread.
struct ErrorSweeper {
  ErrorSweeper() = default;
  ErrorSweeper(const ErrorSweeper&) = delete;
  ErrorSweeper& operator=(const ErrorSweeper&) = delete;
  ~ErrorSweeper() { ERR_clear_error(); }
};

struct FileBlock {
  std::string label;  // empty: the file is not PEM
  std::string der;    // empty: the block is damaged
  bool is_encrypted = false;

  template <class T>
  Owned<T> as(T* (*decode)(T**, const unsigned char**, long), void (*release)(T*)) const {
    const unsigned char* from = octets(as_bytes(der));
    return {decode(nullptr, &from, std::ssize(der)), release};
  }
};

std::string decode_pem_body(std::string text) {
  std::erase_if(text, [](unsigned char c) { return std::isspace(c) != 0; });
  std::vector<unsigned char> der(text.size() + 1);
  const int size =
      EVP_DecodeBlock(der.data(), octets(as_bytes(text)), static_cast<int>(text.size()));
  return {der.begin(), der.begin() + std::max(size, 0)};
}

// OpenSSL's reader silently skips a block that is indented, and fails on blocks that cat(1) has
// joined without a line break.
std::vector<FileBlock> blocks_of_file(std::string_view file) {
  constexpr std::string_view begin = "-----BEGIN ", dashes = "-----";
  std::vector<FileBlock> blocks;
  for (size_t at = file.find(begin); at < file.size(); at = file.find(begin, at + 1)) {
    if (file[file.find_last_of("\r\n", at) + 1] == '#') continue;
    std::string_view rest = file.substr(at + begin.size());
    FileBlock& block = blocks.emplace_back();
    block.label = rest.substr(0, rest.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ #0579"));
    rest.remove_prefix(std::min(block.label.size() + dashes.size(), rest.size()));
    const std::string_view body = rest.substr(0, rest.find(dashes));
    block.is_encrypted = body.find("4,ENCRYPTED") < body.size();
    if (rest.substr(body.size()).starts_with("-----END "))
      block.der = decode_pem_body(std::string(body));
  }
  if (blocks.empty()) blocks.push_back({.der = std::string(file)});
  return blocks;
}

Error wrong_content(std::string_view wanted, const FileBlock& found) {
  std::string what = fmt::format("holds no {} in PEM or DER format", wanted);
  if (!found.label.empty()) what += fmt::format(", but a block '{}'", found.label);
  if (found.as(d2i_PKCS12, PKCS12_free))
    what = "is a PKCS #12 archive: convert it with 'openssl pkcs12 -nodes -in FILE'";
  return {Code::invalid, fmt::format("the {} file {}", wanted, what)};
}

Chain certificates_in(const FileBlock& block) {
  Chain found;
  const unsigned char* from = octets(as_bytes(block.der));
  const unsigned char* const end = from + block.der.size();
  while (X509* const next = d2i_X509(nullptr, &from, end - from))
    found.emplace_back(next, X509_free);
  const Owned<PKCS7> bundle = block.as(d2i_PKCS7, PKCS7_free);
  if (bundle && PKCS7_type_is_signed(bundle) && bundle->d.sign != nullptr)
    while (X509* const next = sk_X509_shift(bundle->d.sign->cert))
      found.emplace_back(next, X509_free);
  return found;
}

Result<Chain> distinct_certificates(std::string_view file) {
  const std::vector<FileBlock> blocks = blocks_of_file(file);
  Chain all;
  for (size_t i = 0; i < blocks.size(); ++i) {
    Chain found = certificates_in(blocks[i]);
    if (found.empty() && (blocks[i].label.ends_with("CERTIFICATE") || blocks[i].label == "PKCS7"))
      return Error(Code::invalid,
                   fmt::format("block {} of the certificate file is damaged or cut short", i + 1));
    for (Owned<X509>& next : found) {
      const auto is_same = [&](const auto& one) { return X509_cmp(one.get(), next.get()) == 0; };
      if (std::ranges::none_of(all, is_same)) all.push_back(std::move(next));
    }
  }
  if (all.empty()) return wrong_content("certificate", blocks.front());
  return all;
}

int64_t asn1_seconds(const ASN1_TIME* moment) {
  std::tm parts{};
  return ASN1_TIME_to_tm(moment, &parts) == 1 ? timegm(&parts) : 0;
}

int64_t last_second_of(const X509* one) { return asn1_seconds(X509_get0_notAfter(one)); }

bool is_in_date(const X509* one, int64_t now_s) {
  return asn1_seconds(X509_get0_notBefore(one)) <= now_s && now_s < last_second_of(one);
}

std::string quoted_name(const X509_NAME* name) {
  std::array<char, 256> text{};
  X509_NAME_oneline(name, text.data(), text.size());
  return fmt::format("'{}'", text.data());
}

bool has_issued(const X509* issuer, X509* subject) {
  return X509_NAME_cmp(X509_get_subject_name(issuer), X509_get_issuer_name(subject)) == 0 &&
         X509_verify(subject, X509_get0_pubkey(issuer)) == 1;
}

// After a renewal, a file may have the old and the new certificate of one key.
template <class Fits>
X509* longest_valid(const Chain& all, int64_t now_s, const Fits& fits) {
  const auto rank = [now_s](const X509* one) {
    return std::pair(is_in_date(one, now_s), last_second_of(one));
  };
  X509* best = nullptr;
  for (const Owned<X509>& one : all)
    if (fits(one.get()) && (best == nullptr || rank(one.get()) > rank(best))) best = one.get();
  return best;
}

CertificatePath path_from(X509* first, const Chain& all, int64_t now_s) {
  CertificatePath path{first};
  while (!has_issued(path.back(), path.back())) {
    X509* const issuer = longest_valid(all, now_s, [&path](X509* one) {
      return std::ranges::count(path, one) == 0 && has_issued(one, path.back());
    });
    if (issuer == nullptr) break;
    path.push_back(issuer);
  }
  return path;
}

// A file may end below the root, so a missing issuer is a fault only with further evidence.
bool lacks_issuer(const CertificatePath& path, const Chain& chain, const Chain& previous) {
  X509* const first = path.front();
  if (path.size() > 1 || has_issued(first, first)) return false;
  const auto is_other_authority = [first](const Owned<X509>& one) {
    return one.get() != first && X509_check_ca(one.get()) != 0;
  };
  const auto is_its_intermediate = [first](const Owned<X509>& one) {
    return has_issued(one.get(), first) && !has_issued(one.get(), one.get());
  };
  return std::ranges::any_of(chain, is_other_authority) ||
         std::ranges::any_of(previous, is_its_intermediate);
}

std::string refusal_of_client(const CertificatePath& path, int64_t now_s) {
  const Owned<X509_STORE> trusted(X509_STORE_new(), X509_STORE_free);
  const Owned<STACK_OF(X509)> sent(sk_X509_new_null(),
                                   [](STACK_OF(X509) * all) { sk_X509_free(all); });
  const Owned<X509_STORE_CTX> client(X509_STORE_CTX_new(), X509_STORE_CTX_free);
  SP_ASSERT_OPENSSL(trusted && sent && client);
  for (X509* const one : path) sk_X509_push(sent.get(), one);
  if (X509_STORE_add_cert(trusted.get(), path.back()) != 1 ||
      X509_STORE_CTX_init(client.get(), trusted.get(), path.front(), sent.get()) != 1)
    return "OpenSSL cannot check the chain";
  X509_STORE_CTX_set_purpose(client.get(), X509_PURPOSE_SSL_SERVER);
  X509_STORE_CTX_set_flags(client.get(), X509_V_FLAG_PARTIAL_CHAIN);
  X509_STORE_CTX_set_time(client.get(), 0, now_s);
  if (X509_verify_cert(client.get()) == 1) return "";
  const int error = X509_STORE_CTX_get_error(client.get());
  const X509* const culprit = X509_STORE_CTX_get_current_cert(client.get());
  return fmt::format(
      "clients refuse {}: {}",
      quoted_name(X509_get_subject_name(culprit != nullptr ? culprit : path.front())),
      error == X509_V_ERR_INVALID_PURPOSE ? "its key usage does not allow a TLS server"
                                          : X509_verify_cert_error_string(error));
}

}  // namespace

Result<Owned<EVP_PKEY>> parse_private_key(std::string_view file) {
  const ErrorSweeper sweeper;
  const std::vector<FileBlock> blocks = blocks_of_file(file);
  for (const FileBlock& block : blocks) {
    if (!block.label.empty() && !block.label.ends_with("PRIVATE KEY")) continue;
    if (block.is_encrypted || block.as(d2i_X509_SIG, X509_SIG_free))
      return Error(Code::invalid,
                   "the key has a passphrase: remove it with 'openssl pkey -in FILE'");
    if (Owned<EVP_PKEY> key = block.as(d2i_AutoPrivateKey, EVP_PKEY_free)) return key;
    if (!block.label.empty())
      return Error(Code::invalid,
                   fmt::format("the block '{}' of the key file is damaged, or is no key for TLS",
                               block.label));
  }
  return wrong_content("private key", blocks.front());
}

Result<Chain> parse_chain(std::string_view file, const EVP_PKEY& key, int64_t now_s) {
  const ErrorSweeper sweeper;
  SP_TRY(Chain all, distinct_certificates(file));
  X509* const first = longest_valid(
      all, now_s, [&key](const X509* one) { return X509_check_private_key(one, &key) == 1; });
  if (first == nullptr)
    return Error(Code::invalid, "the key does not belong to any certificate of the file");
  const CertificatePath path = path_from(first, all, now_s);
  const auto place = [&path](const Owned<X509>& one) { return std::ranges::find(path, one.get()); };
  std::ranges::stable_sort(all, {}, place);
  // The others stay while they are valid, because a client may need them to reach another root.
  if (path.size() > 1)
    std::erase_if(all, [&](const Owned<X509>& one) {
      return place(one) == path.end() && !is_in_date(one.get(), now_s);
    });
  return all;
}

ChainVerdict judge_chain(const Chain& chain, const Chain& previous, int64_t now_s) {
  const ErrorSweeper sweeper;
  const CertificatePath path = path_from(chain.front().get(), chain, now_s);
  const X509* const expiring = *std::ranges::min_element(path, {}, last_second_of);
  ChainVerdict verdict{.fault = refusal_of_client(path, now_s),
                       .expiry_s = last_second_of(expiring)};
  if (expiring != path.front())
    verdict.expiring_issuer = quoted_name(X509_get_subject_name(expiring));
  if (lacks_issuer(path, chain, previous))
    verdict.fault = "the chain lacks the certificate of the issuer " +
                    quoted_name(X509_get_issuer_name(path.front()));
  return verdict;
}

}  // namespace sp::crypto
