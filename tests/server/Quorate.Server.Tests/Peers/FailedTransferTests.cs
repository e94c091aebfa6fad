using System.Net;
using System.Net.Sockets;
using System.Reflection;
using Quorate.Raft;
using Quorate.Server.Membership;
using Quorate.Server.Peers;
using Quorate.Server.Replication;
using Quorate.Server.Tests.Api;
using Quorate.Storage.Files;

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
            Files = DispatchProxy.Create<IFileSystem, OverdrawnDisk>(),
            Log = (_, message, fields) =>
            {
                if (message.StartsWith("failed to send", StringComparison.Ordinal))
                {
                    logged.TrySetResult(fields.Single(field => field.Key == "error").Value);
                }
            },
        });
        using var receiver = new TcpListener(IPAddress.Loopback, 0);
        receiver.Start();
        string[] urls = [$"http://{receiver.LocalEndpoint}"];
        var handler = new SocketsHttpHandler { UseProxy = false, Expect100ContinueTimeout = TimeSpan.Zero };
        var transport = new PeerTransport(handler, TimeProvider.System);
        transport.Start((IPeerHandler)server.Member);
        if (isSnapshot)
        {
            transport.AddRemote(7, urls);
            var snapshot = new Snapshot(new SnapshotMetadata(1, 1, ConfState.Empty), default);
            transport.SendSnapshot(new Message { Type = MessageType.Snap, To = 7, Snapshot = snapshot },
                server.Member.Backend.BeginCopy());
        }
        else
        {
            await transport.SendCopyAsync(new ClusterMember(7, urls, "", [], false), "token", server.Member, false);
        }

        object? reason = await logged.Task.WaitAsync(cancellation);
        await transport.StopAsync();
        Assert.StartsWith("the receiver is too slow", (string?)reason);
    }

    /// <summary>
    /// A file system that reports negative free space. A member aborts a database transfer when concurrent writes use up too much
    /// of its free space. With this file system, it aborts even without any writes.
    /// </summary>
    public class OverdrawnDisk : DispatchProxy
    {
        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
            targetMethod!.Name == nameof(IFileSystem.FreeSpace) ? -(1L << 30)
            : targetMethod.Invoke(LocalFileSystem.Instance, BindingFlags.DoNotWrapExceptions, null, args, null);
    }
}
