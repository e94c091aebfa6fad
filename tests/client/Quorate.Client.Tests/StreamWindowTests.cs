using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

public sealed class StreamWindowTests
{
    [Fact]
    public async Task A_member_can_send_a_large_value_without_waiting_for_a_window_update()
    {
        var member = new Sender();
        await using FakeServer server = await FakeServer.StartAsync(member);
        await using EtcdClient client = Patient.Client(server.Endpoint);
        CancellationToken cancellation = TestContext.Current.CancellationToken;

        using IDisposable unread = await client.OpenAsync((calls, options) =>
            new Maintenance.MaintenanceClient(calls).Snapshot(new SnapshotRequest(), options), cancellation);

        await member.Sent.Task.WaitAsync(TimeSpan.FromSeconds(30), cancellation);
    }

    private sealed class Sender : Maintenance.MaintenanceBase
    {
        public TaskCompletionSource Sent { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override async Task Snapshot(SnapshotRequest request, IServerStreamWriter<SnapshotResponse> responseStream,
            ServerCallContext context)
        {
            await responseStream.WriteAsync(new SnapshotResponse { Blob = ByteString.CopyFrom(new byte[1536 * 1024]) });
            Sent.SetResult();
        }
    }
}
