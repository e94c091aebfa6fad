using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Tests.Api;

/// <summary>What the health endpoints and metrics report while the disk, the applier or the log output is stalled.</summary>
public sealed class StallTests
{
    [Fact]
    public async Task A_hanging_disk_fails_the_readiness_check_but_not_the_liveness_check()
    {
        var files = new HangingFiles();
        await using TestServer server = await TestServer.StartAsync(options => options with
        {
            Files = files,
            UnsafeNoSync = false,
            HeartbeatInterval = TimeSpan.FromMilliseconds(10),
            ElectionTimeout = TimeSpan.FromMilliseconds(100),
        });
        Assert.Equal((200, "ok\n"), await GetAsync(server, "/readyz/disk"));
        Assert.Equal("0", StalledSince(server, "disk"));

        files.Hang();
        Task<PutResponse> put = server.Keys.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") }).ResponseAsync;
        (int status, string body) = await WaitForStatusAsync(server, "/readyz/disk", 503);

        Assert.Equal(503, status);
        Assert.StartsWith("[-]disk failed: log-writer has made no progress for ", body, StringComparison.Ordinal);
        Assert.Equal(200, (await GetAsync(server, "/livez")).Status);
        Assert.StartsWith("[-]progress failed: commit has", (await WaitForStatusAsync(server, "/readyz/progress", 503)).Body);
        Assert.Equal(200, (await GetAsync(server, "/readyz?exclude=disk&exclude=progress")).Status);
        Assert.StartsWith("{\"health\":\"false\",\"reason\":\"STALLED: log-writer has", (await GetAsync(server, "/health")).Body);
        Assert.Equal(200, (await GetAsync(server, "/health?serializable=true")).Status);
        Assert.NotEqual("0", StalledSince(server, "disk"));
        Assert.NotEqual("0", StalledSince(server, "progress"));
        Assert.Contains("\nquorate_cluster_failure_tolerance -1\n", server.Metrics.ToString(), StringComparison.Ordinal);
        Assert.False(put.IsCompletedSuccessfully);

        files.Recover();
        Assert.Equal(200, (await WaitForStatusAsync(server, "/readyz", 200)).Status);
    }

    [Fact]
    public async Task The_liveness_check_fails_when_the_apply_loop_is_stuck()
    {
        await using TestServer server = await TestServer.StartAsync(options => options with
        {
            HeartbeatInterval = TimeSpan.FromMilliseconds(10),
            ElectionTimeout = TimeSpan.FromMilliseconds(100),
        });
        using var released = new ManualResetEventSlim();
        ((Member)server.Member).Applier.Call(released.Wait);
        try
        {
            (int status, string body) = await WaitForStatusAsync(server, "/livez", 503);
            Assert.Equal(503, status);
            Assert.Contains("[-]progress failed: applier has made no progress for ", body, StringComparison.Ordinal);
            Assert.Equal(503, (await GetAsync(server, "/health?serializable=true")).Status);
        }
        finally
        {
            released.Set();
        }
    }

    /// <summary>
    /// A failed liveness probe would restart the member, which would not help. The Raft entry is slow to apply on every member,
    /// and would be applied again after the restart.
    /// </summary>
    [Fact]
    public async Task A_slowly_applied_Raft_entry_fails_the_readiness_check_but_not_the_liveness_check()
    {
        await using TestServer server = await TestServer.StartAsync(options => options with
        {
            HeartbeatInterval = TimeSpan.FromMilliseconds(10),
            ElectionTimeout = TimeSpan.FromMilliseconds(100),
        });
        using var released = new ManualResetEventSlim();
        server.Member.Keyspace.Changed += (_, _) => released.Wait();
        using var put = server.Keys.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") });
        try
        {
            Assert.Equal(503, (await WaitForStatusAsync(server, "/readyz/progress", 503)).Status);
            Assert.Equal((200, "ok\n"), await GetAsync(server, "/livez/progress"));
        }
        finally
        {
            released.Set();
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_on_a_full_disk_serves_reads_and_status_until_it_gets_free_space_or_stops(bool stops)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        var files = new HangingFiles();
        await using TestServer server =
            await TestServer.StartAsync(options => options with { Files = files, ElectionTimeout = TimeSpan.FromHours(1) });
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("k") };
        await server.Keys.PutAsync(put, cancellationToken: token);
        using var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: token);

