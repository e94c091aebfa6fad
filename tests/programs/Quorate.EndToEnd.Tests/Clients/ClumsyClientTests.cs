using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Clients that stall, give up, or ask for too much at once, beside one that puts. The times are printed and not judged; but no
/// put may fail, no election happen, and the members' memory stay within 1 GB.
/// </summary>
public sealed class ClumsyClientTests(ClumsyClientTests.Running running) : IClassFixture<ClumsyClientTests.Running>
{
    private const string Range = "/etcdserverpb.KV/Range";
    private const string Put = "/etcdserverpb.KV/Put";
    private const string Status = "/etcdserverpb.Maintenance/Status";
    private const string Grant = "/etcdserverpb.Lease/LeaseGrant";

    private static readonly TimeSpan s_time = TimeSpan.FromSeconds(2);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task A_reader_that_stalls(bool atLeader) => BesidePutsAsync($"stalled reader, {(atLeader ? "leader" : "follower")}",
        async cancellation =>
    {
        using var client = new RawClient(running.Cluster.Members[atLeader ? running.Leader : (running.Leader + 1) % 3],
            window: 1 << 20);
        client.Call(1, Range, new RangeRequest
        {
            Key = Running.Large,
            RangeEnd = ByteString.CopyFromUtf8("m"),
            Serializable = true
        });
        await client.SendAsync(cancellation);
        await Task.Delay(Timeout.Infinite, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    });

    [Fact]
    public Task A_client_that_gives_up_all_its_calls() => BesidePutsAsync("canceller", async cancellation =>
    {
        while (!cancellation.IsCancellationRequested)
        {
            using var client = new RawClient(running.Cluster.Members[running.Leader]);
            Task draining = client.DrainAsync(cancellation);
            uint stream = 1;
            do
            {
                for (int call = 0; call < 100; call++, stream += 2)
                {
                    client.Call(stream, Status, new StatusRequest());
                    client.Cancel(stream);
                }
            }
            while (await client.SendAsync(cancellation));
            await draining;
        }
    });

    [Fact]
    public Task Twenty_thousand_calls_at_once() => BesidePutsAsync("20,000 calls at once", async cancellation =>
    {
        using var client = new RawClient(running.Cluster.Members[running.Leader]);
        for (uint stream = 1; stream < 40_000; stream += 2)
        {
            client.Call(stream, Grant, new LeaseGrantRequest { TTL = 60 });
        }

        Task draining = client.DrainAsync(cancellation);
        await client.SendAsync(cancellation);
        await draining;
    });

    [Fact]
    public Task A_thousand_idle_connections() => BesidePutsAsync("1,000 idle connections, 600 files", async cancellation =>
    {
        Socket[] sockets = [.. Enumerable.Range(0, 1000).Select(_ => new Socket(SocketType.Stream, ProtocolType.Tcp))];
        foreach (Socket socket in sockets)
        {
            await socket.ConnectAsync(IPAddress.Parse(running.Cluster.Members[running.Leader].Host.Address), 2379);
        }

        await Task.Delay(Timeout.Infinite, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Array.ForEach(sockets, socket => socket.Dispose());
    });

    [Fact]
    public Task Uploads_that_stall() => BesidePutsAsync("340 stalled uploads", async cancellation =>
    {
        using var client = new RawClient(running.Cluster.Members[running.Leader]);
        for (uint stream = 1; stream < 680; stream += 2)
        {
            client.Begin(stream, Put, announced: 1_500_000);
        }

        await client.SendAsync(cancellation);
        await client.DrainAsync(cancellation);
    });

    [Fact]
    public Task Five_thousand_slow_streams() => BesidePutsAsync("5,000 slow streams", async cancellation =>
    {
        using var client = new RawClient(running.Cluster.Members[running.Leader], window: 1);
        for (uint stream = 1; stream < 10_000; stream += 2)
        {
            client.Call(stream, Range, new RangeRequest { Key = Running.Large });
        }

        // Many small calls on the same connection: each response must not wake the slow ones.
        await client.SendAsync(cancellation);
        Task draining = client.DrainAsync(cancellation);
        for (uint stream = 10_001; await client.SendAsync(cancellation); stream += 2)
        {
            client.Call(stream, "/none/None", new RangeRequest());
            await Task.Yield();
        }

        await draining;
    });

    private async Task BesidePutsAsync(string name, Func<CancellationToken, Task> behave)
    {
        ulong term = await running.TermAsync();
        using var ended = new CancellationTokenSource();
        Task clumsy = Task.Run(() => behave(ended.Token));
        double beside = await running.PutAsync(s_time);
        long memory = running.Cluster.Members.Max(member => MemoryOf(member.Program!.Id));
        await ended.CancelAsync();
        await clumsy;
        TestContext.Current.TestOutputHelper?.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"{name}: p99 of puts {beside:f1} ms (quiet {running.Quiet:f1} ms), largest member {memory >> 20} MiB"));
        Assert.Equal(term, await running.TermAsync());
        Assert.InRange(memory, 1, 1L << 30);
    }

