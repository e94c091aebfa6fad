using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using static Quorate.Protocol.RangeRequest.Types;

namespace Quorate.Bench;

/// <summary>Whether the CPU time of some work grows with things that it does not touch. "Growth" is large over small.</summary>
internal static class ScaleRows
{
    private const int Rounds = 5;

    /// <summary>Lets a member finish what its start or a fill has left to do.</summary>
    private static readonly TimeSpan s_settling = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan s_round = TimeSpan.FromMilliseconds(200);

    public static IReadOnlyList<Row> All { get; } =
    [
        RowOf("lease-keys", LeaseKeys), RowOf("deleted-keys", DeletedKeys), RowOf("metrics-clients", Metrics),
        RowOf("idle-clients", Idle), RowOf("users", AddUsers), RowOf("start-tls", Start), RowOf("restore", Restore),
    ];

    private static Row RowOf(string name, Func<ServerUnderTest, Figure[]> measure) =>
        new(name, Group.Own, (server, _) => measure(server)) { Members = 1 };

    /// <summary>One permission of an ordinary user covers all keys. The puts overwrite, so that a lease keeps its size.</summary>
    private static Figure[] LeaseKeys(ServerUnderTest server)
    {
        int[] sizes = [100, 10_000];
        foreach (int size in sizes)
        {
            server.Ask(Requests.Grant, new LeaseGrantRequest { ID = size, TTL = 3600 });
            Fill(server, size, number => PutOf(size, number));
        }

        Users.Enable(server, "user");
        var login = new AuthenticateRequest { Name = "user", Password = Users.Password };
        string token = AuthenticateResponse.Parser.ParseFrom(server.Ask(Requests.Auth + "Authenticate", login)).Token;
        using LeanConnection puts = Connect(server, Requests.Put, token), renewals = Connect(server, Requests.KeepAlive, token);
        var random = new Random(1);
        Thread.Sleep(s_settling);
        return
        [
            .. InTurns(server, "put", sizes, "keys", size => Ask(puts, PutOf(size, random.Next(size)))),
            .. InTurns(server, "renewal", sizes, "keys", size => Ask(renewals, new LeaseKeepAliveRequest { ID = size })),
        ];

        static PutRequest PutOf(int lease, int number) => new(Requests.PutOf(number, 64, $"user/{lease}")) { Lease = lease };
    }

    /// <summary>Each prefix has one live key, after the deleted ones: the holder of the lock, or the head of the queue.</summary>
    private static Figure[] DeletedKeys(ServerUnderTest server)
    {
        int[] sizes = [0, 100_000];
        using LeanConnection txns = Connect(server, Requests.Txn), ranges = Connect(server, Requests.Range),
            deletes = Connect(server, Requests.Delete);
        KeepAliveLoad.Grant(server, 1);
        foreach (int size in sizes)
        {
            Fill(server, size + 1, number => new PutRequest { Key = Key(size, number) });
            Send(server, Requests.Delete, Enumerable.Range(0, size).Chunk(50)
                .Select(some => new DeleteRangeRequest { Key = Key(size, some[0]), RangeEnd = Key(size, some[^1] + 1) }));
        }

        long revision = server.Status().Header.Revision;
        Thread.Sleep(s_settling);
        return
        [
            .. InTurns(server, "first key", sizes, "deleted", size => Ask(ranges, First(size, SortTarget.Key))),
            .. InTurns(server, "first revision", sizes, "deleted", size => Ask(ranges, First(size, SortTarget.Mod))),
            .. InTurns(server, "lock", sizes, "deleted", Lock),
        ];

        // Like the mutex of Go's client, it queues up while it looks for the holder, finds its predecessor, and unlocks.
        void Lock(int size)
        {
            ByteString own = Key(size, size + 1);
            var holder = new RequestOp { RequestRange = First(size, SortTarget.Create) };
            Ask(txns, new TxnRequest
            {
                Compare = { new Compare { Key = own, Target = Compare.Types.CompareTarget.Create, CreateRevision = 0 } },
                Success = { new RequestOp { RequestPut = new PutRequest { Key = own, Lease = 1 } }, holder },
                Failure = { new RequestOp { RequestRange = new RangeRequest { Key = own } }, holder },
            });
            Ask(ranges, new RangeRequest(holder.RequestRange) { SortOrder = SortOrder.Descend, MaxCreateRevision = revision });
            Ask(deletes, new DeleteRangeRequest { Key = own });
            revision += 2;
        }

        static ByteString Key(int size, int number) => Requests.Key($"queue{size}", number);

        static RangeRequest First(int size, SortTarget target) =>
            new(Requests.List(1, $"queue{size}")) { Serializable = false, SortTarget = target, SortOrder = SortOrder.Ascend };
    }