        files.IsFull = true;
        Task<PutResponse> waiting = server.Keys.PutAsync(put, cancellationToken: token).ResponseAsync;
        Task<bool> next = watch.ResponseStream.MoveNext(token);
        Assert.Same(next, await Task.WhenAny(next, waiting));
        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => next)).StatusCode);

        RpcException refusal =
            await Assert.ThrowsAsync<RpcException>(() => server.Keys.PutAsync(put, cancellationToken: token).ResponseAsync);
        Assert.Equal(EtcdErrors.NoSpace.Message, refusal.Status.Detail);
        refusal = await Assert.ThrowsAsync<RpcException>(() =>
            server.Keys.DeleteRangeAsync(new() { Key = put.Key }, cancellationToken: token).ResponseAsync);
        Assert.Equal(EtcdException.AdviceTrailer, Assert.Single(refusal.Trailers).Key);
        Assert.Equal(1, (await server.Keys.RangeAsync(new() { Key = put.Key }, cancellationToken: token)).Kvs[0].Version);
        Assert.Contains("the member waits for free disk space (no space left on device)",
            (await new Maintenance.MaintenanceClient(server.Channel).StatusAsync(new(), cancellationToken: token)).Errors);
        if (stops)
        {
            await ((Member)server.Member).StopAsync();
            await Assert.ThrowsAsync<RpcException>(() => waiting);
            return;
        }

        files.IsFull = false;
        Assert.Equal(3, (await waiting).Header.Revision);
    }

    [Theory]
    [InlineData("grpc-go/1.64.0", "there is no connection available")]
    [InlineData("grpc-dotnet/2.71.0", "etcdserver: no leader")]
    public void A_follower_on_a_full_disk_refuses_with_the_text_after_which_its_client_retries(string agent, string text)
    {
        ServerCallContext call = Calls.Context(CancellationToken.None);
        CallMetadata.HttpOf(call).Request.Headers.UserAgent = agent;
        var refusal = new EtcdException(StatusCode.Unavailable, "etcdserver: no leader") { Advice = EtcdErrors.SpaceWaitText };
        Assert.Equal((14, text), Calls.Failure(() => throw ErrorTranslation.Translate(refusal, call)));

        RpcMethod locking = RpcMethod.All["/v3lockpb.Lock/Lock"];
        Assert.Equal((14, text), Calls.Failure(() => throw ErrorTranslation.Translate(locking, refusal, call)));
    }

    [Fact]
    public async Task A_put_that_waits_for_a_hanging_disk_fails_at_its_deadline()
    {
        var files = new HangingFiles();

        // The long election timeout keeps the member's own request timeout from firing first.
        await using TestServer server = await TestServer.StartAsync(options => options with
        {
            Files = files,
            UnsafeNoSync = false,
            ElectionTimeout = TimeSpan.FromHours(1),
        });
        files.Hang();
        try
        {
            using var client = new Http2.FrameClient(server.Connect());
            var put = new PutRequest { Key = ByteString.CopyFromUtf8("k") };
            client.Call(1, "/etcdserverpb.KV/Put", put, ("grpc-timeout", "10m"));
            Assert.EndsWith("grpc-status: 4, grpc-message: context deadline exceeded", client.ReadToFields().Fields);
        }
        finally
        {
            files.Recover();
        }
    }

    [Fact]
    public async Task A_blocked_write_to_the_diagnostic_log_fails_only_its_own_check()
    {
        TimeSpan duration = TimeSpan.Zero;
        await using TestServer server = await TestServer.StartAsync(options => options with { LogStepDuration = () => duration });
        Assert.Equal(200, (await GetAsync(server, "/readyz")).Status);

        duration = TimeSpan.FromSeconds(7);

        Assert.Equal((503, "[-]log_output failed: log has made no progress for 7s\n\n"),
            await GetAsync(server, "/readyz/log_output"));
        Assert.Equal(200, (await GetAsync(server, "/readyz")).Status);
        Assert.Contains(server.Member.Verdict.Concerns, concern => concern is { Kind: ConcernKind.LogStalled, IsFault: false });
        Assert.Equal(200, (await GetAsync(server, "/livez")).Status);
        Assert.NotEqual("0", StalledSince(server, "log_output"));
        Assert.StartsWith("{\"health\":\"true\"", (await GetAsync(server, "/health")).Body);
    }

    private static string StalledSince(TestServer server, string part)
    {
        string row = $"quorate_stalled_since_seconds{{part=\"{part}\"}} ";
        return server.Metrics.ToString().Split('\n').Single(line => line.StartsWith(row, StringComparison.Ordinal))[row.Length..];
    }

    private static async Task<(int Status, string Body)> WaitForStatusAsync(TestServer server, string path, int status)
    {
        (int Status, string Body) answer = default;
        await Eventually.HoldsAsync(async () => (answer = await GetAsync(server, path)).Status == status, () => $"{answer}");
        return answer;
    }

    private static async Task<(int Status, string Body)> GetAsync(TestServer server, string path)
    {
        using HttpResponseMessage response = await server.Http.GetAsync(new Uri(path, UriKind.Relative));
        return ((int)response.StatusCode, await response.Content.ReadAsStringAsync());
    }
}
