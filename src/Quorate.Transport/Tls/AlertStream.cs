using System.Net.Security;

namespace Quorate.Transport.Tls;

/// <summary>
/// A TLS connection that reports if the server refuses the client's certificate. In TLS 1.3, the client's handshake ends before
/// the server checks the certificate. The refusal then arrives with the first read, and HTTP clients hide its reason.
/// </summary>
internal sealed class AlertStream(Stream connection, Action<string> refused) : SslStream(new RefusalNoteStream(connection))
{
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            return await base.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        catch (IOException error) when (AlertOf(error) is { } alert)
        {
            refused(alert);
            throw new IOException(alert);
        }
    }

    private string? AlertOf(IOException error) => TlsAlert.Of(error)
        ?? (InnerStream is RefusalNoteStream { IsRefused: true } ? "remote error: tls: bad certificate" : null);
}
