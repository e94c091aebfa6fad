using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;

namespace Quorate.Server.Tests.Api;

public sealed class StalledSnapshotTests
{
    [Fact]
    public async Task Snapshots_that_nobody_reads_are_ended_and_logged_before_they_fill_the_quota()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await using TestServer server = await TestServer.StartAsync(options => options with { QuotaBackendBytes = 12 << 20 });
        var time = new FakeTimeProvider();
        server.Member.Keyspace.OldStates.Time = time;
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[1 << 20]) };
        var snapshots = new List<AsyncServerStreamingCall<SnapshotResponse>>();
        for (int round = 0; round < 30; round++)
        {
            long revision = (await server.Keys.PutAsync(put, cancellationToken: cancellation)).Header.Revision;
            await server.Keys.CompactAsync(new() { Revision = revision, Physical = true }, cancellationToken: cancellation);
            snapshots.Add(new Maintenance.MaintenanceClient(server.Channel).Snapshot(new(), cancellationToken: cancellation));
            Assert.True(await snapshots[^1].ResponseStream.MoveNext(cancellation));
            time.Advance(LongReadLimiter.Interval);
        }

        Assert.Contains(server.Lines, line => line.Fields.Contains(("holder", "snapshot for a client")));
        await Assert.ThrowsAsync<RpcException>(async () =>
            await snapshots[0].ResponseStream.ReadAllAsync(cancellation).CountAsync(cancellation));
        Assert.Equal(32, (await snapshots[^1].ResponseStream.ReadAllAsync(cancellation).LastAsync(cancellation)).Blob.Length);
        snapshots.ForEach(snapshot => snapshot.Dispose());
    }
}
