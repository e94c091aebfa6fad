using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Tests.Aging;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>Three members with TLS and authentication, a gRPC proxy and a backup, each on its own host.</summary>
internal sealed class Deployment(NamespaceNetwork network, string folder, Action<string> report) : IAsyncDisposable
{
    public const string ListedPrefix = "listed/";
    public const int KeysPerTransaction = 2000;

    /// <summary>How much history automatic compaction keeps, and how often it runs.</summary>
    public static readonly TimeSpan Retention = TimeSpan.FromSeconds(30);

    /// <summary>After this time a job counts as broken. It only ends a hang.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(90);

    private readonly PeriodicTimer _restarts = new(TimeSpan.FromMilliseconds(200));
    private readonly TestAuthority _authority = new(folder);
    private Task _supervision = Task.CompletedTask;

    /// <summary>Holds the certificates, the logs and the backup.</summary>
    public string Folder => folder;

    public NamespaceNetwork Network => network;

    public TestCluster Cluster { get; } = new();

    /// <summary>The members, the proxy and the backup.</summary>
    public List<Service> Services { get; } = [];

    /// <summary>The members and the proxy.</summary>
    public List<Endpoint> Endpoints { get; } = [];

    public List<Endpoint> Members => Endpoints[..3];

    public RunningBackup Backup { get; private set; } = null!;

    /// <summary>The members' Unix sockets, through which the client library reaches them from outside their network.</summary>
    public string[] SocketUrls => [.. Cluster.Members.Select(SocketUrl)];

    private string ClientUrls => Ctl.EndpointsOf(Cluster.Members);

    /// <param name="past">Null for a new cluster.</param>
    public async Task StartAsync(Past? past)
    {
        var tls = new SslClientAuthenticationOptions
        {
            ClientCertificateContext = SslStreamCertificateContext.Create(_authority.Sign("root"), null, offline: true),
            CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                CustomTrustStore = { _authority.Certificate },
                RevocationMode = X509RevocationMode.NoCheck,
            },
            AllowTlsResume = false,
        };
        for (int number = 1; number <= 3; number++)
        {
            Host host = await network.AddHostAsync($"192.168.10.1{number}");
            AddMember($"m{number}", host with { Scheme = "https", ClientTls = tls });
        }

        AddProxy(await network.AddHostAsync("192.168.10.20"));
        AddBackup(await network.AddHostAsync("192.168.10.30"));
        Cluster.Age(past, [.. Enumerable.Range(0, KeysPerTransaction).Select(number => $"{ListedPrefix}{number:d6}")]);
        Services[..3].ForEach(member => member.Start());
        _supervision = SuperviseAsync();
        await FillAsync(Members[0], ListedPrefix, KeysPerTransaction);
        foreach (string command in (string[])[$"user add root:{Endpoint.Password}", "auth enable"])
        {
            await RequireAsync(command, "the cluster", async _ =>
            {
                Command done = await EtcdctlAsync(command.Split(' '));
                Assert.True(done.ExitCode == 0 || done.Error.Contains("already exists", StringComparison.Ordinal), done.Error);
            });
        }

