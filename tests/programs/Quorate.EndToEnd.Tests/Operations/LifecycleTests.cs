using System.Net.Sockets;
using System.Text;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>Tests the server's startup and shutdown as a service manager sees them (spec 06 §11).</summary>
public sealed class LifecycleTests
{
    private const int Interrupt = 2;
    private const int EndedByInterrupt = 130;

    /// <summary>The server must notify systemd only once, and must log the startup and shutdown messages in order.</summary>
    [Fact]
    public async Task The_server_notifies_systemd_only_after_it_is_ready_to_serve_clients()
    {
        string path = Path.Combine(Path.GetTempPath(), $"quorate-notify-{Guid.NewGuid():N}");
        using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        socket.Bind(new UnixDomainSocketEndPoint(path));
        Host host = Host.Loopback();
        string directory = Directory.CreateTempSubdirectory("quorate-notify-").FullName;
        await using RunningProgram program = RunningProgram.Start(Programs.Etcd,
        [
            "--name", "m", "--data-dir", directory, "--listen-client-urls", host.ClientUrl, "--advertise-client-urls",
                host.ClientUrl,
            "--listen-peer-urls", host.PeerUrl, "--initial-advertise-peer-urls", host.PeerUrl,
        ], environment: new Dictionary<string, string> { ["NOTIFY_SOCKET"] = path });
        var message = new byte[100];
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        Assert.Equal("READY=1", Encoding.ASCII.GetString(message, 0, await socket.ReceiveAsync(message, limit.Token)));
        using var client = new HttpClient();
        Assert.Contains("true", await client.GetStringAsync($"{host.ClientUrl}/health", limit.Token));

        program.Signal(Interrupt);
        Assert.Equal(EndedByInterrupt, await program.ExitAsync());
        Assert.Equal(0, socket.Available);
        string[] expected =
        [
            "Running: ", "Initialize and start etcd server", "configuring peer listeners", "configuring client listeners",
                "starting an etcd server",
            "opened backend db", "starting local member", "starting etcd server", "serving peer traffic",
                "now serving peer/client/metrics",
            "ready to serve client requests", "serving client traffic insecurely; this is strongly discouraged!",
                "notifying init daemon",
            "successfully notified init daemon", "received signal; shutting down", "closing etcd server",
            "skipped leadership transfer for single voting member cluster", "stopping serving peer traffic",
                "stopped serving peer traffic", "closed etcd server",
        ];
        int place = 0;
        foreach (string text in expected)
        {
            int found = program.Output.IndexOf($"\"msg\":\"{text}\"", place, StringComparison.Ordinal);
            Assert.True(found >= 0, $"not in its place: {text}\n{program.Output}");
            place = found;
        }

        Directory.Delete(directory, recursive: true);
        File.Delete(path);
    }

    [Fact]
    public async Task A_leader_transfers_leadership_when_it_shuts_down()
    {
        // With the default election timeout, a busy machine could cause a leader change before the test stops the leader.
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd],
            "--election-timeout=5000");
        ClusterMember leader = await cluster.LeaderAsync();
        using var connection = new Connection(leader);

        // Open watches must not delay the shutdown. Each must fail with Unavailable, so that its client reconnects.
        const int Watches = 300;
        List<Task<bool>> next = [];
        for (int index = 0; index < Watches; index++)
        {
            AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = connection.Watches.Watch();
            await watch.RequestStream.WriteAsync(new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("a") },
            });
            Assert.True(await watch.ResponseStream.MoveNext(TestContext.Current.CancellationToken));
            next.Add(watch.ResponseStream.MoveNext(TestContext.Current.CancellationToken));
        }

        Assert.Equal(RunningProgram.EndedByTerminate, await leader.Program!.StopAsync());
        Assert.Contains("leadership transfer finished", leader.Program.Output);
        foreach (Task<bool> each in next)
        {
            RpcException ended = await Assert.ThrowsAsync<RpcException>(() => each);
            Assert.Equal((StatusCode.Unavailable, "etcdserver: server stopped"), (ended.StatusCode, ended.Status.Detail));
        }

        Ctl others = Ctl.To([.. cluster.Members.Where(member => member != leader)]) with
        {
            Options =
            ["--command-timeout=30s", "--dial-timeout=30s"]
        };
        Assert.Equal("OK\n", await others.RunAsync("put", "a", "b"));
    }

    [Fact]
    [Interop]
    public async Task An_embedded_server_leaves_signal_handling_to_its_host_program()
    {
        Needs.Require(NamespaceNetwork.IsPossible, "network namespaces need root and iproute2");

        // The sample program uses etcd's default ports, so run it in a separate network namespace where they are free.
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync();
        string temporary = Directory.CreateTempSubdirectory("quorate-sample-").FullName;
        var environment = new Dictionary<string, string> { ["TMPDIR"] = temporary };
        await using RunningProgram program = RunningProgram.Start(Programs.Sample("FirstSteps"), [], network.Switch, environment);
        await Eventually.HoldsAsync(() => Task.FromResult(program.Output.Contains("Press Ctrl+C", StringComparison.Ordinal)),
            () => program.Output);
        await using RunningProgram second = RunningProgram.Start(Programs.Sample("FirstSteps"), [], network.Switch, environment);
        Assert.Equal(1, await second.ExitAsync());
        Assert.Equal("The server cannot start: listen tcp 127.0.0.1:2380: bind: address already in use\n", second.Output);
        Assert.Equal(RunningProgram.EndedByTerminate, await program.StopAsync());
        Assert.Empty(Directory.EnumerateFileSystemEntries(temporary));
        Directory.Delete(temporary);
    }

    [Fact]
    public async Task A_member_that_is_still_waiting_for_its_peers_exits_immediately_on_a_signal()
    {
        Host host = Host.Loopback();
        await using var member = new ClusterMember("a", host, Programs.Etcd);
        member.Start($"a={host.PeerUrl},b={Host.Loopback().PeerUrl},c={Host.Loopback().PeerUrl}");
        await Eventually.HoldsAsync(() =>
            Task.FromResult(member.Program!.Output.Contains("now serving peer/client/metrics", StringComparison.Ordinal)),
            () => member.Program!.Output);
        Assert.Equal(RunningProgram.EndedByTerminate, await member.Program!.StopAsync());
        Assert.DoesNotContain("closing etcd server", member.Program.Output);
    }
}
