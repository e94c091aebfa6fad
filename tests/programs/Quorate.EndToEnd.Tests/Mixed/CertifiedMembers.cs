using System.Net;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>A test CA, and a factory for members that use its certificates for mutual TLS with clients and peers.</summary>
internal sealed class CertifiedMembers : IDisposable
{
    private readonly DirectoryInfo _files = Directory.CreateTempSubdirectory("quorate-tls-");
    private readonly TestAuthority _authority;

    public CertifiedMembers()
    {
        _authority = new TestAuthority(_files.FullName, "ca");
        _authority.Sign("client").Dispose();
    }

    /// <summary>The folder with ca.crt, client.crt, client.key, and the certificate and key of each member.</summary>
    public string Folder => _files.FullName;

    /// <summary>The TLS flags for etcdctl.</summary>
    public string[] ClientFlags =>
        [$"--cacert={_authority.CaFile}", $"--cert={Path.Combine(Folder, "client.crt")}",
            $"--key={Path.Combine(Folder, "client.key")}"];

    public void Sign(string name, Host host) => _authority.Sign(name, IPAddress.Parse(host.Address)).Dispose();

    /// <summary>Creates a member for a cluster that runs the given minor version of etcd.</summary>
    public ClusterMember Make(string name, Host host, string version, string program)
    {
        Sign(name, host);
        var member = new ClusterMember(name, host with { Scheme = "https" }, program);
        string file = Path.Combine(Folder, name);
        foreach (string prefix in (string[])["", "peer-"])
        {
            member.ExtraArguments.AddRange([$"--{prefix}cert-file={file}.crt", $"--{prefix}key-file={file}.key",
                $"--{prefix}trusted-ca-file={_authority.CaFile}", $"--{prefix}client-cert-auth"]);
        }

        // Every etcdctl call authenticates, which takes seconds on a busy machine at the default bcrypt cost.
        member.ExtraArguments.Add("--bcrypt-cost=4");
        member.ExtraArguments.AddRange(MixedClusters.FlagsFor(version, program));
        return member;
    }

    /// <summary>Adds the user root with the password "secret", and enables auth.</summary>
    public static async Task EnableUsersAsync(Ctl ctl)
    {
        await ctl.RunAsync("user", "add", "root:secret");
        await ctl.RunAsync("user", "grant-role", "root", "root");
        await ctl.RunAsync("auth", "enable");
    }

    public void Dispose()
    {
        _authority.Dispose();
        _files.Delete(recursive: true);
    }
}
