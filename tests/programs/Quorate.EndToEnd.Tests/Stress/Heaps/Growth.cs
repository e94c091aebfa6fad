using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Stress.Heaps;

/// <summary>Ways to fill the memory of a cluster until it refuses writes. It keeps its clients open until disposed.</summary>
internal sealed class Growth(SmallCluster cluster, Random random) : IDisposable
{
    public const string Prefix = "/grown/";

    /// <summary>So many small calls share their syncs and packets, which makes each much cheaper.</summary>
    public const int ManyCallers = 512;

    private const int LongTtl = 36_000;

    private readonly List<IDisposable> _clients = [];
    private readonly int _seed = random.Next();
    private readonly Host _entrance = random.Next(4) is < 3 and int member ? cluster.Members[member].Host : cluster.Proxy;
    private int _calls;

    public static IReadOnlyList<(string Name, Func<Growth, Task> FillAsync)> Kinds { get; } =
    [
        ("keys of one lease", each => each.PutAsync(each.Choose(60, 120, 400), callsPerLease: int.MaxValue)),
        ("long keys", each => each.PutAsync(each.Choose(300, 1000, 20_000), value: each.Choose(0, 1000))),
        ("users and roles", each => each.AddUsersAsync(each.Choose(2000, 30_000))),
        ("watchers", each => each.AddWatchersAsync()),
        ("connections", each => each.AddConnectionsAsync()),
        ("tokens", each => each.AddTokensAsync()),
        ("leased keys", each => each.PutAsync(each.Choose(30, 120), callsPerLease: each.Choose(1, 8))),
        ("random keys", each => each.PutAsync(each.Choose(40, 120), repeats: each.Choose(1, 2))),
        ("leases", each => each.GrantAsync()),
        ("consecutive keys", each => each.PutNumberedAsync(int.MaxValue)),
        ("revisions", each => each.PutNumberedAsync(each.Choose(128, 10_000, 200_000))),
    ];

    /// <summary>Leases have the ids from 1 to this one, or have ended.</summary>
    public int Leases { get; private set; }

    /// <summary>Tells whether the lease with an id expires by itself during the test.</summary>
    public Func<int, bool> Expires { get; private set; } = _ => false;

    /// <summary>The names of the roles that may exist. Each may also have a user.</summary>
    public IEnumerable<string> Names { get; private set; } = [];

    /// <summary>The numbers that the seed has selected.</summary>
    public List<int> Choices { get; } = [];

    public void Dispose() => _clients.ForEach(client => client.Dispose());

    /// <summary>Runs a numbered call many times, concurrently.</summary>
    public static Task RepeatAsync(int count, Func<int, Task> call, int callers = 64) => Parallel.ForAsync(0, count,
        new ParallelOptions { MaxDegreeOfParallelism = callers }, async (number, _) => await call(number));

    /// <summary>Ignores that a lease, user or role exists already, or no longer does. A retry may find that.</summary>
    public static async Task AllowRepetitionAsync<T>(AsyncUnaryCall<T> call)
    {
        // Throwing would cost more than the call.
        await ((Task)call.ResponseAsync).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (call.ResponseAsync.Exception?.InnerException
            is not RpcException { StatusCode: StatusCode.FailedPrecondition or StatusCode.NotFound })
        {
            await call;
        }
    }

    private static Task PutAllAsync(Connection calls, IEnumerable<string> keys, int value = 0, long lease = 0)
    {
        var bytes = ByteString.CopyFrom(new byte[value]);
        var txn = new TxnRequest();
        txn.Success.Add(keys.Select(key =>
            new RequestOp { RequestPut = new() { Key = Endpoint.Bytes(Prefix + key), Value = bytes, Lease = lease } }));
        return calls.Kv.TxnAsync(txn).ResponseAsync;
    }

    /// <summary>Returns a request whose headers fill the HPACK table, and the beginning of a frame of an unknown type.</summary>
    private static byte[] FramesThatTakeMemory(int incompleteBytes)
    {
        byte[] getRoot = [0x82, 0x86, 0x84], indexedUserAgent = [0x7a, 100, .. Enumerable.Repeat((byte)'a', 100)];
        byte[] block = [.. getRoot, .. Enumerable.Repeat(indexedUserAgent, 28).SelectMany(field => field)];
        byte[] headers = [0, (byte)(block.Length >> 8), (byte)block.Length, 1, 5, 0, 0, 0, 1, .. block];
        byte[] unknown = [0, 0x40, 0, 0xee, 0, 0, 0, 0, 0, .. new byte[incompleteBytes]];
        return [.. headers, .. unknown.Take(incompleteBytes)];
    }

    private int Choose(params int[] options)
    {
        Choices.Add(options[random.Next(options.Length)]);
        return Choices[^1];
    }

