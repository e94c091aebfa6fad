# shellcheck shell=bash
# Unpacks packages of any suite of Debian. It installs nothing and needs no root, only apt and debian-archive-keyring.
# DEBIAN_MIRROR names the archive; by default it is the one that this system uses.

find_mirror() {
  # shellcheck disable=SC2016 # apt expands the field
  apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -v security | sed -n 1p
}

# This apt keeps its sources and lists in the current folder, so the system's stay as they are. It sees no package as installed.
suite_apt() {
  apt-get -qq -o "Dir::Etc::SourceList=$PWD/suite.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/lists" \
    -o Dir::State::Status=/dev/null -o "Dir::Cache=$PWD" -o "APT::Sandbox::User=$(id -un)" -o Acquire::Languages=none "$@"
}

enter_suite() { # enter_suite SUITE FOLDER
  local mirror=${DEBIAN_MIRROR:-$(find_mirror)}
  mkdir -p "$2/lists/partial"
  cd "$2" || return
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" > suite.list
  suite_apt update
}

with_dependencies() { # with_dependencies PACKAGE...: prints the names
  suite_apt install --simulate --no-install-recommends "$@" | awk '$1 == "Inst" { print $2 }'
}

unpack_packages() { # unpack_packages PACKAGE...: into ./files
  local package
  suite_apt download "$@"
  for package in ./*.deb; do dpkg-deb --extract "$package" files; done
}
