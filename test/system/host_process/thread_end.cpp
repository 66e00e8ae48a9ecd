// A thread that has used OpenSSL may end while `exit()` runs OpenSSL's cleanup. Both free that
// thread's state. The application's allocator for OpenSSL arranges that they overlap.
//
//     guest_thread_end CERTIFICATE_DIRECTORY
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <malloc.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <rollcall/rollcall.hpp>
#include <string>
#include <sys/wait.h>
#include <thread>
#include <unistd.h>

namespace {

using namespace std::chrono_literals;

bool pauses_before_thread_locals = false;
pthread_key_t key_before_openssl{};
std::atomic<bool> thread_is_ending{false};
std::atomic<int> frees_until_thread_ends{0};

bool is_main_thread() { return ::gettid() == ::getpid(); }

void pause_ending_thread(void* /*value*/) {
  thread_is_ending = true;
  while (frees_until_thread_ends > 0) std::this_thread::sleep_for(1ms);
}

struct pause_at_thread_end {
  ~pause_at_thread_end() { pause_ending_thread(nullptr); }
};

void* allocate_block(std::size_t size, const char* /*file*/, int /*line*/) {
  if (is_main_thread()) return std::malloc(size);
  if (pauses_before_thread_locals) {
    thread_local const pause_at_thread_end at_end;
  } else {
    ::pthread_setspecific(key_before_openssl, &key_before_openssl);
  }
  return std::malloc(size);
}

void* resize_block(void* block, std::size_t size, const char* /*file*/, int /*line*/) {
  return std::realloc(block, size);
}

/// Of the thousands of blocks that the cleanup frees, only those of its list of threads count.
void free_block(void* block, const char* file, int /*line*/) {
  const bool counts = block != nullptr && thread_is_ending && is_main_thread() && file != nullptr
                      && std::strstr(file, "initthread") != nullptr;
  std::free(block);
  if (counts && --frees_until_thread_ends == 0) std::this_thread::sleep_for(20ms);
}

void check_state_of_main_thread() {
  if (ERR_peek_error() == 0) std::abort();
}

/// The node loads its certificate, which has another name. So it fails, and its threads end.
[[noreturn]] void exit_while_thread_ends(const std::string& directory) {
  rollcall::config config;
  const rollcall::tls_options tls{.certificate = directory + "/node.pem",
                                  .key = directory + "/node.key",
                                  .ca = directory + "/ca.pem"};
  if (rollcall::load(config, tls)) std::abort();
  caf::actor_system system{config};
  rollcall::cluster_options options{.node_name = "other"};
  options.tls = true;
  system.spawn<rollcall::node_impl>(options);
  while (!thread_is_ending) std::this_thread::sleep_for(1ms);
  ERR_raise(ERR_LIB_USER, 1);
  if (std::atexit(check_state_of_main_thread) != 0) std::abort();
  std::exit(EXIT_SUCCESS); // NOLINT(concurrency-mt-unsafe): this is what is tested
}

} // namespace

int main(int argc, char** argv) {
  if (argc != 2 || ::pthread_key_create(&key_before_openssl, pause_ending_thread) != 0
      || CRYPTO_set_mem_functions(allocate_block, resize_block, free_block) != 1)
    return EXIT_FAILURE;
  OPENSSL_init_ssl(0, nullptr);
  ::mallopt(M_PERTURB, 0xa5); // NOLINT(concurrency-mt-unsafe): overwrites freed memory

  for (int round = 0; round < 24; ++round) {
    const auto child = ::fork();
    if (child == 0) {
      ::alarm(120); // ends a process that hangs
      pauses_before_thread_locals = round % 2 == 0;
      frees_until_thread_ends = 1 + round / 2;
      exit_while_thread_ends(argv[1]);
    }
    int status = 0;
    if (child > 0 && ::waitpid(child, &status, 0) == child && status == 0) continue;
    std::cerr << "round " << round << " ended with wait status " << status << '\n';
    return EXIT_FAILURE;
  }
  return EXIT_SUCCESS;
}
