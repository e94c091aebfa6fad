#!/usr/bin/env bash
# Makes a release from this commit: the executables in archives, Debian packages and a container image, all NuGet packages, an
# SBOM and checksums.
# ./release.sh VERSION [DIR] [EXECUTABLES...]   (default artifacts/release)
# EXECUTABLES are folders in which publish.sh has put those of this commit and VERSION, the one for this machine first. The
# release then has only their systems. Without them, the executables of all systems are made.
# Needs what publish.sh needs for those systems, git, apt, dpkg-deb, objdump and nm (Debian: dpkg, binutils), and zip for Windows.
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
for tool in git dotnet apt-get dpkg-deb objdump nm; do command -v "$tool" >/dev/null || fail "$tool is missing"; done

# A version that Debian sorts as NuGet does: what follows "~" comes before the version without it.
debian() { sed -e 's/-/~/' -e 's/-/./g' <<< "$1"; }
head=$(git rev-parse HEAD)
while read -r released commit; do
  if [ "$released" = "$version" ]; then
    [[ $head = "$commit"* ]] || fail "$version is released already, from another commit"
  elif dpkg --compare-versions "$(debian "$version")" le "$(debian "$released")"; then
    fail "$version is not above $released, which is released"
  fi
done < <(
  .ci/setup/versions
  for tag in $(git tag --merged HEAD --list 'v[0-9]*'); do echo "${tag#v} $(git rev-parse "$tag^{commit}")"; done
)
[ -z "$(git status --porcelain)" ] || echo "release.sh: this has changes that are not in commit ${head:0:10}" >&2
sdk=$(dotnet --version)

own=linux-$(uname -m | sed -e s/x86_64/x64/ -e s/aarch64/arm64/)
declare -A executables=()
systems=()
for folder in "${@:3}"; do
  [ -n "$folder" ] || continue
  if [ -f "$folder/target" ]; then
    read -r system made < "$folder/target"
  else
    system=$own made=$("$folder/etcd" --version | sed -n 's/^Quorate Version: //p')
  fi
  [ "$made" = "$version" ] || fail "the executables in $folder are of version $made"
  [ -z "${executables[$system]:-}" ] || fail "${executables[$system]} and $folder are both for $system"
  executables[$system]=$folder
  systems+=("$system")
done
if [ ${#systems[@]} = 0 ]; then
  other=linux-arm64 linker=aarch64-linux-gnu-gcc
  [ "$own" != $other ] || other=linux-x64 linker=x86_64-linux-gnu-gcc
  command -v $linker >/dev/null || fail "$linker is missing; for a release without $other, name folders of executables"
  systems=("$own" "$other" win-x64 osx-arm64 osx-x64)
fi
[ "${systems[0]}" = "$own" ] || fail "the first folder of executables must be the one for $own"
[[ ${systems[*]} != *win-* ]] || command -v zip >/dev/null || fail "zip is missing"

out=${2:-artifacts/release}
[ -z "$(ls -A "$out" 2>/dev/null)" ] || fail "$out is not empty"
mkdir -p "$out"
out=$(cd "$out" && pwd)
# The time of the commit is the time of all files, so that the same commit gives the same release.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH DOTNET_NOLOGO=1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

images=()
for system in "${systems[@]}"; do
  name=quorate-$version-$system
  folder=$work/$name
  from=${executables[$system]:-$work/$system}
  [ -n "${executables[$system]:-}" ] || ./publish.sh "$from" "$version" "$system"
  # Development versions are exempt, so that no ordinary edit fails CI for this.
  if [[ $system = linux-x64 && $version != *-dev ]] && ! [ "$(cat "$from/hot-methods")" -ge 90 ]; then
    fail "under 90 % of src/programs/etcd/hot-methods.txt match the executable; run bench/order-methods, and commit the list"
  fi
  suffix=
  [[ $system != win-* ]] || suffix=.exe
  mkdir "$folder"
  cp -p "$from"/{etcd,etcdctl,etcdutl}"$suffix" "$from/THIRD-PARTY-LICENSES.txt" "$folder"
  git archive HEAD LICENSE NOTICE README.md CHANGELOG.md SECURITY.md docs deploy \
    ':!docs/'{build,site,toc.yml} ':!deploy/'{debian,image,licenses,helm/render,'*.cs'} | tar -x -C "$folder"
  sed -i "s/^version: .*/version: $version/" "$folder/deploy/helm/quorate/Chart.yaml"

  if [[ $system = win-* ]]; then
    chmod -R u=rwX,go=rX "$folder"
    find "$folder" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
    (cd "$work" && find "$name" | LC_ALL=C sort | TZ=UTC zip -q -9 -X -@ "$out/$name.zip")
  else
    tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX -C "$work" -c "$name" |
      gzip -9n > "$out/$name.tar.gz"
  fi
  if [[ $system = linux-* ]]; then
    architecture=$(sed -e s/linux-// -e s/x64/amd64/ <<< "$system")
    deploy/debian/build "$folder" "$(debian "$version")" "$out/quorate_$(debian "$version")_$architecture.deb" \
      "$architecture" "$work/quorate-$version-$own"
    images+=("$architecture=$folder")
  fi
done
deploy/image/build "$version" "$out/quorate-$version-image.tar" "${images[@]}"

dotnet pack .ci/Packages.slnf -c Release -o "$out/packages" -v quiet --nologo -clp:ErrorsOnly "-p:Version=$version" \
  "-p:ThirdPartyLicenses=$work/quorate-$version-$own/THIRD-PARTY-LICENSES.txt"

# What is linked into the executables. The packages are the same on all systems; the runtimes of .NET are not.
dotnet restore .ci/Programs.slnf -v quiet
dotnet tool exec --yes cyclonedx@6.3.1 -- .ci/Programs.slnf --disable-package-restore --exclude-dev --no-serial-number \
  --framework net11.0 --set-name quorate --set-version "$version" --output-format Json --output "$work" --filename sbom >/dev/null
dotnet run deploy/sbom.cs -- "$work/sbom" "$out/quorate-$version.cdx.json" "$sdk" "$work"/quorate-*/THIRD-PARTY-LICENSES.txt

(cd "$out" && find . -type f -printf '%P\n' | LC_ALL=C sort | xargs -d '\n' sha256sum) > "$work/sums"
install -m 644 "$work/sums" "$out/SHA256SUMS"
ls -l "$out"
