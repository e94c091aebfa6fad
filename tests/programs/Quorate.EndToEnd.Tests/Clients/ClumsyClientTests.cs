using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Runs misbehaving clients that stall, cancel or send too much, while a normal client writes. No put may fail, no election
/// may occur, and each member must stay within 1 GB of memory. Latencies are printed but not asserted.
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
    public Task A_client_that_stops_reading_a_large_response_does_not_disrupt_puts(
        bool atLeader) => RunDuringPutsAsync($"stalled reader, {(atLeader ? "leader" : "follower")}",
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
    public Task A_client_that_cancels_all_its_requests_does_not_disrupt_puts() =>
        RunDuringPutsAsync("canceller", async cancellation =>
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
    public Task Twenty_thousand_concurrent_requests_do_not_disrupt_puts() =>
        RunDuringPutsAsync("20,000 calls at once", async cancellation =>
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
    public Task A_thousand_idle_connections_do_not_disrupt_puts() =>
        RunDuringPutsAsync("1,000 idle connections, 600 files", async cancellation =>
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
    public Task Stalled_request_bodies_do_not_disrupt_puts() => RunDuringPutsAsync("340 stalled uploads", async cancellation =>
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
    public Task A_client_that_reads_5000_responses_slowly_does_not_disrupt_puts() =>
        RunDuringPutsAsync("5,000 slow streams", async cancellation =>
    {
        using var client = new RawClient(running.Cluster.Members[running.Leader], window: 1);
        for (uint stream = 1; stream < 10_000; stream += 2)
        {
            client.Call(stream, Range, new RangeRequest { Key = Running.Large });
        }

        // Send many small requests on the same connection. The server must not revisit all 5,000 slow streams for each of these
        // requests.
        await client.SendAsync(cancellation);
        Task draining = client.DrainAsync(cancellation);
        for (uint stream = 10_001; await client.SendAsync(cancellation); stream += 2)
        {
            client.Call(stream, "/none/None", new RangeRequest());
            await Task.Yield();
        }

        await draining;
    });

    private async Task RunDuringPutsAsync(string name, Func<CancellationToken, Task> behave)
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

    /// <summary>A cluster of three members, each limited to 600 open files and 1 GB of managed memory.</summary>
    public sealed class Running : IAsyncLifetime
    {
        private readonly string _program = Path.GetTempFileName();
        private Connection _client = null!;

        /// <summary>The first of 400 keys with 100 kB each.</summary>
        public static ByteString Large { get; } = ByteString.CopyFromUtf8("large000");

        public TestCluster Cluster { get; private set; } = null!;

        public int Leader { get; private set; }

        /// <summary>The 99th percentile of put latency without other load, in milliseconds.</summary>
        public double Quiet { get; private set; }

        [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
        public async ValueTask InitializeAsync()
        {
            await File.WriteAllTextAsync(_program,
                $"#!/bin/sh\nulimit -n 600\nDOTNET_GCHeapHardLimit={1 << 30:x} exec {Programs.Etcd} \"$@\"\n");
            File.SetUnixFileMode(_program, UnixFileMode.UserRead | UnixFileMode.UserExecute);

            // Long timeouts keep a busy machine from causing an election.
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

        /// <summary>
        /// Sends sequential puts for the given time, and returns the 99th percentile of their latency in milliseconds.
        /// </summary>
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
