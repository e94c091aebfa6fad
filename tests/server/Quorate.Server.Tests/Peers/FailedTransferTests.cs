using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Server.Peers;
using Quorate.Server.Tests.Api;

namespace Quorate.Server.Tests.Peers;

/// <summary>The log says why the sender aborted a database transfer, even though HttpClient wraps the exception.</summary>
public sealed class FailedTransferTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_member_logs_the_reason_when_it_fails_to_send_its_database_to_a_peer(bool isSnapshot)
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        var logged = new TaskCompletionSource<object?>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using TestServer server = await TestServer.StartAsync(options => options with
        {
            Log = (_, message, fields) =>
            {
                if (message.StartsWith("failed to send", StringComparison.Ordinal))
                {
                    logged.TrySetResult(fields.Single(field => field.Key == "error").Value);
                }
            },
        });
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[1 << 20]) };
        async Task WriteAsync()
        {
            await server.Keys.PutAsync(put, cancellationToken: cancellation);
            (await server.Member.SnapshotAsync(cancellation)).Dispose();
        }

        // More than the buffers of a connection take.
        for (int count = 0; count < 16; count++)
        {
            await WriteAsync();
        }

        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        LongReadLimiter states = server.Member.Keyspace.OldStates;
        states.PageLimit = () => 0;
        states.Ended += (_, _) => ended.TrySetResult();
        using var receiver = new TcpListener(IPAddress.Loopback, 0);
        receiver.Start();
        string[] urls = [$"http://{receiver.LocalEndpoint}"];
        var handler = new SocketsHttpHandler { UseProxy = false, Expect100ContinueTimeout = TimeSpan.Zero };
        var transport = new PeerTransport(handler, TimeProvider.System);
        transport.Start(server.Member);
        if (isSnapshot)
        {
            transport.AddRemote(7, urls);
            var snapshot = new Snapshot(new SnapshotMetadata(1, 1, ConfState.Empty), default);
            transport.SendSnapshot(new Message { Type = MessageType.Snap, To = 7, Snapshot = snapshot },
                server.Member.Backend.BeginCopy());
        }
        else
        {
            _ = transport.SendCopyAsync(new ClusterMember(7, urls, "", [], false), "token", server.Member, false);
        }

        using TcpClient connection = await receiver.AcceptTcpClientAsync(cancellation);
        await connection.GetStream().ReadExactlyAsync(new byte[10_000], cancellation);
        await WriteAsync();
        await ended.Task.WaitAsync(cancellation);
        _ = connection.GetStream().CopyToAsync(Stream.Null, cancellation);

        object? reason = await logged.Task.WaitAsync(cancellation);
        await transport.StopAsync();
        Assert.StartsWith("the receiver is too slow", (string?)reason);
    }
}
