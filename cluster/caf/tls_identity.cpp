#include "cluster/caf/tls_identity.hpp"

#include "base/user_file.hpp"
#include "cluster/wire/packet.hpp"

#include <algorithm>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <optional>
#include <utility>

namespace rollcall::cluster {

namespace {

/// Above the largest revocation lists of public CAs.
constexpr std::size_t most_pem_bytes = 64 * 1024 * 1024;

struct passphrase_asked {
  const std::string& given;
  bool asked = false;
};

int give_passphrase(char* to, int most, int, void* data) {
  auto& x = *static_cast<passphrase_asked*>(data);
  x.asked = true;
  if (most < 0 || x.given.size() > static_cast<std::size_t>(most)) return -1;
  return static_cast<int>(x.given.copy(to, x.given.size()));
}

/// Returns the label of a block that OpenSSL would skip, and that may hold certificates or
/// revocation lists. Keys, their parameters and signing requests often share a file with those.
std::optional<std::string_view> unknown_pem_label(std::string_view text) {
  constexpr std::string_view begin = "-----BEGIN ";
  for (auto at = text.find(begin); at != text.npos; at = text.find(begin, at + 1)) {
    if (at != 0 && text[at - 1] != '\n') continue;
    auto label = text.substr(at + begin.size());
    label = label.substr(0, label.find("-----"));
    if (label != PEM_STRING_X509 && label != PEM_STRING_X509_OLD && label != PEM_STRING_X509_TRUSTED
        && label != PEM_STRING_X509_CRL && !label.ends_with(" KEY")
        && !label.ends_with("PARAMETERS") && !label.ends_with(" REQUEST"))
      return label;
  }
  return std::nullopt;
}

} // namespace

void refuse_tls(std::string text) { throw tls_refusal{std::move(text)}; }

std::string named(const char* what, const std::string& path) {
  return std::string{"the "} + what + " file \"" + path + "\"";
}

std::string name_in(const X509_NAME* x) {
  auto* entry = X509_NAME_get_entry(x, X509_NAME_get_index_by_NID(x, NID_commonName, -1));
  if (entry != nullptr) {
    const auto* text = X509_NAME_ENTRY_get_data(entry);
    return printable({reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                      static_cast<std::size_t>(ASN1_STRING_length(text))},
                     128);
  }
  char line[256];
  return printable(X509_NAME_oneline(x, line, sizeof line), 128);
}

// -- files ---------------------------------------------------------------------------

pem_file::pem_file(const char* what, std::string path) : what_(what), path_(std::move(path)) {
  if (path_.empty())
    refuse_tls(std::string{"no "} + what_
               + " file is set: TLS needs a certificate, a key and a CA, so set all three or none");
  auto file = read_user_file(path_, most_pem_bytes);
  if (!file) refuse_tls("cannot read " + named(what_, path_) + ": " + file.error());
  auto pem = checked_pem(*file);
  if (!pem) refuse_tls(named(what_, path_) + " " + pem.error());
  text_ = std::move(*pem);
}

bio_ptr pem_file::open() const {
  bio_ptr bio{BIO_new_mem_buf(text_.data(), static_cast<int>(text_.size()))};
  if (!bio) refuse_tls("out of memory while reading the TLS files");
  return bio;
}

void pem_file::check_end(BIO& from) const {
  // OpenSSL reports the end of the file as an error, too.
  const auto error = ERR_peek_last_error();
  ERR_clear_error();
  if (ERR_GET_LIB(error) != ERR_LIB_PEM || ERR_GET_REASON(error) != PEM_R_NO_START_LINE)
    refuse_tls(named(what_, path_) + " " + damaged_pem_block(text_, BIO_ctrl_pending(&from)));
  if (const auto label = unknown_pem_label(text_))
    refuse_tls(named(what_, path_) + " has a block of the unknown type \"" + printable(*label, 64)
               + "\": convert it to CERTIFICATE or X509 CRL, or remove it");
}

std::vector<x509_ptr> read_certificates(const char* what, const std::string& path) {
  std::vector<x509_ptr> all;
  // The AUX form reads TRUSTED CERTIFICATE blocks as well.
  pem_file{what, path}.each(PEM_read_bio_X509_AUX, [&](X509* x) { all.emplace_back(x); });
  if (all.empty()) refuse_tls(named(what, path) + " contains no certificate in PEM form");
  return all;
}

key_ptr read_key(const std::string& path, const std::string& passphrase) {
  const pem_file file{"key", path};
  // With our own callback OpenSSL does not prompt on the terminal.
  passphrase_asked question{passphrase};
  key_ptr key{PEM_read_bio_PrivateKey(file.open().get(), nullptr, give_passphrase, &question)};
  ERR_clear_error();
  if (key) return key;
  if (question.asked && passphrase.contains('\0'))
    refuse_tls("the passphrase of " + named("key", path)
               + " has a NUL byte: save it as UTF-8, not as UTF-16");
  if (question.asked && passphrase.empty())
    refuse_tls(
        named("key", path)
        + " is encrypted, and no passphrase was given: set the passphrase, or decrypt the key");
  if (question.asked)
    refuse_tls(named("key", path) + " is encrypted, and the passphrase does not decrypt it"
               + (passphrase.ends_with(' ') ? ": remove the trailing space" : ""));
  refuse_tls(named("key", path) + " contains no private key in PEM form");
}

tls_identity read_identity(const std::string& certificate, const std::string& key,
                           const std::string& passphrase) {
  tls_identity x{read_certificates("certificate", certificate), read_key(key, passphrase)};
  // Some tools write the intermediate certificates first.
  const auto own = std::find_if(x.chain.begin(), x.chain.end(), [&](const x509_ptr& one) {
    return X509_check_private_key(one.get(), x.key.get()) == 1;
  });
  ERR_clear_error();
  if (own == x.chain.end())
    refuse_tls(named("key", key) + " does not belong to the certificate in \"" + certificate
               + "\"");
  std::rotate(x.chain.begin(), own, own + 1);
  return x;
}

void use(SSL_CTX* ctx, const tls_identity& own) {
  auto ok = SSL_CTX_use_certificate(ctx, own.chain.front().get()) == 1
            && SSL_CTX_use_PrivateKey(ctx, own.key.get()) == 1;
  for (std::size_t i = 1; ok && i < own.chain.size(); ++i)
    ok = SSL_CTX_add1_chain_cert(ctx, own.chain[i].get()) == 1;
  if (ok) return;
  const auto* reason = ERR_reason_error_string(ERR_peek_error());
  refuse_tls("OpenSSL rejects the certificate of \""
             + name_in(X509_get_subject_name(own.chain.front().get())) + "\" and its key ("
             + (reason != nullptr ? reason : "no reason given") + ")");
}

} // namespace rollcall::cluster
