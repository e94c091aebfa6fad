#!/usr/bin/env bash
# Publishes the executables etcd, etcdctl and etcdutl, and the licences of what is linked into them.
# ./publish.sh [DIR] [VERSION] [SYSTEM]   (default artifacts/bin, the version in Directory.Build.props, and this machine)
# Needs the .NET 11 SDK and a C linker (clang, or gcc) with zlib's headers, as Native AOT does.
# SYSTEM is linux-x64, linux-arm64, win-x64, osx-arm64 or osx-x64. Linux on the other processor needs gcc for it (Debian:
# gcc-aarch64-linux-gnu and libc6-dev-arm64-cross). Windows and macOS need only the SDK.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
out=${1:-artifacts/bin} version=${2:-} system=${3:-}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
  printf 'publish.sh: %s\n' "$*" >&2
  exit 1
}

own=$(uname -sm | sed -e 's/Linux /linux-/' -e s/x86_64/x64/ -e s/aarch64/arm64/)
[ "$system" != "$own" ] || system=
# The executables are stripped, and their debug information would take the compiler a third of its time. For a profile with
# symbols, use `dotnet publish` directly, as bench/order-methods does.
options=(-v quiet --nologo -p:NativeDebugSymbols=false)
case $system in
  "")
    # Native AOT implies this machine's runtime. With --use-current-runtime, all libraries would be compiled a second time.
    command -v clang >/dev/null || options+=(-p:CppCompilerAndLinker=gcc)
    ;;
  linux-x64 | linux-arm64)
    triplet=$(sed -e s/linux-x64/x86_64/ -e s/linux-arm64/aarch64/ <<< "$system")-linux-gnu
    command -v "$triplet-gcc" >/dev/null || fail "$triplet-gcc is missing: install Debian's package gcc-${triplet/_/-}"
    # The SDK names the target with an option that only clang knows. This gcc has only one target.
    cat > "$work/gcc" <<LINKER
#!/bin/sh
for word; do shift; case \$word in --target=*) ;; *) set -- "\$@" "\$word" ;; esac; done
exec $triplet-gcc "\$@"
LINKER
    chmod +x "$work/gcc"
    options+=(-r "$system" "-p:CppCompilerAndLinker=$work/gcc" "-p:ObjCopyName=$triplet-objcopy")
    ;;
  win-x64 | osx-arm64 | osx-x64)
    # Native AOT cannot build for another operating system. So each program is one file that contains .NET's runtime.
    # The SDK gives those for macOS the ad-hoc signature without which Apple Silicon does not start them.
    options+=(-r "$system" --self-contained -p:PublishAot=false -p:PublishSingleFile=true -p:PublishTrimmed=true
      -p:PublishReadyToRun=true)
    # Wine 8 cannot map compiled code from an uncompressed bundle.
    [ "$system" != win-x64 ] || options+=(-p:EnableCompressionInSingleFile=true)
    ;;
  *) fail "\"$system\" is not one of linux-x64, linux-arm64, win-x64, osx-arm64 and osx-x64" ;;
esac
[ -z "$version" ] || options+=("-p:Version=$version")
suffix=
[ "$system" != win-x64 ] || suffix=.exe

mkdir -p "$out"
out=$(cd "$out" && pwd)
rm -f "$out"/{target,hot-methods}
for name in etcd etcdctl etcdutl; do
  dotnet publish "src/programs/$name/$name.csproj" -c Release -o "$work/$name" "${options[@]}"
  install -m 755 "$work/$name/$name$suffix" "$out/$name$suffix"
done
# The compiler ignores the names in its list of hot methods that no longer exist. release.sh reads the percentage that do.
if [ "${system:-$own}" = linux-x64 ]; then
  list=src/programs/etcd/hot-methods.txt object=src/programs/etcd/obj/Release/net11.0/linux-x64/native/etcd.o
  found=$(nm -P $object | cut -d ' ' -f 1 | LC_ALL=C grep -cFxf $list) || found=0
  echo $((100 * found / $(grep -vc '^#' $list))) > "$out/hot-methods"
  echo "$(< "$out/hot-methods") % of the hot methods are in etcd; bench/order-methods renews their list"
fi
dotnet run deploy/licenses.cs -- "$out/THIRD-PARTY-LICENSES.txt" src/programs/{etcd,etcdctl,etcdutl}/obj/project.assets.json
# For release.sh, which cannot ask programs of another system for their version.
[ -z "$system" ] || echo "$system ${version:-$(dotnet msbuild src/programs/etcd -getProperty:Version)}" > "$out/target"
ls -l "$out"/{etcd,etcdctl,etcdutl}"$suffix"
