using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Tenants;

namespace Quorate.Bench.Tenants;

/// <summary>
/// Two users share the leader of three members. One is greedy, in another way in each row. The other measures its small calls,
/// first alone and then beside the greedy one.
/// </summary>
public static class TenantRows
{
    private const int Quota = 16 << 20;
    private const int ListedKeys = 50_000;
    private const int Watchers = 200_000;
    private const int Reads = 100;

    /// <summary>With this limit, the greedy tenant gets a list of 50 MB every five seconds.</summary>
    private const int ReadBytesPerSecond = 10_000_000;

    /// <summary>The goal for the p99 is this many times its quiet value, or <see cref="GoalMs"/> if that is more.</summary>
    private const double GoalFactor = 3;
    private const double GoalMs = 20;

    public static readonly IReadOnlyList<Row> All =
    [
        RowOf("quiet", _ => null),
        RowOf("puts", user => new(user, Requests.Put, user.Put("key", 1000), connections: 4, calls: 500)),
        RowOf("big-puts", user => new(user, Requests.Put, user.Put("key", 500_000), connections: 2, calls: 50)),
        RowOf("quota", user => new(user, Requests.Put, user.Put("key", 1_000_000), connections: 1, calls: 4), LimitPrefix,
            "--quota-backend-bytes", $"{Quota}"),
        RowOf("lists", user => new(user, Requests.Range, Newest(user), connections: 1, calls: 100), Fill),
        RowOf("big-lists", ListInLoop, FillLarge),
        RowOf("big-lists-limited", ListInLoop, FillLargeAndLimit),
        RowOf("read-txns", user => new(user, Requests.Txn, TxnOf(user, writes: false), connections: 8, calls: 1), Fill),
        RowOf("write-txn", user => new(user, Requests.Txn, TxnOf(user, writes: true), connections: 1, calls: 1), Fill),
        RowOf("watchers", user => new(user, Requests.Put, user.Put("watched", 100), connections: 1, calls: 1),
            (server, user, _) => new WatchLoad(server, Watchers, _ => user.Key("watched"),
                () => new LeanConnection(user.Address, 2379, Requests.Watch, user.Token))),
        RowOf("leases", user => new(user, Requests.Grant, new LeaseGrantRequest { TTL = 2 }, connections: 2, calls: 500)),
    ];

    /// <summary>Does what a row needs beforehand. The result is disposed at its end.</summary>
    private delegate IDisposable? Preparation(ServerUnderTest server, Tenant greedy, Tenant root);

    private static Row RowOf(string name, Func<Tenant, GreedyLoad?> load, Preparation? prepare = null, params string[] flags) =>
        new($"tenant-{name}", Group.Own, (server, duration) => Measure(server, duration, load, prepare))
        {
            Members = 3,
            Flags = ["--bcrypt-cost", "4", .. flags],
        };

    private static Figure[] Measure(ServerUnderTest server, TimeSpan duration, Func<Tenant, GreedyLoad?> load,
        Preparation? prepare)
    {
        Users.Enable(server, "greedy", "modest");
        Tenant root = Tenant.LogIn(server, "root");
        Tenant greedy = Tenant.LogIn(server, "greedy");
        Tenant modest = Tenant.LogIn(server, "modest");
        ModestLoad.Run(modest, duration / 25);
        double quiet = ModestLoad.Run(modest, duration * 0.4).Max(each => each.Sample.Percentile(0.99));
        using IDisposable? prepared = prepare?.Invoke(server, greedy, root);
        ulong term = TermOf(server, root);
        (string Kind, Sample Sample)[] kinds;
        Figure[] ofGreedy;
        using (GreedyLoad? running = load(greedy))
        {
            kinds = ModestLoad.Run(modest, duration);
            double seconds = kinds.Max(each => each.Sample.Time.TotalSeconds);
            ofGreedy = running is null ? []
                :
                [
                    new("greedy calls/s", running.Answered / seconds), new("greedy errors/s", running.Refused / seconds),
                    new("greedy MB/s", running.BytesPerSecond / 1e6),
                ];
        }

        double worst = kinds.Max(each => each.Sample.Percentile(0.99));
        return
        [
            new("p99 ms", worst), new("quiet p99 ms", quiet), new("p99 / goal", worst / Math.Max(GoalFactor * quiet, GoalMs)),
            new("p99 / quiet", worst / quiet),
            .. kinds.Select(each => new Figure($"{each.Kind} p99 ms", each.Sample.Percentile(0.99))),
            new("put p50 ms", kinds[0].Sample.Percentile(0.5)), new("max ms", kinds.Max(each => each.Sample.Percentile(1))),
            new("errors", kinds.Sum(each => each.Sample.Errors)), new("elections", TermOf(server, root) - term), .. ofGreedy,
        ];
    }

