using System.Net;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Server.Tests.Security;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>An authority with its files, and members that show its certificates to clients and peers and demand them.</summary>
internal sealed class CertifiedMembers : IDisposable
{
    private readonly DirectoryInfo _files = Directory.CreateTempSubdirectory("quorate-tls-");
    private readonly TestAuthority _authority;

    public CertifiedMembers()
    {
        _authority = new TestAuthority(_files.FullName, "ca");
        _authority.Sign("client").Dispose();
    }

    /// <summary>Has ca.crt, client.crt and client.key, and such a pair for each name that was signed.</summary>
    public string Folder => _files.FullName;

    /// <summary>Flags of etcdctl.</summary>
    public string[] ClientFlags =>
        [$"--cacert={_authority.CaFile}", $"--cert={Path.Combine(Folder, "client.crt")}",
            $"--key={Path.Combine(Folder, "client.key")}"];

    public void Sign(string name, Host host) => _authority.Sign(name, IPAddress.Parse(host.Address)).Dispose();

    /// <summary>A member beside others of a minor version of etcd.</summary>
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

        // Each call of etcdctl logs in. On a busy machine the usual cost of a password takes seconds.
        member.ExtraArguments.Add("--bcrypt-cost=4");
        member.ExtraArguments.AddRange(MixedClusters.Beside(version, program));
        return member;
    }

    /// <summary>Makes the user root with the password "secret", and turns authentication on.</summary>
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