    private Task UntilRefusedAsync(int callers, Func<Connection, int, Task> call) => cluster.RequireAsync(_entrance,
        calls => Task.WhenAll(Enumerable.Range(0, callers).Select(async _ =>
        {
            try
            {
                // No call adds less than 100 bytes.
                while (Interlocked.Increment(ref _calls) is var number && number < cluster.Memory / 100)
                {
                    await call(calls, number - 1);
                }

                Assert.Fail("nothing is refused");
            }
            catch (RpcException error) when (error.Status.Detail == EtcdErrors.NoSpace.Message)
            {
            }
        })));

    /// <summary>Adds keys of random hexadecimal digits.</summary>
    public async Task PutAsync(int length, int value = 0, int callsPerLease = 0, int repeats = 1)
    {
        await UntilRefusedAsync(8, async (calls, number) =>
        {
            long lease = callsPerLease > 0 ? 1 + (number / callsPerLease) : 0;
            await (lease > 0 ? AllowRepetitionAsync(calls.Leases.LeaseGrantAsync(new() { ID = lease, TTL = LongTtl }))
                : Task.CompletedTask);
            var letters = new Random(_seed + (number / repeats));
            await PutAllAsync(calls, Enumerable.Range(0, Math.Min(128, 500_000 / length))
                .Select(_ => letters.GetHexString(length - Prefix.Length)), value, lease);
        });
        Leases = callsPerLease > 0 ? 1 + (_calls / callsPerLease) : 0;
    }

    private Task PutNumberedAsync(int keys) => UntilRefusedAsync(8,
        (calls, number) => PutAllAsync(calls, Enumerable.Range(128 * number, 128).Select(key => $"{key % keys:d9}")));

    private async Task GrantAsync()
    {
        Expires = id => id % 4 == 1;
        await UntilRefusedAsync(ManyCallers, async (calls, number) =>
            await calls.Leases.LeaseGrantAsync(new() { ID = 1 + number, TTL = Expires(1 + number) ? 20 : LongTtl }));
        Leases = _calls;
    }

    private async Task AddUsersAsync(int length)
    {
        await UntilRefusedAsync(8, async (calls, number) =>
        {
            string name = NameOf(number);
            await calls.Auth.RoleAddAsync(new() { Name = name });
            await calls.Auth.RoleGrantPermissionAsync(new() { Name = name, Perm = new() { Key = Endpoint.Bytes(name) } });
            await calls.Auth.UserAddAsync(new() { Name = name, Options = new() { NoPassword = true } });
            await calls.Auth.UserGrantRoleAsync(new() { User = name, Role = name });
        });
        Names = Enumerable.Range(0, _calls).Select(NameOf);

        string NameOf(int number) => $"{number}".PadRight(length, 'n');
    }

    /// <summary>No login is refused, so it makes more than are kept. Like the next two, it fills the rest with keys.</summary>
    private async Task AddTokensAsync()
    {
        await cluster.RequireAsync(_entrance, calls => RepeatAsync((int)(cluster.Memory / 2000), async _ =>
            await calls.Auth.AuthenticateAsync(new() { Name = "root", Password = SmallCluster.Password })));
        await PutAsync(1000);
    }

    private async Task AddWatchersAsync()
    {
        Connection calls = await SmallCluster.ConnectAsync(Bystander());
        _clients.Add(calls);
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = calls.Watches.Watch(deadline: Connection.Within(3600));
        int length = Choose(200, 1000);
        bool isRefused = false;
        for (int round = 0; !isRefused; round++)
        {
            Assert.True(round < cluster.Memory / 10_000, "no watcher is refused");
            for (int count = 0; count < 100; count++)
            {
                await stream.RequestStream.WriteAsync(
                    new() { CreateRequest = new() { Key = Endpoint.Bytes(random.GetHexString(length)) } });
            }

            for (int count = 0; count < 100; count++)
            {
                Assert.True(await stream.ResponseStream.MoveNext(), "the stream has ended");
                isRefused |= stream.ResponseStream.Current.Canceled;
            }
        }

        await PutAsync(1000);
    }

    private async Task AddConnectionsAsync()
    {
        var url = new Uri(Bystander().ClientUrl);
        try
        {
            // Beyond this number, the ports or the files of this process would run out.
            while (_clients.Count < 15_000)
            {
                using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(0.9));
                var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
                _clients.Add(socket);
                await socket.ConnectAsync(url.Host, url.Port, limit.Token);
                await socket.SendAsync(HeapFaults.Greeting, limit.Token);
                await socket.ReceiveAsync(new byte[1], limit.Token);
            }
        }
        catch (OperationCanceledException)
        {
            // The member lets the connection wait.
        }

        Choices.Add(_clients.Count);
        byte[] frames = FramesThatTakeMemory(incompleteBytes: Choose(0, 16_000));
        foreach (Socket socket in _clients.OfType<Socket>().Take(Choose(0, _clients.Count)))
        {
            // The member may have closed the connection.
            socket.Send(frames, SocketFlags.None, out _);
        }

        await PutAsync(1000);
    }

    private Host Bystander() => cluster.Members.First(member => member.Host != _entrance).Host;
}
