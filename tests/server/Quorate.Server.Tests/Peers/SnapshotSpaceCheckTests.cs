using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;
using Quorate.Raft.Messages;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

/// <summary>A member with 1 MB of free space is sent a database of 2 MB.</summary>
public sealed class SnapshotSpaceCheckTests : IAsyncDisposable
{
    private const int Size = 2_000_000;

    private readonly VirtualMember _machine = VirtualCluster.Started("a")[0];
    private readonly FakeTimeProvider _time = new();
    private readonly MemoryStream _response = new();
    private readonly PeerTransport _transport;

    public SnapshotSpaceCheckTests()
    {
        _transport = new PeerTransport(new SocketsHttpHandler(), _time);
        _transport.Start(_machine.Running);
        _machine.Disk.Capacity = _machine.Disk.Used + (Size / 2);
    }

    public async ValueTask DisposeAsync() => await _transport.StopAsync();

    [Fact]
    public async Task A_database_that_does_not_fit_is_refused_before_its_transfer_but_not_forever()
    {
        Assert.Equal(507, await PostAsync(PeerEndpoints.PagesPath, []));
        string reason = Assert.Single(_transport.Transfers);
        Assert.Contains("needs at least 2.0 MB, and /data/member/snap has 1.0 MB free", reason, StringComparison.Ordinal);
        Assert.Equal(reason, Encoding.UTF8.GetString(_response.ToArray()).Trim());

        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(204, await PostAsync(PeerEndpoints.PagesPath, []));
    }

    [Fact]
    public async Task A_database_of_unknown_size_that_has_filled_the_disk_is_refused_until_there_is_more_room()
    {
        var snapshot = new Snapshot(new SnapshotMetadata(1, 1, ConfState.Empty), default);
        var message = new Message { Type = MessageType.Snap, From = 5, To = _machine.Running.Id, Snapshot = snapshot };
        byte[] body = [.. PeerTransport.EncodeWithLength(message).Span, .. new byte[Size]];
        Assert.Equal(500, await PostAsync("/raft/snapshot", body));
        Assert.Equal(507, await PostAsync("/raft/snapshot", body));
        _time.Advance(TimeSpan.FromMinutes(5));
        Assert.Equal(507, await PostAsync("/raft/snapshot", body));

        _machine.Disk.Capacity += 20_000_000;
        Assert.Equal(204, await PostAsync("/raft/snapshot", body));
        Assert.Empty(_transport.Transfers);
    }

    [Fact]
    public async Task A_received_database_may_use_the_reserve()
    {
        _machine.Disk.Capacity = _machine.Disk.Used + (40 << 20);
        _machine.Running.Options.Disk!.Update(size: 0, freePages: 0);
        _machine.Disk.Capacity = _machine.Disk.Used + (Size / 2);
        var snapshot = new Snapshot(new SnapshotMetadata(1, 1, ConfState.Empty), default);
        var message = new Message { Type = MessageType.Snap, From = 5, To = _machine.Running.Id, Snapshot = snapshot };
        byte[] body = [.. PeerTransport.EncodeWithLength(message).Span, .. new byte[Size]];

        Assert.Equal(204, await PostAsync(PeerEndpoints.PagesPath, []));
        Assert.Equal(204, await PostAsync("/raft/snapshot", body));
    }

    private async Task<int> PostAsync(string path, byte[] body)
    {
        var call = new DefaultHttpContext
        {
            Request = { Method = "POST", Path = path, Body = new MemoryStream(body) },
            Response = { Body = _response },
        };
        call.Request.Headers[PeerHeaders.ClusterId] = _machine.Running.ClusterId.ToString("x");
        call.Request.Headers["X-Server-Version"] = "3.5.0";
        call.Request.Headers[PeerHeaders.RaftTo] = _machine.Running.Id.ToString("x");
        call.Request.Headers[SnapshotPreCopyHeader.Header] = new SnapshotPreCopyHeader(1, 0, 0, Size).ToString();
        await new PeerEndpoints(_machine.Running, _machine.Running, _transport).HandleAsync(call);
        return call.Response.StatusCode;
    }
}
