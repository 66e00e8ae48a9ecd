#include "gateway/shell/ban_restore.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include <sys/stat.h>
#include <system_error>
#include <unistd.h>

namespace rollcall::gateway {

namespace {

/// Returns why `read(file)` has not read the file; empty if it has.
template <class Read>
std::string read_saved_bans(const std::filesystem::path& path, Read read) {
  std::ifstream file{path};
  if (!file) return std::generic_category().message(errno);
  return read(file) ? "" : "it is damaged, or of a later release";
}

std::set<std::filesystem::path> find_other_ban_files(const engine& gateway, const ban_disk& disk,
                                                     decltype(&ban_file::is_of_cluster) is_wanted) {
  std::set<std::filesystem::path> found;
  const auto directory = disk.path().parent_path();
  std::error_code error, ignored;
  for (std::filesystem::directory_iterator i{directory, error}, end; !error && i != end;
       i.increment(error)) {
    const auto name = i->path().filename();
    if (name != disk.path().filename() && is_wanted(name.string(), disk.owner())
        && i->is_regular_file(ignored))
      found.insert(i->path());
  }
  if (error && error != std::errc::no_such_file_or_directory && disk.is_directory_given())
    gateway.warn(fmt::format("bans that were saved at another address cannot be restored from {} "
                             "({}): let the gateway list that directory",
                             directory.string(), error.message()));
  return found;
}

/// A volume may map owners, as NFS does with root_squash. So only a new file shows the own user.
uid_t own_user_in(const std::filesystem::path& directory) {
  auto probe = (directory / "owner-XXXXXX").string();
  struct stat x{};
  x.st_uid = ::geteuid();
  if (const int file = ::mkstemp(probe.data()); file >= 0) {
    ::fstat(file, &x);
    ::close(file);
    ::unlink(probe.c_str());
  }
  return x.st_uid;
}

/// Where no other user can write, only root can have given a file another owner, as from a backup.
bool may_be_planted(const std::filesystem::path& path) {
  const auto is_trusted = [&path](const struct stat& x) {
    return x.st_uid == ::geteuid() || x.st_uid == 0 || x.st_uid == own_user_in(path.parent_path());
  };
  struct stat file{}, directory{};
  if (::lstat(path.c_str(), &file) != 0 || is_trusted(file)) return false;
  return ::stat(path.parent_path().c_str(), &directory) != 0 || !is_trusted(directory)
         || (directory.st_mode & (S_IWGRP | S_IWOTH)) != 0;
}

/// A group that may write, as with Kubernetes's fsGroup, is trusted with the gateway's own file.
bool is_writable_by_all(const std::filesystem::path& directory) {
  struct stat x{};
  return ::stat(directory.c_str(), &x) == 0 && (x.st_mode & S_IWOTH) != 0;
}

/// Such a file may be another user's, so it does not stop the start.
void adopt_other_ban_files(engine& gateway, ban_disk& disk) {
  const auto others = find_other_ban_files(gateway, disk, ban_file::is_of_cluster);
  for (const auto& path : others) {
    if (may_be_planted(path)) {
      gateway.warn(
          fmt::format("the gateway starts without the bans in {}, which belongs to another "
                      "user: if they are its own, make its user the owner of that file",
                      path.string()));
      continue;
    }
    const auto why = read_saved_bans(path, [&](std::istream& file) {
      return gateway.banning.adopt(file, path.string(), disk.owner().tracker);
    });
    if (why.empty())
      disk.on_adopted(path);
    else
      gateway.warn(fmt::format("the bans in {} cannot be read ({}), so the gateway starts without "
                               "them: correct that, or remove the file",
                               path.string(), why));
  }
  if (!others.empty()) gateway.banning.store().on_adopted();
}

void warn_of_other_ban_files(const engine& gateway, const ban_disk& disk) {
  if (const auto others = find_other_ban_files(gateway, disk, ban_file::is_of_cluster);
      !others.empty())
    gateway.warn(fmt::format("the gateway starts without the bans in {}, which were saved at "
                             "another address: if they are its own, start it with "
                             "--state-directory {}",
                             others.begin()->string(), disk.path().parent_path().string()));
}

/// The bans of an unrelated cluster must not be merged, so only the operator can decide.
void warn_of_doubtful_ban_files(const engine& gateway, const ban_disk& disk) {
  const auto is_doubtful = [](std::string_view name, const ban_file::owner& own) {
    return ban_file::may_be_of_cluster(name, own) && !ban_file::is_of_cluster(name, own);
  };
  for (const auto& path : find_other_ban_files(gateway, disk, is_doubtful))
    gateway.warn(fmt::format("the gateway starts without the bans in {}, whose name is too long to "
                             "tell its cluster: if they are its own, stop it, and rename that file "
                             "to {}",
                             path.string(), disk.path().filename().string()));
}

} // namespace

problem restore_saved_bans(engine& gateway, ban_disk& disk) {
  const auto path = disk.path().string();
  if (path.empty()) return {};
  const auto unreadable = [&](const std::string& why) -> problem {
    return {errc::bad_option, "the bans in " + path + " cannot be read (" + why
                                  + "): correct that, or remove the file to start without them"};
  };
  std::error_code error;
  const bool has_own_file = std::filesystem::exists(std::filesystem::status(path, error));
  if (has_own_file) {
    if (may_be_planted(path) && is_writable_by_all(disk.path().parent_path()))
      return unreadable("it belongs to another user, and everybody may write to its directory");
    const auto why = read_saved_bans(path, [&](std::istream& file) {
      return gateway.banning.restore(file, path, disk.owner().tracker);
    });
    if (!why.empty()) return unreadable(why);
  } else if (error != std::errc::no_such_file_or_directory) {
    if (!gateway.options.state_directory.empty()) return unreadable(error.message());
    // The default directory may be another user's, and most gateways never ban anybody.
    gateway.warn("no bans can be restored from " + path + ": " + error.message()
                 + ": give --state-directory a directory that the gateway can write to");
    return {};
  }
  if (!has_own_file) warn_of_doubtful_ban_files(gateway, disk);
  if (disk.is_directory_given())
    adopt_other_ban_files(gateway, disk);
  else if (!has_own_file)
    warn_of_other_ban_files(gateway, disk);
  return {};
}

} // namespace rollcall::gateway
