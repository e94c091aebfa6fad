using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>
/// Certificates from the usual tools: easy-rsa for the peer port and cfssl for the client port, each with a root and an
/// intermediate CA. Only the roots are trusted, and the members' certificates have wildcard names and no IP addresses.
/// </summary>
internal sealed class BedCertificates(string folder)
{
    private const string Script = $$"""
        mkdir "$0"; cd "$0"

        easyrsa() { pki=$1; shift; /usr/share/easy-rsa/easyrsa --batch --use-algo=ec --pki-dir="$PWD/$pki" "$@"; }
        easyrsa top init-pki
        easyrsa top --req-cn='Peer root' build-ca nopass
        easyrsa sub init-pki
        easyrsa sub --req-cn='Peer intermediate' build-ca nopass subca
        easyrsa top import-req sub/reqs/ca.req sub
        easyrsa top sign-req ca sub
        cp top/issued/sub.crt sub/ca.crt
        easyrsa sub --subject-alt-name='DNS:*.{{TestBed.Domain}}' build-serverClient-full peer nopass
        cat sub/issued/peer.crt sub/ca.crt > peer.crt

        echo '{ "signing": { "default": { "expiry": "24h" }, "profiles": {
          "ca": { "expiry": "24h", "usages": ["cert sign", "crl sign"], "is_ca": true, "ca_constraint": { "is_ca": true } },
          "server": { "expiry": "24h", "usages": ["signing", "key encipherment", "server auth", "client auth"] },
          "client": { "expiry": "24h", "usages": ["signing", "key encipherment", "client auth"] } } } }' > config.json
        request() { echo '{ "CN": "'"$1"'", "names": [{ "O": "Test bed" }], "key": { "algo": "ecdsa", "size": 256 } }'; }
        issue() { # issue FILE COMMON_NAME ISSUER PROFILE [HOSTS]
          request "$2" | cfssl gencert -config=config.json -ca=$3.pem -ca-key=$3-key.pem -profile=$4 -hostname="$5" - |
            cfssljson -bare $1
          cat $1.pem $3.pem > $1.crt
        }
        request 'Client root' | cfssl gencert -initca - | cfssljson -bare ca
        issue intermediate 'Client intermediate' ca ca
        issue server etcd intermediate server '*.{{TestBed.Domain}},{{TestBed.ServiceName}}'
        issue renewed etcd intermediate server '*.{{TestBed.Domain}},{{TestBed.ServiceName}}'
        issue root root intermediate client
        issue app app intermediate client
        issue anonymous '' intermediate client
        """;

    public string[] ServerFlags =>
    [
        $"--cert-file={folder}/server.crt", $"--key-file={folder}/server-key.pem", $"--trusted-ca-file={folder}/ca.pem",
        $"--peer-cert-file={folder}/peer.crt", $"--peer-key-file={folder}/sub/private/peer.key",
        $"--peer-trusted-ca-file={folder}/top/ca.crt", "--client-cert-auth", "--peer-client-cert-auth",
    ];

    public static async Task<BedCertificates> CreateAsync(string folder)
    {
        Needs.Require(File.Exists("/usr/bin/cfssl") && Directory.Exists("/usr/share/easy-rsa"),
            "Debian's golang-cfssl and easy-rsa are not installed");
        await Command.OutputAsync("sh", ["-ec", Script, folder]);
        return new BedCertificates(folder);
    }

    /// <summary>Swaps the certificate and key of the client port with a second pair, and returns the new chain.</summary>
    public string Rotate()
    {
        foreach (string suffix in (string[])[".crt", "-key.pem"])
        {
            File.Replace($"{folder}/renewed{suffix}", $"{folder}/server{suffix}", $"{folder}/former");
            File.Move($"{folder}/former", $"{folder}/renewed{suffix}");
        }

        return File.ReadAllText($"{folder}/server.crt");
    }

    /// <param name="user">"root", "app", or "anonymous", which has no common name, as Go's JSON gateway demands.</param>
    public (string Ca, string Certificate, string Key) FilesOf(string user) =>
        ($"{folder}/ca.pem", $"{folder}/{user}.crt", $"{folder}/{user}-key.pem");

    /// <inheritdoc cref="FilesOf"/>
    public string[] EtcdctlFlags(string user)
    {
        (string ca, string certificate, string key) = FilesOf(user);
        return [$"--cacert={ca}", $"--cert={certificate}", $"--key={key}"];
    }
}
