using System.Net.Security;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// A TLS connection that reports if the server refuses the client's certificate. In TLS 1.3, the client's handshake ends before
/// the server checks the certificate. The refusal then arrives with the first read, and HTTP clients hide its reason.
/// </summary>
internal sealed class AlertAwareSslStream(Stream connection, Action<string> refused)
    : SslStream(new CertRefusalDetectingStream(connection))
{
    private static readonly TimeSpan s_noteTimeout = TimeSpan.FromSeconds(1);

    private volatile bool _hasAnswered;

    /// <summary>
    /// What <c>TlsClient.Register</c> has returned for this connection, if anything. It is disposed together with the stream.
    /// </summary>
    public IDisposable? Registration { get; set; }

    /// <summary>
    /// Closes a connection after this client has refused the server's certificate. The server may have refused the client's too.
    /// To be able to report that, this first reads until the server closes, for at most a second, and checks whether the last
    /// bytes were <c>CertRefusalDetectingStream.Note</c>.
    /// </summary>
    public async Task CloseRefusedAsync()
    {
        using var timeout = new CancellationTokenSource(s_noteTimeout);
        await InnerStream.CopyToAsync(Null, 256, timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (InnerStream is CertRefusalDetectingStream { IsRefused: true })
        {
            refused(TlsAlert.Describe(TlsAlert.BadCertificate));
        }

        await DisposeAsync().ConfigureAwait(false);
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            int count = await base.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
            _hasAnswered |= count > 0;
            return count;
        }
        catch (IOException error) when (AlertOf(error) is { } alert)
        {
            refused(TlsAlert.Describe(alert));
            throw new TlsAlertException(alert);
        }
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        _hasAnswered ? base.WriteAsync(buffer, cancellationToken) : WriteUnansweredAsync(buffer, cancellationToken);

    public override ValueTask DisposeAsync()
    {
        Registration?.Dispose();
        return base.DisposeAsync();
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            Registration?.Dispose();
        }

        base.Dispose(disposing);
    }

    /// <summary>
    /// Writes before the server has sent anything, and explains a failure. If the server has refused the certificate, a write can
    /// fail before a read has seen the alert, and would report only a broken pipe.
    /// </summary>
    private async ValueTask WriteUnansweredAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellation)
    {
        try
        {
            await base.WriteAsync(buffer, cancellation).ConfigureAwait(false);
        }
        catch (IOException) when (!_hasAnswered)
        {
            throw new IOException(
                "the member ended the connection without a response (does it expect another client certificate?)");
        }
    }

    private int? AlertOf(IOException error) => TlsAlert.CodeOf(error)
        ?? (InnerStream is CertRefusalDetectingStream { IsRefused: true } ? TlsAlert.BadCertificate : null);
}
