using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Protocol;
using static Quorate.Server.Tests.Security.ExternalCaMember;

namespace Quorate.Server.Tests.Security;

/// <summary>A .NET client's ping is still on its way when the member closes the connection gracefully.</summary>
[LinuxOnly]
public sealed class SlowLinkTests : IAsyncDisposable
{
    private const int Size = 1 << 20;

    private readonly ExternalCaMember _member = new();

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_snapshot_outlasts_a_shutdown_and_the_notice_of_an_expiry(bool stops)
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync("job");
        await _member.MakeAdministratorAsync("job");
        await PutAsync(_member.Root, "large", Size);
        IAsyncStreamReader<SnapshotResponse> parts = await _member.InTimeAsync(async (_, end) =>
        {
            GrpcChannel job = _member.Connect(_member.Company.Issue("job", "CN=job", stops ? null : end - DateTime.UtcNow),
                connection => new PingDelayingStream(connection));
            AsyncServerStreamingCall<SnapshotResponse> call = new Maintenance.MaintenanceClient(job).Snapshot(new());
            await call.ResponseHeadersAsync;
            return call.ResponseStream;
        });

        Task stopped = stops ? _member.StopAsync() : Task.CompletedTask;

        Assert.InRange(await parts.ReadAllAsync().Select(part => part.Blob.Length).AggregateAsync((sum, size) => sum + size),
            Size, int.MaxValue);
        await stopped;
    }

    /// <summary>
    /// Holds back the client's first ping, and all that follows it, until the member has sent two GOAWAY frames or pings. Without
    /// the window updates, the response cannot end before that.
    /// </summary>
    private sealed class PingDelayingStream(Stream inner) : Stream
    {
        private static readonly byte[] s_ping = [0, 0, 8, 6, 0, 0, 0, 0, 0];
        private static readonly byte[] s_goAway = [0, 0, 8, 7, 0, 0, 0, 0, 0];

        private readonly List<byte> _received = [];
        private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override bool CanRead => true;

        public override bool CanWrite => true;

        public override bool CanSeek => false;

        public override long Length => throw new NotSupportedException();

        public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            int count = await inner.ReadAsync(buffer, cancellationToken);
            if (!_released.Task.IsCompleted)
            {
                _received.AddRange(buffer.Span[..count]);
                ReadOnlySpan<byte> all = _received.ToArray();
                if (all.Count(s_ping) + all.Count(s_goAway) >= 2)
                {
                    _released.SetResult();
                }
            }

            return count;
        }

        public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            int ping = buffer.Span.IndexOf(s_ping);
            if (ping >= 0)
            {
                await inner.WriteAsync(buffer[..ping], cancellationToken);
                await _released.Task.WaitAsync(cancellationToken);
            }

            await inner.WriteAsync(buffer[Math.Max(ping, 0)..], cancellationToken);
        }

        public override void Flush() => inner.Flush();

        public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
            inner.Dispose();
            base.Dispose(disposing);
        }
    }
}
