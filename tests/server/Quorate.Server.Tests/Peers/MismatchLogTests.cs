using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Http;
using Quorate.Protocol.Transport;
using Quorate.Server.Peers;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Peers;

/// <summary>
/// Tests the log lines about a mismatch of member IDs or cluster IDs. Operators' startup scripts search for these lines to detect
/// a stale data directory (spec 06 §13).
/// </summary>
public sealed class MismatchLogTests : IAsyncDisposable
{
    private readonly RecordedLog _log = new();
    private readonly PeerTransport _transport =
        new(new SocketsHttpHandler { ConnectCallback = ConnectAsync }, TimeProvider.System);
    private readonly VirtualMember _machine;

    public MismatchLogTests()
    {
        var cluster = new VirtualCluster("a");
        _machine = cluster[0];
        _machine.Adjust = options => options with { Log = _log.Log.Write };
        _machine.Start();
        _transport.Start(_machine.Running);
    }

    public async ValueTask DisposeAsync()
    {
        await _transport.StopAsync();
        _log.Dispose();
    }

    [Fact]
    public async Task A_peer_request_addressed_to_another_member_id_is_logged_as_an_ID_mismatch()
    {
        _transport.AddPeer(5, ["unix://nowhere"]);
        var call = new DefaultHttpContext { Request = { Method = "GET", Path = "/raft/stream/message/5" } };
        call.Request.Headers["X-Etcd-Cluster-ID"] = _machine.Running.ClusterId.ToString("x");
        call.Request.Headers["X-Server-Version"] = "3.5.0";
        call.Request.Headers["X-Raft-To"] = "77";

        await new PeerEndpoints(_machine.Running, _machine.Running, _transport).HandleAsync(call);

        Assert.Equal(412, call.Response.StatusCode);
        await _log.LineAsync("\"msg\":\"ignored streaming request; ID mismatch\"",
            "\"remote-peer-id-header\":\"77\",\"remote-peer-id-from\":\"5\"");
    }

    [Fact]
    public async Task A_peer_of_another_cluster_is_logged_with_etcds_cluster_ID_mismatch_messages()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        _transport.AddPeer(5, [$"http://{listener.LocalEndpoint}"]);

        using Socket peer = await listener.AcceptSocketAsync();
        await peer.SendAsync("HTTP/1.1 412 No\r\nX-Etcd-Cluster-ID: abc\r\nContent-Length: 0\r\n\r\n"u8.ToArray());

        await _log.LineAsync("\"msg\":\"request sent was ignored by remote peer due to cluster ID mismatch\"",
            "\"remote-peer-cluster-id\":\"abc\"", "\"error\":\"cluster ID mismatch\"");
        await _log.LineAsync("\"level\":\"error\"", "\"msg\":\"request sent was ignored due to cluster ID mismatch\","
            + "\"remote-peer-id\":\"5\",\"remote-peer-cluster-id\":\"abc\","
            + $"\"local-member-cluster-id\":\"{_machine.Running.ClusterId:x}\"}}");
    }

    private static ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellation) =>
        BlockingSocketStream.ConnectAsync(Dialer.Default, context.DnsEndPoint, context.InitialRequestMessage, cancellation);
}