        Services[3..].ForEach(client => client.Start());
    }

    /// <summary>Repeats an attempt until it succeeds. Fails if the job stays broken, or a program has wrongly exited.</summary>
    /// <param name="attempt">Gets the deadline for its calls, and throws if it fails.</param>
    public async Task RequireAsync(string job, string place, Func<DateTime, Task> attempt)
    {
        var waited = Stopwatch.StartNew();
        for (int number = 1; ; number++)
        {
            AssertNoWrongExit();
            try
            {
                await attempt(Connection.Within(Math.Min(5 * number, 30)));
                return;
            }
            catch (Exception error) when (error is not BrokenJobException)
            {
                if (waited.Elapsed > s_patience)
                {
                    throw new BrokenJobException(job, place, $"after {waited.Elapsed.TotalSeconds:f0} s: {error.Message}");
                }
            }

            await Task.Delay(Math.Min(50 * number, 500));
        }
    }

    /// <summary>Waits until assertions hold.</summary>
    public Task RequireAsync(string job, string place, Action assertions) => RequireAsync(job, place, _ => Task.Run(assertions));

    public void AssertNoWrongExit()
    {
        if (Services.Find(service => service.Failure is not null) is { } failed)
        {
            throw failed.Failure!;
        }
    }

    /// <summary>Waits until every member and the proxy take a new client.</summary>
    public Task ServingAsync() => BrokenJobException.WhenAll(Endpoints.Select(endpoint => RequireAsync("new connection and login",
        endpoint.Name, async deadline => (await endpoint.LogInAsync(deadline, endpoint.PlainUrl)).Dispose())));

    /// <summary>Writes a key, and returns the revision.</summary>
    public async Task<long> MarkAsync()
    {
        long revision = 0;
        await RequireAsync("write", Members[0].Name, async deadline => revision = await Members[0].PutAsync("mark", deadline));
        return revision;
    }

    public async Task FillAsync(Endpoint member, string prefix, int keys)
    {
        foreach (int[] numbers in Enumerable.Range(0, keys).Chunk(KeysPerTransaction))
        {
            var puts = new TxnRequest();
            puts.Success.AddRange(numbers.Select(number =>
                new RequestOp { RequestPut = new PutRequest { Key = Endpoint.Bytes($"{prefix}{number:d6}") } }));
            await RequireAsync("write", member.Name, async deadline => await member.Calls.Kv.TxnAsync(puts, deadline: deadline));
        }
    }

    public Task DeleteAsync(Endpoint member, string prefix) => RequireAsync("deletion", member.Name, async deadline =>
        await member.Calls.Kv.DeleteRangeAsync(
            new DeleteRangeRequest { Key = Endpoint.Bytes(prefix), RangeEnd = Endpoint.EndOf(prefix) }, deadline: deadline));

    public Task MakeLeaderAsync(Endpoint member) => RequireAsync("leading", member.Name, async deadline =>
    {
        StatusResponse[] all = await Task.WhenAll(Members.Select(each =>
            each.Calls.Maintenance.StatusAsync(new StatusRequest(), deadline: deadline).ResponseAsync));
        int leader = Array.FindIndex(all, status => status.Leader == status.Header.MemberId);
        Assert.True(leader >= 0, "no member leads");
        var move = new MoveLeaderRequest { TargetID = all[Members.IndexOf(member)].Header.MemberId };
        await Members[leader].Calls.Maintenance.MoveLeaderAsync(move, deadline: deadline);
    });

    public Task<Command> EtcdctlAsync(params string[] arguments) => Command.RunAsync("ip",
        ["netns", "exec", network.Switch, Programs.Etcdctl, $"--endpoints={ClientUrls}", .. ClientFlags("root"), .. arguments],
        environment: SetVariables([], Service.UsualHeap));

    /// <summary>Replaces the files of a member's certificate.</summary>
    public X509Certificate2 IssueCertificate(Service member)
    {
        lock (_authority)
        {
            return _authority.Sign(member.Name, IPAddress.Parse(member.Host.Address), days: 28);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _restarts.Dispose();
        await _supervision;
        await Task.WhenAll(Services.Select(service => service.DisposeAsync().AsTask()));
        Endpoints.ForEach(endpoint => endpoint.Dispose());
        await Cluster.DisposeAsync();
        _authority.Dispose();
    }

    private string SocketUrl(ClusterMember member) => $"unix://{folder}/{member.Name}.socket";

    private string[] ClientFlags(string name) =>
        [$"--cacert={_authority.CaFile}", $"--cert={folder}/{name}.crt", $"--key={folder}/{name}.key"];

    private static Dictionary<string, string> SetVariables(Dictionary<string, string> variables, int heap)
    {
        variables["DOTNET_GCHeapHardLimit"] = $"{heap << 20:x}";
        return variables;
    }

    private Service Add(string name, Host host, Func<int, RunningProgram> start)
    {
        Services.Add(new Service(name, host, folder, start) { OnExit = report });
        return Services[^1];
    }

    private void AddMember(string name, Host host)
    {
        const string Rotation = """{"maxsize": 1, "maxbackups": 2}""";
        string files = $"{folder}/{name}", plainUrl = $"http://{host.Address}:2381";
        var member = new ClusterMember(name, host, Programs.Etcd);
        member.ExtraArguments.AddRange(
        [
            .. Ballast.Flags, "--snapshot-count=200", "--max-wals=1", $"--auto-compaction-retention={Retention.TotalSeconds}s",
            $"--listen-client-urls={host.ClientUrl},{plainUrl},{SocketUrl(member)}", $"--max-txn-ops={KeysPerTransaction}",
            $"--log-outputs=stderr,{files}.log", "--enable-log-rotation", $"--log-rotation-config-json={Rotation}",
            $"--audit-log={files}.audit", $"--audit-log-rotation-config-json={Rotation}", "--bcrypt-cost=4",
            .. TlsFlags("--"), .. TlsFlags("--peer-"),
        ]);
        Cluster.Members.Add(member);
        Service service = Add(name, host, heap =>
        {
            SetVariables(member.Variables, heap);
            member.Start(Cluster.InitialCluster);
            return member.Program!;
        });
        IssueCertificate(service).Dispose();
        Endpoints.Add(new Endpoint(service, plainUrl));

        string[] TlsFlags(string side) =>
        [
            $"{side}cert-file={files}.crt", $"{side}key-file={files}.key", $"{side}trusted-ca-file={_authority.CaFile}",
            $"{side}client-cert-auth",
        ];
    }

    private void AddProxy(Host host)
    {
        // The proxy's certificate must have no common name.
        _authority.Sign("").Dispose();
        string[] arguments =
            ["grpc-proxy", "start", $"--listen-addr={host.Address}:2379", $"--endpoints={ClientUrls}", .. ClientFlags("")];
        Service service = Add("proxy", host,
            heap => RunningProgram.Start(Programs.Etcd, arguments, host.NetworkNamespace, SetVariables([], heap)));
        Endpoints.Add(new Endpoint(service, host.ClientUrl));
    }

    private void AddBackup(Host host)
    {
        Backup = new RunningBackup($"{folder}/backup", [$"--endpoints={ClientUrls}", .. ClientFlags("root")])
        {
            NetworkNamespace = host.NetworkNamespace,
        };
        Add("backup", host, _ =>
        {
            Backup.Start("--save-interval=500ms", "--base-interval=1m", "--keep=2m");
            return Backup.Program!;
        });
    }

    private async Task SuperviseAsync()
    {
        while (await _restarts.WaitForNextTickAsync())
        {
            await Task.WhenAll(Services.Select(service => service.RestartIfExitedAsync()));
        }
    }
}
