using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Protocol;
using static Quorate.Server.Tests.Security.ExternalCaMember;

namespace Quorate.Server.Tests.Security;

/// <summary>What becomes of running calls when a short-lived certificate expires.</summary>
[LinuxOnly]
public sealed class CertificateRenewalTests : IAsyncDisposable
{
    private readonly ExternalCaMember _member = new();

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Fact]
    public async Task A_watch_continues_only_for_a_caller_that_has_renewed_and_ends_with_its_CA()
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync("ann", "bob");
        (IAsyncStreamReader<WatchResponse> renewed, IAsyncStreamReader<WatchResponse> lapsed) = await InTimeAsync(async issue =>
        {
            IAsyncStreamReader<WatchResponse> first = await WatchAsync(issue("ann"), "ann");
            await GetAsync(_member.Connect(_member.Company.Issue("renewed", "CN=ann")), "ann");
            return (first, await WatchAsync(issue("bob"), "bob"));
        });

        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => lapsed.MoveNext())).StatusCode);
        await PutAsync(_member.Root, "ann");
        Assert.True(await renewed.MoveNext());

        File.WriteAllBytes(_member.ExternalFile, File.ReadAllBytes(new ExternalIssuer(_member.Folder, "other").CaFile));
        await Assert.ThrowsAsync<RpcException>(() => renewed.MoveNext());
    }

    [Fact]
    public async Task A_watch_with_notifications_learns_the_latest_revision_before_the_expiry_ends_it()
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync("ann");
        IAsyncStreamReader<WatchResponse> watch = await InTimeAsync(async issue =>
        {
            IAsyncStreamReader<WatchResponse> responses = await WatchAsync(issue("ann"), "ann", notifies: true);
            await PutAsync(_member.Root, "ann");
            await PutAsync(_member.Root, "other");
            return responses;
        });

        Assert.True(await watch.MoveNext());
        long changed = Assert.Single(watch.Current.Events).Kv.ModRevision;
        Assert.True(await watch.MoveNext());
        Assert.Equal((0, changed + 1), (watch.Current.Events.Count, watch.Current.Header.Revision));
    }

    [Fact]
    public async Task A_watch_with_notifications_learns_the_latest_revision_when_a_stop_begins()
    {
        await _member.StartAsync();
        IAsyncStreamReader<WatchResponse> watch = await WatchAsync(_member.Root, "idle", notifies: true);
        await PutAsync(_member.Root, "other");

        await _member.Server.NotifyBeforeStopAsync();

        Assert.True(await watch.MoveNext());
        Assert.Equal((0, 2), (watch.Current.Events.Count, watch.Current.Header.Revision));
    }

    [Fact]
    public async Task A_snapshot_finishes_after_the_expiry_but_the_other_calls_of_its_connection_do_not()
    {
        const int Values = 24;
        await _member.StartAsync();
        await _member.EnableAuthAsync("job");
        await _member.MakeAdministratorAsync("job");
        await Task.WhenAll(Enumerable.Range(0, Values).Select(number => PutAsync(_member.Root, $"{number}", 1 << 20)));
        (IAsyncStreamReader<SnapshotResponse> snapshot, Task withheld) = await InTimeAsync(async issue =>
        {
            GrpcChannel job = issue("job");
            IAsyncStreamReader<SnapshotResponse> parts = new Maintenance.MaintenanceClient(job).Snapshot(new()).ResponseStream;
            await parts.MoveNext();

            // The member waits for the request of this call, which the client could send at any time.
            Marshaller<byte[]> bytes = Marshallers.Create<byte[]>(message => message, message => message);
            var put = new Method<byte[], byte[]>(MethodType.ClientStreaming, "etcdserverpb.KV", "Put", bytes, bytes);
            AsyncDuplexStreamingCall<byte[], byte[]> call = job.CreateCallInvoker().AsyncDuplexStreamingCall(put, null, default);
            await GetAsync(job, "job");
            return (parts, call.ResponseStream.MoveNext());
        });

        await Assert.ThrowsAsync<RpcException>(() => withheld);

        Assert.DoesNotContain("successfully sent database snapshot", _member.Server.Log.Text);
        Assert.InRange(await snapshot.ReadAllAsync().Select(part => part.Blob.Length).AggregateAsync((sum, size) => sum + size),
            Values << 20, int.MaxValue);
    }

    [Fact]
    public async Task With_the_flags_of_etcd_alone_a_connection_outlasts_its_certificate()
    {
        await _member.StartAsync(isExternal: false, isTrusted: true);
        (GrpcChannel router, IAsyncStreamReader<WatchResponse> watch) = await InTimeAsync(async issue =>
        {
            GrpcChannel channel = issue("router");
            return (channel, await WatchAsync(channel, "a"));
        });
        var files = new ExternalIssuer.Files($"{_member.Folder}/router.crt", $"{_member.Folder}/router.key", default);
        await Eventually.HoldsAsync(
            async () => await Record.ExceptionAsync(() => _member.PostAsync(files, "/version", "")) is not null, () => "valid");

        await PutAsync(router, "a");

        Assert.True(await watch.MoveNext());
    }

    private Task<T> InTimeAsync<T>(Func<Func<string, GrpcChannel>, Task<T>> setUp) =>
        _member.InTimeAsync((issue, _) => setUp(issue));
}
