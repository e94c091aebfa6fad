using System.Diagnostics;
using Quorate.Protocol;

namespace Quorate.Bench.Kubernetes;

/// <summary>
/// Sends what the API servers of a Kubernetes cluster send, in the same shapes and sizes, at the rate of a number of nodes: each
/// node renews its lease every 10 s and its status every 5 minutes, and each 130 nodes create, bind, update and delete one pod a
/// second. Requests are sent on time, however long earlier ones take, and their latency counts from that time.
/// </summary>
public sealed class KubernetesLoad
{
    /// <summary>With its lease and status a node has eight objects, so 130,000 nodes have a million.</summary>
    private const int Connections = 6;
    private const int PodsPerNode = 6;

    /// <summary>In seconds. API servers keep events for an hour; here they must expire during a run.</summary>
    private const int EventLifetime = 5;

    /// <summary>A server that is silent for so long has failed the run.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    private readonly ServerUnderTest _server;
    private readonly NodeShare[] _shares;

    /// <summary>Stores the objects that the cluster has from the beginning.</summary>
    public KubernetesLoad(ServerUnderTest server, int nodes)
    {
        _server = server;
        _shares = [.. Enumerable.Range(0, Connections)
            .Select(number => new NodeShare(number, (nodes + Connections - 1 - number) / Connections, PodsPerNode))];
        RunSharesAsync((share, connection) => share.Fill(connection)).Wait();
    }

    /// <summary>Measures for as long as some other work takes.</summary>
    public Figure[] During(Action work)
    {
        using var watches = new ClusterWatches(_server);
        using var ended = new CancellationTokenSource();
        TimeSpan cpu = _server.CpuTime();
        var watch = Stopwatch.StartNew();
        Task<List<double>> listing =
            Task.Factory.StartNew(() => ListAndGrant(ended.Token), TaskCreationOptions.LongRunning);
        Task writing = RunSharesAsync((share, connection) => share.Run(connection, ended.Token));
        try
        {
            work();
        }
        finally
        {
            ended.Cancel();
            Task.WaitAll(writing, listing);
        }

        double seconds = watch.Elapsed.TotalSeconds;
        RequestKind[] kinds = Enum.GetValues<RequestKind>();
        return
        [
            .. Figures("Write", kinds.SelectMany(LatenciesOf), seconds),
            .. kinds.SelectMany(kind => Figures(kind.ToString(), LatenciesOf(kind), seconds)),
            .. Figures("List", listing.Result, seconds), new("errors", _shares.Sum(share => share.Errors)),
            new("events/s to watchers", watches.Received / seconds),
            .. Costs(cpu, seconds),
        ];
    }

    private Figure[] Costs(TimeSpan cpuBefore, double seconds) =>
        [new("CPU %", (_server.CpuTime() - cpuBefore).TotalSeconds / seconds * 100), new("own MiB", _server.OwnMiB())];

    private static Figure[] Figures(string kind, IEnumerable<double> latencies, double seconds) =>
        latencies.Order().ToArray() is { Length: > 0 } sorted
            ?
            [
                new($"{kind}/s", sorted.Length / seconds), new($"{kind} p50 ms", sorted[sorted.Length / 2]),
                new($"{kind} p99 ms", sorted[(int)((sorted.Length - 1) * 0.99)]),
            ]
            : [];

    private IEnumerable<double> LatenciesOf(RequestKind kind) => _shares.SelectMany(share => share.LatenciesOf(kind));

    private Task RunSharesAsync(Action<NodeShare, LeanConnection> run) => Task.WhenAll(_shares.Select(share =>
        Task.Factory.StartNew(() =>
        {
            using var connection =
                new LeanConnection(_server.Addresses[share.Number % _server.Addresses.Count], 2379, Requests.Txn)
                {
                    Patience = s_patience,
                };
            run(share, connection);
        }, TaskCreationOptions.LongRunning)));

    /// <summary>Each second, grants the lease for the next events, and reads the next page of pods.</summary>
    private List<double> ListAndGrant(CancellationToken ended)
    {
        using var pages = new PodPages(_server, s_patience);
        List<double> latencies = [];
        do
        {
            byte[]? granted =
                ServerUnderTest.Ask(_server.Addresses[0], Requests.Grant, new LeaseGrantRequest { TTL = EventLifetime });
            Array.ForEach(_shares, share => share.EventLease = LeaseGrantResponse.Parser.ParseFrom(granted ?? []).ID);
            latencies.Add(pages.ReadNext());
        }
        while (!ended.WaitHandle.WaitOne(TimeSpan.FromSeconds(1)));
        Array.ForEach(_shares, share => share.EventLease = 0);
        return latencies;
    }
}
