#!/usr/bin/env bash
# Publishes the Native AOT executables etcd, etcdctl and etcdutl, and the licences of what is linked into them.
# ./publish.sh [DIR] [VERSION]   (default artifacts/bin, and the version in Directory.Build.props)
# Needs the .NET 10 SDK and a C linker (clang, or gcc) with zlib's headers, as Native AOT does.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
out=${1:-artifacts/bin}
mkdir -p "$out"
out=$(cd "$out" && pwd)
options=()
command -v clang >/dev/null || options+=(-p:CppCompilerAndLinker=gcc)
[ -z "${2:-}" ] || options+=("-p:Version=$2")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
for name in etcd etcdctl etcdutl; do
  dotnet publish "src/programs/$name/$name.csproj" -c Release --ucr -o "$work/$name" -v quiet --nologo "${options[@]}"
  install -m 755 "$work/$name/$name" "$out/$name"
done
dotnet run deploy/licenses.cs -- "$out/THIRD-PARTY-LICENSES.txt" src/programs/{etcd,etcdctl,etcdutl}/obj/project.assets.json
ls -l "$out/etcd" "$out/etcdctl" "$out/etcdutl"
