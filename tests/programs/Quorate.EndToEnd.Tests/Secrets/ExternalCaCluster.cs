using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>Members that trust a company's CA for their callers, and have authentication enabled.</summary>
internal sealed class ExternalCaCluster : IAsyncDisposable
{
    private readonly SecretCluster _cluster = new("https");

    public ExternalCaCluster() => Issuer = new ExternalIssuer(Folder);

    public ExternalIssuer Issuer { get; }

    public List<ClusterMember> Members => _cluster.Members;

    public string InitialCluster => _cluster.InitialCluster;

    public string Folder => _cluster.Folder;

    /// <summary>The CA with which clients verify the members.</summary>
    public string CaFile => $"{Folder}/ca.pem";

    /// <summary>Whether the second member has etcd's TLS flags and --external-ca-file instead of the secret.</summary>
    public bool SecondHasFlags { get; init; }

    public Ctl Admin => _cluster.Admin;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    public EtcdClient ConnectAdmin() => new(SecretCluster.OptionsFor(_cluster.AdminProfile));

    public EtcdClientOptions OptionsOf(ExternalIssuer.Files files, params string[] endpoints) =>
        Patient.Options with { Endpoints = endpoints, Tls = EtcdTls.FromFiles(CaFile, files.Cert, files.Key) };

    public SocketsHttpHandler HandlerOf(ExternalIssuer.Files files) =>
        new() { SslOptions = EtcdTls.FromFiles(CaFile, files.Cert, files.Key) };

    /// <summary>Starts three members.</summary>
    /// <param name="third">
    /// The program of a third member that has etcd's TLS flags, and the company's CA among its trusted ones; null if that member
    /// has the secret.
    /// </param>
    public async Task StartAsync(string? third, params string[] ourFlags)
    {
        Ctl offline = _cluster.With($"--cluster-secret={_cluster.Secret}");
        await _cluster.CreateSecretAsync();
        await offline.RunAsync("cluster", "secret", "trust", Issuer.CaFile);
        await _cluster.IssueAsync("root", _cluster.AdminProfile);
        await File.WriteAllTextAsync(CaFile, await offline.RunAsync("cluster", "secret", "show", "--ca=client"));
        foreach (ClusterMember member in Members)
        {
            _cluster.CopySecretTo(member);
            member.Executable = (member == Members[2] ? third : null) ?? Programs.Etcd;
            member.ExtraArguments.AddRange(member.Executable == Programs.Etcd ? ourFlags : []);
            bool hasFlags = (member == Members[1] && SecondHasFlags) || (member == Members[2] && third is not null);
            member.ExtraArguments.AddRange(hasFlags ? await IssueFilesAsync(offline, member) : [_cluster.SecretFlag(member)]);
        }

        Members.ForEach(member => member.Start(_cluster.InitialCluster));
        await Admin.UntilAsync(output => output.Contains("true", StringComparison.Ordinal), "auth", "status");
    }

    /// <summary>Adds a user without a password, with a role of the same name that may use the keys below a prefix.</summary>
    public async Task AddUserAsync(string name, string prefix, string login = "--no-password")
    {
        await _cluster.ChangeAsync($"role add {name}");
        await _cluster.ChangeAsync($"role grant-permission {name} readwrite {prefix} --prefix");
        await _cluster.ChangeAsync($"user add {name} {login}");
        await _cluster.ChangeAsync($"user grant-role {name} {name}");
    }

    private async Task<string[]> IssueFilesAsync(Ctl offline, ClusterMember member)
    {
        string own = $"{Folder}/{member.Name}";
        await offline.RunAsync("cluster", "issue", member.Name, "--for=member", $"--hosts={member.Host.Address}", $"--out={own}");
        if (member == Members[2])
        {
            await File.AppendAllTextAsync($"{own}/ca.crt", await File.ReadAllTextAsync(Issuer.CaFile));
        }
        else
        {
            member.ExtraArguments.Add($"--external-ca-file={Issuer.CaFile}");
        }

        return
        [
            $"--cert-file={own}/server.crt", $"--key-file={own}/server.key", $"--trusted-ca-file={own}/ca.crt",
            "--client-cert-auth", $"--peer-cert-file={own}/peer.crt", $"--peer-key-file={own}/peer.key",
            $"--peer-trusted-ca-file={own}/peer-ca.crt", "--peer-client-cert-auth",
        ];
    }
}