    /// <summary>The highest term of the members. Each election raises it.</summary>
    private static ulong TermOf(ServerUnderTest server, Tenant root) => server.Addresses.Max(address =>
        ServerUnderTest.Ask(address, Requests.Status, new StatusRequest(), root.Token) is { } status
            ? StatusResponse.Parser.ParseFrom(status).RaftTerm
            : throw new IOException($"{address} tells no status"));

    /// <summary>Gives the greedy tenant a quarter of the quota. Go etcd has no limits, and refuses the call.</summary>
    private static IDisposable? LimitPrefix(ServerUnderTest server, Tenant greedy, Tenant root)
    {
        var limit = new Limit { Kind = Limit.Types.Kind.Bytes, Subject = greedy.Prefix, Max = Quota / 4 };
        ServerUnderTest.Ask(root.Address, Requests.LimitSet, new LimitRequest { Limits = { limit } }, root.Token);
        return null;
    }

    /// <summary>Repeats the list at once, even after a refusal.</summary>
    private static GreedyLoad ListInLoop(Tenant user) => new(user, Requests.Range, user.List(), connections: 1, calls: 1);

    /// <summary>Go etcd refuses the limit. The list uses up its burst, so that the row shows the sustained rate.</summary>
    private static IDisposable? FillLargeAndLimit(ServerUnderTest server, Tenant greedy, Tenant root)
    {
        FillLarge(server, greedy, root);
        var limit = new Limit
        {
            Kind = Limit.Types.Kind.ReadBytesPerSecond,
            Subject = ByteString.CopyFromUtf8(greedy.Name),
            Max = ReadBytesPerSecond,
        };
        ServerUnderTest.Ask(root.Address, Requests.LimitSet, new LimitRequest { Limits = { limit } }, root.Token);
        using LeanConnection connection = greedy.Connect(Requests.Range);
        connection.Ask(greedy.List());
        return null;
    }

    private static IDisposable? FillLarge(ServerUnderTest server, Tenant greedy, Tenant root) => Fill(greedy, valueSize: 1000);

    private static IDisposable? Fill(ServerUnderTest server, Tenant greedy, Tenant root) => Fill(greedy, valueSize: 200);

    private static IDisposable? Fill(Tenant greedy, int valueSize)
    {
        // A request must fit into the 64 KiB that Go etcd's flow control allows at first.
        foreach (int[] numbers in Enumerable.Range(0, ListedKeys).Chunk(50))
        {
            var txn = new TxnRequest();
            txn.Success.AddRange(numbers.Select(number => new RequestOp { RequestPut = greedy.Put($"{number:D8}", valueSize) }));
            _ = ServerUnderTest.Ask(greedy.Address, Requests.Txn, txn, greedy.Token) ?? throw new IOException("a put has failed");
        }

        return null;
    }

    /// <summary>A request with a tiny response, for which the server has to look at all keys of the tenant.</summary>
    private static RangeRequest Newest(Tenant tenant, bool isSerializable = false)
    {
        RangeRequest list = tenant.List();
        (list.SortTarget, list.SortOrder) = (RangeRequest.Types.SortTarget.Mod, RangeRequest.Types.SortOrder.Descend);
        (list.Limit, list.Serializable) = (1, isSerializable);
        return list;
    }

    private static TxnRequest TxnOf(Tenant tenant, bool writes)
    {
        var txn = new TxnRequest();
        txn.Success.AddRange(writes ? [new RequestOp { RequestPut = tenant.Put("key", 0) }] : []);
        txn.Success.AddRange(Enumerable.Repeat(new RequestOp { RequestRange = Newest(tenant, isSerializable: !writes) }, Reads));
        return txn;
    }
}