    private static Figure[] Metrics(ServerUnderTest server)
    {
        string address = server.Addresses[0];
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false, SslOptions = Tls.Current?.Client(address) });
        return WithClients(server, 5000, "CPU us", () => Median(() =>
            MicrosecondsOf(server, () => http.GetByteArrayAsync($"{Tls.Url(address, 2379)}/metrics").GetAwaiter().GetResult())));
    }

    /// <summary>
    /// Quorate collects its garbage once, soon after the clients have come, and Go's runtime every two minutes. The second figure
    /// is therefore the lasting cost.
    /// </summary>
    private static Figure[] Idle(ServerUnderTest server)
    {
        double CostOver(int milliseconds) => MicrosecondsOf(server, () => Thread.Sleep(milliseconds)) / milliseconds;

        List<LeanConnection> open = [.. Enumerable.Range(0, 3000).Select(number => Watch(server, number))];
        Figure[] costs = [new("first 30 s, CPU ms/s", CostOver(30_000)), new("next 120 s, CPU ms/s", CostOver(120_000))];
        open.ForEach(connection => connection.Dispose());
        return costs;
    }

    /// <summary>A server that does not reach the large size in time gets no figure for it.</summary>
    private static Figure[] AddUsers(ServerUnderTest server)
    {
        const int Small = 1000, Large = 10_000, Batch = 250;
        Thread.Sleep(s_settling);
        TimeSpan before = server.CpuTime();
        List<Figure> costs = [];
        int added = 0;
        for (var watch = Stopwatch.StartNew(); added < Large && watch.Elapsed < TimeSpan.FromSeconds(25);)
        {
            Send(server, Requests.Auth + "UserAdd", Enumerable.Range(added, Batch).Select(number =>
                new AuthUserAddRequest { Name = $"user{number}", Options = new UserAddOptions { NoPassword = true } }));
            added += Batch;
            if (added is Small or Large)
            {
                costs.Add(new($"{added} users, CPU ms", (server.CpuTime() - before).TotalMilliseconds));
            }
        }

        return [new("users added", added), .. added == Large ? WithGrowth([.. costs]) : [.. costs]];
    }

    /// <summary>Counts until shortly after the first answer, to include what a start leaves to the background.</summary>
    private static Figure[] Start(ServerUnderTest server)
    {
        Tls? ofRun = Tls.Current;
        Figure[] costs = [new("plain, CPU ms", CostWith(null)), new("TLS, CPU ms", CostWith(ofRun ?? new Tls()))];
        Tls.Current = ofRun;
        return costs;

        double CostWith(Tls? tls) => Median(() =>
        {
            Tls.Current = tls;
            server.Reset();
            Thread.Sleep(500);
            return server.CpuTime().TotalMilliseconds;
        });
    }

    /// <summary>Each server's <c>etcdutl</c> restores that server's snapshot.</summary>
    private static Figure[] Restore(ServerUnderTest server)
    {
        Fill(server, 200_000, number => Requests.PutOf(number));
        string snapshot = $"{server.DirectoryOf(0)}.snapshot", target = server.DirectoryOf(1);
        server.RunEtcdctl("snapshot", "save", snapshot);
        server.Kill();
        return Figure.Medians(Enumerable.Range(0, Rounds).SelectMany(_ =>
        {
            (TimeSpan before, var watch) = (CpuClock.OfEndedChildren(), Stopwatch.StartNew());
            server.RunTool("etcdutl", "snapshot", "restore", snapshot, "--data-dir", target);
            Figure[] costs =
                [new("CPU ms", (CpuClock.OfEndedChildren() - before).TotalMilliseconds), new("ms", watch.ElapsedMilliseconds)];
            Directory.Delete(target, recursive: true);
            return costs;
        }));
    }

    private static Figure[] InTurns(ServerUnderTest server, string name, int[] sizes, string unit, Action<int> work) =>
    [
        .. WithGrowth(Figure.Medians(
            from round in Enumerable.Range(0, Rounds)
            from size in sizes
            select new Figure($"{size} {unit}, CPU us", MicrosecondsOf(server, () => work(size)))))
            .Select(figure => figure with { Name = $"{name}: {figure.Name}" }),
    ];

    private static Figure[] WithClients(ServerUnderTest server, int count, string unit, Func<double> measure)
    {
        Thread.Sleep(s_settling);
        Figure alone = new($"0 clients, {unit}", measure());
        List<LeanConnection> open = [.. Enumerable.Range(0, count).Select(number => Watch(server, number))];
        Thread.Sleep(s_settling);
        Figure crowded = new($"{count} clients, {unit}", measure());
        open.ForEach(connection => connection.Dispose());
        return WithGrowth([alone, crowded]);
    }

    /// <summary>An idle client: a connection with a watch on a key that nobody writes.</summary>
    private static LeanConnection Watch(ServerUnderTest server, int number)
    {
        LeanConnection connection = Connect(server, Requests.Watch);
        connection.Send(connection.Open(), Requests.WatchOf(Requests.Key("idle", number)).ToByteArray());
        connection.Flush();
        for (bool isCreated = false; !isCreated; connection.Flush())
        {
            connection.Receive((_, _) => isCreated = true, _ => throw new IOException("a watch has failed"));
        }

        return connection;
    }

    private static Figure[] WithGrowth(Figure[] pair) => [.. pair, new("growth", pair[1].Value / pair[0].Value)];

    private static double Median(Func<double> measure) =>
        Enumerable.Range(0, Rounds).Select(_ => measure()).Order().ElementAt(Rounds / 2);

    /// <summary>Repeats some work for one round, and returns the server's mean CPU time for it.</summary>
    private static double MicrosecondsOf(ServerUnderTest server, Action work)
    {
        TimeSpan before = server.CpuTime();
        int count = 0;
        for (var watch = Stopwatch.StartNew(); count == 0 || watch.Elapsed < s_round; count++)
        {
            work();
        }

        return (server.CpuTime() - before).TotalMicroseconds / count;
    }

    private static LeanConnection Connect(ServerUnderTest server, string method, string? token = null) =>
        new(server.Addresses[0], 2379, method, token) { Patience = TimeSpan.FromMinutes(1) };

    private static void Ask(LeanConnection connection, IMessage request)
    {
        if (connection.Ask(request) == 0)
        {
            throw new IOException($"a {request.GetType().Name} has failed");
        }
    }

    private static void Fill(ServerUnderTest server, int keys, Func<int, PutRequest> put) => Send(server, Requests.Txn,
        Enumerable.Range(0, keys).Select(number => new RequestOp { RequestPut = put(number) }).Chunk(50)
            .Select(puts => new TxnRequest { Success = { puts } }));

    private static void Send(ServerUnderTest server, string method, IEnumerable<IMessage> requests)
    {
        byte[][] messages = [.. requests.Select(request => request.ToByteArray())];
        var load = new UnaryLoad(server, method, messages) { SendsEachOnce = true, Connections = 4, Streams = 2 };
        if (load.Run(TimeSpan.Zero).Errors > 0)
        {
            throw new IOException($"{method} has failed");
        }
    }
}
