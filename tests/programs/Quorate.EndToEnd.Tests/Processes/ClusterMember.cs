using System.Net;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>One member of a test cluster: its host, its data directory and its server program (Quorate or Go etcd).</summary>
public sealed class ClusterMember : IAsyncDisposable
{
    public const string Token = "etcd-cluster-1";

    private const int PortBehindLink = 2382;

    private readonly string _dataDirectory = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;
    private string[] _clusterFlags = ClusterFlags("", "new");
    private TcpLink? _link;

    public ClusterMember(string name, Host host, string program)
    {
        Name = name;
        Host = host;
        Executable = program;
    }

    public string Name { get; }

    public Host Host { get; }

    /// <summary>The path of the server program. A test may change it before a restart.</summary>
    public string Executable { get; set; }

    public RunningProgram? Program { get; private set; }

    public string DataDirectory => Path.Combine(_dataDirectory, "data");

    /// <summary>Flags that are appended to the server's command line.</summary>
    public List<string> ExtraArguments { get; } = [];

    /// <summary>Environment variables to set when the server process next starts.</summary>
    public Dictionary<string, string> Variables { get; } = [];

    public string PeerEntry => $"{Name}={Host.PeerUrl}";

    /// <summary>Delays the connections that peers open to this member on loopback. Call it before the first start.</summary>
    public void DelayPeers(TimeSpan roundTrip) => _link =
        new TcpLink(IPEndPoint.Parse($"{Host.Address}:{PortBehindLink}"), new Uri(Host.PeerUrl).Port) { RoundTrip = roundTrip };

    /// <summary>Starts the member with the given --initial-cluster and --initial-cluster-state.</summary>
    public void Start(string initialCluster, string state = "new")
    {
        _clusterFlags = ClusterFlags(initialCluster, state);
        Restart();
    }

    /// <summary>Starts the member with a --join flag that lists the client URLs of the given members.</summary>
    public void Join(IEnumerable<ClusterMember> members)
    {
        _clusterFlags = ["--join", Ctl.EndpointsOf(members)];
        Restart();
    }

    /// <summary>Starts the member again, reusing the --initial-cluster or --join flags of its last start.</summary>
    public void Restart() =>
        Program = RunningProgram.Start(Executable,
        [
            "--name", Name,
            "--data-dir", DataDirectory,
            "--initial-advertise-peer-urls", Host.PeerUrl,
            "--listen-peer-urls", _link is null ? Host.PeerUrl : $"{Host.Scheme}://{Host.Address}:{PortBehindLink}",
            "--listen-client-urls", Host.ClientUrl,
            "--advertise-client-urls", Host.ClientUrl,
            .. _clusterFlags,
            .. ExtraArguments,
        ], Host.NetworkNamespace, Variables);

    public Task KillAsync() => Program!.KillAsync();

    public async ValueTask DisposeAsync()
    {
        if (Program is not null)
        {
            await Program.DisposeAsync();
        }

        _link?.Dispose();
        Directory.Delete(_dataDirectory, recursive: true);
    }

    private static string[] ClusterFlags(string initialCluster, string state) =>
        ["--initial-cluster-token", Token, "--initial-cluster", initialCluster, "--initial-cluster-state", state];
}
