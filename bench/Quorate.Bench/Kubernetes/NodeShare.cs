using System.Buffers.Binary;
using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench.Kubernetes;

/// <summary>A share of the nodes with their pods, whose changes one connection sends.</summary>
public sealed class NodeShare
{
    /// <summary>Seconds between the renewals of a lease, and of the status of a node.</summary>
    private const double LeaseInterval = 10;
    private const double StatusInterval = 300;

    /// <summary>So many nodes start one pod a second.</summary>
    private const double NodesPerPod = 130;

    /// <summary>The largest number of unanswered calls; more would only measure the queue.</summary>
    private const int MostOpen = 5000;

    /// <summary>Sizes in bytes of the stored objects.</summary>
    private static readonly ByteString s_lease = Object(500);
    private static readonly ByteString s_node = Object(12_000);
    private static readonly ByteString s_pod = Object(10_000);
    private static readonly ByteString s_event = Object(800);

    private static readonly ByteString s_leases = Prefix("leases/kube-node-lease");
    private static readonly ByteString s_nodes = Prefix("minions");
    private static readonly ByteString s_events = Prefix("events/default");

    private readonly List<double>[] _latencies = [.. Enum.GetValues<RequestKind>().Select(_ => new List<double>())];
    private readonly Dictionary<uint, Call> _open = [];
    private readonly Dictionary<ByteString, long> _revisions = [];
    private readonly int _nodes;
    private readonly int _pods;
    private long _oldestPod;
    private long _newestPod;
    private long _podSteps;
    private long _renewals;
    private long _statuses;
    private long _events;

    public NodeShare(int number, int nodes, int podsPerNode)
    {
        (Number, _nodes, _pods) = (number, nodes, nodes * podsPerNode);
    }

    public static ByteString Pods { get; } = Prefix("pods/default");

    public static IReadOnlyList<ByteString> Prefixes { get; } = [s_leases, s_nodes, Pods, s_events];

    public int Number { get; }

    /// <summary>The etcd lease with which new events expire.</summary>
    public long EventLease { get; set; }

    /// <summary>The number of writes of the last run that got an error.</summary>
    public int Errors { get; private set; }

    /// <summary>In milliseconds.</summary>
    public IReadOnlyList<double> LatenciesOf(RequestKind kind) => _latencies[(int)kind];

    /// <summary>Stores the objects that the cluster has from the beginning.</summary>
    public void Fill(LeanConnection connection)
    {
        long now = Stopwatch.GetTimestamp();
        for (int node = 0; node < _nodes; node++)
        {
            Put(connection, RequestKind.LeaseRenewal, Key(s_leases, node), s_lease, now);
            Put(connection, RequestKind.NodeStatus, Key(s_nodes, node), s_node, now);
            Drain(connection, 100);
        }

        for (; _newestPod < _pods; _newestPod++)
        {
            Put(connection, RequestKind.PodChange, Key(Pods, _newestPod), s_pod, now);
            Drain(connection, 100);
        }

        Drain(connection, 0);
    }

    /// <summary>Sends each change when it is due, until it is ended.</summary>
    public void Run(LeanConnection connection, CancellationToken ended)
    {
        Array.ForEach(_latencies, latencies => latencies.Clear());
        Errors = 0;
        (RequestKind Kind, double Rate, Action<long> Send)[] kinds =
        [
            (RequestKind.LeaseRenewal, _nodes / LeaseInterval,
                due => Put(connection, RequestKind.LeaseRenewal, Key(s_leases, _renewals++ % _nodes), s_lease, due)),
            (RequestKind.NodeStatus, _nodes / StatusInterval,
                due => Put(connection, RequestKind.NodeStatus, Key(s_nodes, _statuses++ % _nodes), s_node, due)),
            (RequestKind.PodChange, _nodes / NodesPerPod * 4, due => ChangePod(connection, _podSteps++ % 4, due)),
            (RequestKind.Event, _nodes / NodesPerPod,
                due => Put(connection, RequestKind.Event, Key(s_events, _events++), s_event, due)),
        ];

        // Nodes do not agree on a moment, so each series begins at a random point of its interval.
        var random = new Random(Number);
        long start = Stopwatch.GetTimestamp();
        long[] next = [.. kinds.Select(kind => start + (long)(random.NextDouble() * Stopwatch.Frequency / kind.Rate))];
        while (!ended.IsCancellationRequested)
        {
            long now = Stopwatch.GetTimestamp();
            for (int kind = 0; kind < kinds.Length; kind++)
            {
                for (; next[kind] <= now && _open.Count < MostOpen; next[kind] += (long)(Stopwatch.Frequency / kinds[kind].Rate))
                {
                    kinds[kind].Send(next[kind]);
                }
            }

            connection.Flush();
            if (connection.Wait(TimeSpan.FromMilliseconds(1)))
            {
                Receive(connection);
            }
        }

        Drain(connection, 0);
    }

