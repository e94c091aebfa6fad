#!/usr/bin/env bash
# Makes a release from this commit: the executables in a tarball and a Debian package, all NuGet packages, an SBOM and checksums.
# ./release.sh VERSION [DIR] [EXECUTABLES]   (default artifacts/release)
# EXECUTABLES is a folder in which publish.sh has put those of this commit and VERSION; without it they are made.
# Needs what publish.sh needs, git, and dpkg-deb and objdump (Debian: dpkg, binutils).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

fail() {
  printf 'release.sh: %s\n' "$*" >&2
  exit 1
}

version=${1:-}
number='(0|[1-9][0-9]{0,4})' part='(0|[1-9][0-9]*|[0-9]*[a-zA-Z-][0-9a-zA-Z-]*)'
[[ $version =~ ^$number\.$number\.$number(-$part(\.$part)*)?$ ]] ||
  fail "\"$version\" is no version: it has three numbers, such as 1.2.0, and maybe a suffix, such as 1.2.0-rc.1"
for each in "${BASH_REMATCH[@]:1:3}"; do [ "$each" -le 65534 ] || fail "\"$version\" is no version: $each is above 65534"; done
for tool in git dotnet dpkg-deb objdump; do command -v "$tool" >/dev/null || fail "$tool is missing"; done

# A version that Debian sorts as NuGet does: what follows "~" comes before the version without it.
debian() { sed -e 's/-/~/' -e 's/-/./g' <<< "$1"; }
head=$(git rev-parse HEAD)
for tag in $(git tag --merged HEAD --list 'v[0-9]*'); do
  if [ "$tag" = "v$version" ]; then
    [ "$(git rev-parse "$tag^{commit}")" = "$head" ] || fail "$version is released already, from another commit"
  elif dpkg --compare-versions "$(debian "$version")" le "$(debian "${tag#v}")"; then
    fail "$version is not above ${tag#v}, which is released"
  fi
done
[ -z "$(git status --porcelain)" ] || echo "release.sh: this has changes that are not in commit ${head:0:10}" >&2

out=${2:-artifacts/release}
[ -z "$(ls -A "$out" 2>/dev/null)" ] || fail "$out is not empty"
mkdir -p "$out/packages"
out=$(cd "$out" && pwd)
# The time of the commit is the time of all files, so that the same commit gives the same release.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH DOTNET_NOLOGO=1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

system=linux-$(uname -m | sed -e s/x86_64/x64/ -e s/aarch64/arm64/)
name=quorate-$version-$system
folder=$work/$name
mkdir "$folder"
if [ -n "${3:-}" ]; then
  made=$("$3/etcd" --version | sed -n 's/^Quorate Version: //p')
  [ "$made" = "$version" ] || fail "the executables in $3 are of version $made"
  cp -p "$3"/{etcd,etcdctl,etcdutl,THIRD-PARTY-LICENSES.txt} "$folder"
else
  ./publish.sh "$folder" "$version"
fi

git archive HEAD LICENSE README.md CHANGELOG.md SECURITY.md docs deploy ':!deploy/debian' ':!deploy/licenses' ':!deploy/*.cs' |
  tar -x -C "$folder"
tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX -C "$work" -c "$name" |
  gzip -9n > "$out/$name.tar.gz"
deploy/debian/build "$folder" "$(debian "$version")" "$out/quorate_$(debian "$version")_$(dpkg --print-architecture).deb"

dotnet pack .ci/Packages.slnf -c Release -o "$out/packages" -v quiet --nologo -clp:ErrorsOnly "-p:Version=$version" \
  "-p:ThirdPartyLicenses=$folder/THIRD-PARTY-LICENSES.txt"

# What is linked into the executables: etcd has all packages that the two tools have.
dotnet tool exec --yes cyclonedx@6.3.1 -- src/programs/etcd/etcd.csproj --disable-package-restore --exclude-dev --no-serial-number \
  --framework net10.0 --runtime "$system" --set-name quorate --set-version "$version" \
  --output-format Json --output "$work" --filename sbom >/dev/null
dotnet run deploy/sbom.cs -- "$work/sbom" src/programs/etcd/obj/project.assets.json "$out/quorate-$version.cdx.json"

(cd "$out" && find . -type f -printf '%P\n' | LC_ALL=C sort | xargs -d '\n' sha256sum) > "$work/sums"
install -m 644 "$work/sums" "$out/SHA256SUMS"
ls -l "$out"
