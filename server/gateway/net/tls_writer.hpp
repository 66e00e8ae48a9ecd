// Encrypts what an established TLS connection sends, and leaves the writing to the caller.
//
// Asio writes one record in each turn of the event loop, and does not say whether the kernel took
// it. With this, a connection with TLS is written at once and known to be slow, as one without is.
// Asio goes on reading.
#pragma once

#include <array>
#include <cstddef>
#include <new>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace rollcall::gateway {

class tls_writer {
public:
  /// Requires that Asio has finished writing, and does not write to that connection again.
  explicit tls_writer(SSL* connection) : connection_(connection), records_(BIO_new(BIO_s_mem())) {
    if (records_ == nullptr) throw std::bad_alloc{};
    SSL_set0_wbio(connection_, records_);
  }

  /// Returns true if the rest of a record waits for the kernel.
  bool has_unsent() const noexcept { return !unsent_.empty(); }

  /// Encrypts the pieces record by record, for as long as `send` takes them whole. Returns how many
  /// bytes of the pieces it has used; nothing if the connection is broken. `send` gets bytes, and
  /// returns the same of them.
  template <class Send>
  std::optional<std::size_t> write(std::span<const std::string_view> pieces, Send send) {
    if (has_unsent()) {
      const auto sent = send(std::string_view{unsent_});
      if (!sent) return std::nullopt;
      std::string{unsent_, *sent}.swap(unsent_);
    }
    std::array<char, max_record_bytes + 512> space; // NOLINT(*-member-init): it is written first
    std::size_t used = 0, offset = 0;
    while (!has_unsent() && !pieces.empty()) {
      std::size_t size = 0;
      while (size < max_record_bytes && !pieces.empty()) {
        const auto count = pieces.front().copy(&space[size], max_record_bytes - size, offset);
        size += count;
        offset += count;
        if (offset < pieces.front().size()) continue;
        pieces = pieces.subspan(1);
        offset = 0;
      }
      if (!encrypt({space.data(), size})) return std::nullopt;
      used += size;
      for (int n = 0; (n = BIO_read(records_, space.data(), static_cast<int>(space.size()))) > 0;) {
        const std::string_view bytes{space.data(), static_cast<std::size_t>(n)};
        const auto sent = has_unsent() ? std::optional<std::size_t>{0} : send(bytes);
        if (!sent) return std::nullopt;
        unsent_.append(bytes.substr(*sent));
      }
    }
    return used;
  }

  /// Passes the alert `close_notify` to `send`, unless it would land inside a record.
  template <class Send>
  void write_close_notify(Send send) {
    if (has_unsent() || (SSL_get_shutdown(connection_) & SSL_SENT_SHUTDOWN) != 0) return;
    if (SSL_shutdown(connection_) < 0) return ERR_clear_error();
    char* bytes = nullptr;
    const auto size = BIO_get_mem_data(records_, &bytes);
    send(std::string_view{bytes, static_cast<std::size_t>(size)});
  }

private:
  static constexpr std::size_t max_record_bytes = std::size_t{16} * 1024;

  /// It takes several records if the client has asked for small ones.
  bool encrypt(std::string_view text) noexcept {
    for (std::size_t taken = 0; !text.empty(); text.remove_prefix(taken))
      if (SSL_write_ex(connection_, text.data(), text.size(), &taken) != 1) {
        ERR_clear_error();
        return false;
      }
    return true;
  }

  SSL* connection_;
  BIO* records_; ///< owned by the connection
  std::string unsent_;
};

} // namespace rollcall::gateway