    /// <summary>
    /// In turn, a new pod is created, an earlier one bound, one before that updated, and the oldest one deleted. So each has long
    /// been answered when its next change is sent.
    /// </summary>
    private void ChangePod(LeanConnection connection, long step, long due)
    {
        const int Apart = 50;
        if (step == 3)
        {
            ByteString key = Key(Pods, _oldestPod++);
            var request = new TxnRequest();
            request.Success.Add(new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key } });
            _revisions.Remove(key);
            _open[connection.Call(request.ToByteArray())] = new Call(RequestKind.PodChange, null, due);
            return;
        }

        long pod = step == 0 ? _newestPod++ : Math.Max(_newestPod - (step * Apart), _oldestPod);
        Put(connection, RequestKind.PodChange, Key(Pods, pod), s_pod, due);
    }

    /// <summary>A write as API servers send it: only if the object is as they know it; otherwise they read it.</summary>
    private void Put(LeanConnection connection, RequestKind kind, ByteString key, ByteString value, long due)
    {
        var request = new TxnRequest();
        long lease = kind == RequestKind.Event ? EventLease : 0;
        if (_revisions.TryGetValue(key, out long revision))
        {
            request.Compare.Add(new Compare
            {
                Key = key,
                Target = Compare.Types.CompareTarget.Mod,
                Result = Compare.Types.CompareResult.Equal,
                ModRevision = revision,
            });
        }

        request.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = key, Value = value, Lease = lease } });
        request.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = key } });
        _open[connection.Call(request.ToByteArray())] = new Call(kind, kind == RequestKind.Event ? null : key, due);
    }

    private void Drain(LeanConnection connection, int most)
    {
        while (_open.Count > most)
        {
            connection.Flush();
            Receive(connection);
        }
    }

    private void Receive(LeanConnection connection) => connection.Receive((stream, data) =>
    {
        const int Prefix = 5;
        Call call = _open[stream];
        bool isFirst = !call.IsAnswered;
        call.IsAnswered = true;
        if (!isFirst || call.Key is null || data.Length < Prefix)
        {
            return;
        }

        // Only an answer with the object that another writer has stored is larger than a frame.
        TxnResponse? answer = BinaryPrimitives.ReadInt32BigEndian(data[1..]) == data.Length - Prefix
            ? TxnResponse.Parser.ParseFrom(data[Prefix..]) : null;
        if (answer is { Succeeded: true })
        {
            _revisions[call.Key] = answer.Header.Revision;
        }
        else
        {
            _revisions.Remove(call.Key);
        }
    }, stream =>
    {
        if (_open.Remove(stream, out Call? call))
        {
            Errors += call.IsAnswered ? 0 : 1;
            _latencies[(int)call.Kind].Add(Stopwatch.GetElapsedTime(call.Due).TotalMilliseconds);
        }
    });

    private ByteString Key(ByteString prefix, long number) =>
        ByteString.CopyFromUtf8($"{prefix.ToStringUtf8()}{Number}-{number:D8}");

    private static ByteString Prefix(string kind) => ByteString.CopyFromUtf8($"/registry/{kind}/");

    private static ByteString Object(int size)
    {
        byte[] content = new byte[size];
        new Random(size).NextBytes(content);
        return ByteString.CopyFrom(content);
    }

    /// <param name="Key">The object whose new revision the answer has; null if nothing will change it again.</param>
    /// <param name="Due">When it should have been sent, as a timestamp.</param>
    private sealed record Call(RequestKind Kind, ByteString? Key, long Due)
    {
        public bool IsAnswered { get; set; }
    }
}
