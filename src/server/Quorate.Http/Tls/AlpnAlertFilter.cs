using System.IO.Pipelines;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>Drops the TLS alert "no application protocol", so that the client sees only a closed connection.</summary>
/// <remarks>
/// grpc-dotnet reports an alert as INTERNAL, but a closed connection as UNAVAILABLE, which invites a retry. Refusing HTTP/2
/// only after the handshake would not do: by then, HAProxy and nginx have sent a request, and do not repeat it.
/// </remarks>
internal sealed class AlpnAlertFilter(IDuplexPipe transport) : PipeWriter, IDuplexPipe
{
    private const byte AlertRecord = 0x15;

    public PipeReader Input => transport.Input;

    public PipeWriter Output => this;

    public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken) =>
        source.Span is [AlertRecord, _, _, 0, 2, _, TlsAlert.NoApplicationProtocol] ? default
            : transport.Output.WriteAsync(source, cancellationToken);

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken) =>
        transport.Output.FlushAsync(cancellationToken);

    public override Memory<byte> GetMemory(int sizeHint) => transport.Output.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint) => transport.Output.GetSpan(sizeHint);

    public override void Advance(int bytes) => transport.Output.Advance(bytes);

    public override void CancelPendingFlush() => transport.Output.CancelPendingFlush();

    public override void Complete(Exception? exception) => transport.Output.Complete(exception);
}
