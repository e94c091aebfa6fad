using Quorate.Protocol.Transport;

namespace Quorate.Server.Peers;

/// <summary>The body of a request with a time limit for each read, as on etcd's peer listeners (spec 04 §2).</summary>
internal sealed class ReadTimeoutStream(Stream body, TimeSpan limit) : AsyncReadOnlyStream
{
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        using var silence = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        silence.CancelAfter(limit);
        try
        {
            return await body.ReadAsync(buffer, silence.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException("i/o timeout");
        }
    }
}
