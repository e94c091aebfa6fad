using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Client;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Api;
using Quorate.Proxy.Hosting;
using Quorate.Proxy.Metrics;
using Quorate.Proxy.Watching;
using Quorate.Server.Hosting;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>The lists of quiet watches, from the proxy's watch service to a member over TCP, and on to its client.</summary>
public sealed class ProxiedQuietWatchTests : IDisposable
{
    private const int Ranges = 10;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(4);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-quiet-");
    private readonly FakeTimeProvider _time = new();
    private readonly WatchResponseRecorder _upstream = new();

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task One_request_advances_all_idle_ranges_and_the_client_learns_that_before_its_stream_ends()
    {
        await using EtcdServer member = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            DataDirectory = _directory.FullName,
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
            Flags = { ["unsafe-no-fsync"] = "true" },
        });
        await using EtcdClient members = new UpstreamSettings(Patient.Options with
        {
            Endpoints = [member.ClientUrls[0]],
            TimeProvider = _time,
            Interceptors = [_upstream],
        }).CreateClient(UpstreamWindowSizes.Narrow);
        var watches = new WatchProxy(new Upstream(members, new Accounts()),
            new SharedWatches(new ProxyMetrics()) { Time = _time }, new RequireLeaderEnforcer(members, Supervisor.Default));
        await using FakeServer proxy = await FakeServer.StartAsync(watches);
        await using EtcdClient client = Patient.Client(proxy.Endpoint), direct = Patient.Client(member.ClientUrls[0]);
        (AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call, _) = await client.Connection
            .OpenAsync((calls, options) => new Watch.WatchClient(calls).Watch(options), TestContext.Current.CancellationToken);
        for (int id = 1; id <= Ranges; id++)
        {
            await call.RequestStream.WriteAsync(
                new() { CreateRequest = new() { Key = Bytes($"{id}"), WatchId = id, ProgressNotify = true } });
            Assert.True(await call.ResponseStream.MoveNext());
            await Eventually.HoldsAsync(() => _upstream.Handled.Count(each => each is { Created: true, WatchId: > 0 }) == id);

            // The first range is due a little before the others.
            _time.Advance(id == 1 ? s_interval / 8 : TimeSpan.Zero);
        }

        await direct.PutAsync("2", "");
        await direct.PutAsync("other", "");
        long last = await direct.PutAsync("3", "");
        Assert.True(await call.ResponseStream.MoveNext() && await call.ResponseStream.MoveNext());

        _time.Advance(s_interval * 7 / 8);
        await Eventually.HoldsAsync(() => _upstream.Handled.Any(each => each.WatchId == QuietWatches.ResponseId));
        await watches.EndStreamsAsync();

        List<(long Id, long Revision)> notices = [];
        RpcException end = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            await foreach (WatchResponse notice in call.ResponseStream.ReadAllAsync())
            {
                notices.Add((notice.WatchId, notice.Header.Revision));
            }
        });
        Assert.Equal(StatusCode.Unavailable, end.StatusCode);
        Assert.Equal(Enumerable.Range(1, Ranges).Where(id => id != 3).Select(id => ((long)id, last)), notices.Order());
        Assert.Single(_upstream.Handled, each => each.WatchId == QuietWatches.ResponseId);
    }
}
