using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client.Tests;

/// <summary>
/// Old versions of etcd can send a progress notification for a revision before that revision's events (spec 02 §7.5).
/// </summary>
public sealed class EarlyProgressTests
{
    private const long Listed = 5;
    private const long Written = 6;

    [Theory]
    [InlineData("3.4.23", false)]
    [InlineData("3.5.7", true)]
    public async Task EtcdCache_waits_for_a_watch_event_that_was_overtaken_by_a_progress_notification(
        string version, bool isDelete)
    {
        var change = new Event
        {
            Type = isDelete ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
            Kv = Pair("new", Written),
        };
        var keys = new Keys(hasNewerKey: !isDelete, count: isDelete ? 0 : 1);
        Assert.Equal(isDelete ? null : "new", await ReadAsync(version, keys, new Watches(change)));
    }

    [Theory]
    [InlineData("3.4.23", true)]
    [InlineData("3.4.25", false)]
    [InlineData("3.7.0-rc.1", false)]
    public async Task EtcdCache_checks_for_missing_events_after_a_progress_notification_only_on_old_etcd_versions(
        string version, bool isChecked)
    {
        var keys = new Keys(hasNewerKey: false, count: 1);
        Assert.Equal("old", await ReadAsync(version, keys, new Watches(change: null)));
        Assert.Equal(isChecked, keys.WasAsked);
    }

    [Fact]
    public async Task EtcdCache_does_not_trust_a_report_that_may_be_older_than_its_watch() => Assert.Equal("new", await ReadAsync(
        "3.7.1", new Keys(hasNewerKey: true, count: 1), new Watches(new() { Kv = Pair("new", Written) }, confirmedAt: Written)));

    [Fact]
    public async Task EtcdCache_advances_behind_a_proxy_that_reports_no_progress() =>
        Assert.Equal("old", await ReadAsync("3.7.1", new Keys(hasNewerKey: false, count: 1), new Watches(null, isProxy: true)));

    private static async Task<string?> ReadAsync(string version, Keys keys, Watches watches)
    {
        await using FakeServer server = await FakeServer.StartAsync(keys, watches, new Statuses(version));
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [server.Endpoint],
            CallTimeout = TimeSpan.FromSeconds(60),
            ConnectTimeout = TimeSpan.FromSeconds(60),
        });
        await using EtcdCache cache = await client.OpenCacheAsync(KeyRange.Prefix("k"));
        return (await cache.AtLeastAsync(Written)).Get("k")?.ValueText;
    }

    private static ResponseHeader At(long revision) => new() { Revision = revision };

    private static KeyValue Pair(string value, long revision) =>
        new() { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFromUtf8(value), ModRevision = revision };

    private sealed class Keys(bool hasNewerKey, long count) : KV.KVBase
    {
        public bool WasAsked { get; private set; }

        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            Task.FromResult(new RangeResponse { Header = At(Listed), Kvs = { Pair("old", Listed) } });

        public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            WasAsked = true;
            return Task.FromResult(new TxnResponse
            {
                Header = At(Written),
                Succeeded = !hasNewerKey,
                Responses = { new ResponseOp { ResponseRange = new RangeResponse { Count = count } } },
            });
        }
    }

    /// <summary>
    /// A fake Watch service that answers each progress request at once, but delays the given watch event until the third progress
    /// request.
    /// </summary>
    private sealed class Watches(Event? change, long confirmedAt = Listed, bool isProxy = false) : Watch.WatchBase
    {
        public override async Task Watch(IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> responses,
            ServerCallContext context)
        {
            await requests.MoveNext(context.CancellationToken);
            long id = isProxy ? 0 : requests.Current.CreateRequest.WatchId;
            await responses.WriteAsync(new WatchResponse { Created = true, WatchId = id, Header = At(confirmedAt) });
            await Task.Delay(isProxy ? Timeout.Infinite : 0, context.CancellationToken);
            for (int asked = 1; await requests.MoveNext(context.CancellationToken); asked++)
            {
                await responses.WriteAsync(new WatchResponse { WatchId = -1, Header = At(Written) });
                if (asked == 3 && change is not null)
                {
                    await responses.WriteAsync(new WatchResponse { WatchId = id, Header = At(Written), Events = { change } });
                }
            }
        }
    }

    private sealed class Statuses(string version) : Maintenance.MaintenanceBase
    {
        public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context) =>
            Task.FromResult(new StatusResponse { Version = version });
    }
}
