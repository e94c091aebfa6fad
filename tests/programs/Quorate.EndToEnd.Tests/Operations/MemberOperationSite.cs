using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.EndToEnd.Tests.Mixed;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.EndToEnd.Tests.Secrets;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>How root logs in.</summary>
public enum Login
{
    None,
    Password,
    WebToken,
    Certificate,
    Profile,
}

/// <summary>A cluster of three with one kind of login, and the means to call it as root and to start further members.</summary>
/// <param name="version">The minor version of etcd that the cluster has.</param>
internal sealed class MemberOperationSite(Login login, string version) : IAsyncDisposable
{
    private readonly CertifiedMembers _certified = new();
    private readonly SecretCluster? _secret = login == Login.Profile ? new("https") : null;
    private readonly TestCluster _cluster = new();
    private string[] _credentials = [];

    public List<ClusterMember> Members => _secret?.Members ?? _cluster.Members;

    /// <param name="programs">The servers of the three members. With a cluster secret, all are Quorate's.</param>
    public async Task StartAsync(params string[] programs)
    {
        if (_secret is not null)
        {
            await _secret.CreateSecretAsync();
            await _secret.InitAsync();
            _credentials = [$"--profile={_secret.AdminProfile}"];
            return;
        }

        await File.WriteAllTextAsync($"{_certified.Folder}/jwt.key", new string('k', 32));
        Array.ForEach(programs, program => Create(program));
        Members.ForEach(member => member.Start(_cluster.InitialCluster));
        _credentials = login == Login.Certificate ? _certified.ClientFlags : [];
        Ctl ctl = At(Members[0]);
        await ctl.UntilAsync(_ => true, "put", "k", "v");
        if (login == Login.Certificate)
        {
            await ctl.RunAsync("user", "add", "client", "--no-password");
            await ctl.RunAsync("user", "grant-role", "client", "root");
        }

        if (login != Login.None)
        {
            await CertifiedMembers.EnableUsersAsync(ctl);
        }

        if (login is Login.Password or Login.WebToken)
        {
            _credentials = ["--user=root:secret"];
        }

        foreach (ClusterMember member in Members)
        {
            await At(member).UntilAsync(_ => true, "get", "k");
        }
    }

    /// <summary>Creates a member with the flags of this cluster, but does not start it.</summary>
    public ClusterMember Create(string program)
    {
        string name = $"m{Members.Count + 1}";
        Host host = Host.Loopback();
        ClusterMember member = login == Login.Certificate ? _certified.Make(name, host, version, program)
            : new(name, host with { Scheme = _secret is null ? "http" : "https" }, program);
        member.ExtraArguments.AddRange(MixedClusters.FlagsFor(version, program, "--bcrypt-cost=4", "--election-timeout=5000"));
        if (login == Login.Certificate)
        {
            // Connections between loopback addresses come from 127.0.0.1, which the certificates do not name.
            member.ExtraArguments.Add(
                program == Programs.Etcd ? "--peer-skip-client-san-verification" : GoEtcd.At(program).SkipPeerSanFlag);
        }

        if (login == Login.WebToken)
        {
            member.ExtraArguments.Add($"--auth-token=jwt,sign-method=HS256,priv-key={_certified.Folder}/jwt.key,ttl=1h");
        }

        if (_secret is not null)
        {
            _secret.CopySecretTo(member);
            member.ExtraArguments.Add(_secret.SecretFlag(member));
        }

        Members.Add(member);
        return member;
    }

    public Ctl At(params ClusterMember[] members) =>
        Ctl.To(members) with { Options = [.. SecretCluster.Timeouts, .. _credentials] };

    public EtcdClient Connect(ClusterMember member)
    {
        var settings = new ConnectionFlagValues { DialTimeout = TimeSpan.FromSeconds(30), CallTimeout = TimeSpan.FromMinutes(1) };
        settings = settings with { Endpoints = [member.Host.ClientUrl] };
        string folder = _certified.Folder;
        return new EtcdClient(login switch
        {
            Login.None => settings.ToOptions(),
            Login.Profile => SecretCluster.OptionsFor(_secret!.AdminProfile) with { Endpoints = [member.Host.ClientUrl] },
            Login.Certificate => (settings with
            {
                CaFile = $"{folder}/ca.crt",
                CertFile = $"{folder}/client.crt",
                KeyFile = $"{folder}/client.key",
            }).ToOptions(),
            _ => (settings with { User = "root", Password = "secret" }).ToOptions(),
        });
    }

    public async ValueTask DisposeAsync()
    {
        await (_secret?.DisposeAsync() ?? ValueTask.CompletedTask);
        await _cluster.DisposeAsync();
        _certified.Dispose();
    }
}