    private static long MemoryOf(int process)
    {
        using Process one = Process.GetProcessById(process);
        return one.WorkingSet64;
    }

    /// <summary>Three members that may have 600 files open and 1 GB of managed memory.</summary>
    public sealed class Running : IAsyncLifetime
    {
        private readonly string _program = Path.GetTempFileName();
        private Connection _client = null!;

        /// <summary>The first of 400 keys with 100 kB each.</summary>
        public static ByteString Large { get; } = ByteString.CopyFromUtf8("large000");

        public TestCluster Cluster { get; private set; } = null!;

        public int Leader { get; private set; }

        /// <summary>Milliseconds in which 99 of 100 puts end while nothing else happens.</summary>
        public double Quiet { get; private set; }

        [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
        public async ValueTask InitializeAsync()
        {
            await File.WriteAllTextAsync(_program,
                $"#!/bin/sh\nulimit -n 600\nDOTNET_GCHeapHardLimit=0x40000000 exec {Programs.Etcd} \"$@\"\n");
            File.SetUnixFileMode(_program, UnixFileMode.UserRead | UnixFileMode.UserExecute);

            // A busy machine alone must be no reason for an election.
            Cluster = await TestCluster.StartAsync([_program, _program, _program], "--heartbeat-interval=500",
                "--election-timeout=5000");
            _client = new Connection(Cluster.Members[0]);
            StatusResponse status = await _client.Maintenance.StatusAsync(new StatusRequest());
            MemberListResponse members = await _client.Cluster.MemberListAsync(new MemberListRequest());
            string leader = members.Members.Single(member => member.ID == status.Leader).Name;
            Leader = Cluster.Members.FindIndex(member => member.Name == leader);
            _client.Dispose();
            _client = new Connection(Cluster.Members[Leader]);
            ByteString value = ByteString.CopyFrom(new byte[100_000]);
            for (int key = 0; key < 400; key++)
            {
                await _client.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8($"large{key:d3}"), Value = value });
            }

            Quiet = await PutAsync(s_time);
        }

        public async Task<ulong> TermAsync() => (await _client.Maintenance.StatusAsync(new StatusRequest())).RaftTerm;

        /// <summary>Puts one after the other; the time in which 99 of 100 ended.</summary>
        public async Task<double> PutAsync(TimeSpan time)
        {
            List<double> times = [];
            for (long begin = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(begin) < time;)
            {
                long start = Stopwatch.GetTimestamp();
                await _client.Kv.PutAsync(new PutRequest
                {
                    Key = ByteString.CopyFromUtf8("small"),
                    Value = ByteString.CopyFromUtf8("1")
                });
                times.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
            }

            times.Sort();
            return times[(int)(times.Count * 0.99)];
        }

        public async ValueTask DisposeAsync()
        {
            _client.Dispose();
            await Cluster.DisposeAsync();
            File.Delete(_program);
        }
    }
}
