using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>
/// A TLS server that presents one certificate and records whether a client accepts the certificate. Sending data after the
/// handshake counts as acceptance.
/// </summary>
public sealed class TlsProbe : IAsyncDisposable
{
    private readonly TcpListener _listener;
    private readonly SslStreamCertificateContext _certificate;
    private readonly CancellationTokenSource _ending = new();
    private readonly Task _serving;
    private readonly TaskCompletionSource<bool> _outcome = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _refusals;

    /// <param name="refusals">
    /// How many clients must disconnect without sending data before the certificate counts as rejected. A single disconnect may
    /// just be a timeout.
    /// </param>
    public TlsProbe(IPAddress address, CertificateKind kind, int refusals = 1)
    {
        _refusals = refusals;
        _certificate = kind.Context;
        _listener = new TcpListener(address, 0);
        _listener.Server.NoDelay = true;
        _listener.Start();
        _serving = ServeAsync();
    }

    public IPEndPoint Address => (IPEndPoint)_listener.LocalEndpoint;

    public string Url => $"https://{Address}";

    /// <summary>Waits for a client, and returns whether it accepted the certificate.</summary>
    public Task<bool> IsAcceptedAsync() => _outcome.Task.WaitAsync(TimeSpan.FromSeconds(60));

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        _listener.Dispose();
        await _serving;
        _ending.Dispose();
    }

    private async Task ServeAsync()
    {
        while (!_ending.IsCancellationRequested)
        {
            try
            {
                Socket caller = await _listener.AcceptSocketAsync(_ending.Token);
                _ = AnswerAsync(caller);
            }
            catch (Exception error) when (error is OperationCanceledException or SocketException or ObjectDisposedException)
            {
                // The test has ended, or the client has disconnected.
            }
        }
    }

    private async Task AnswerAsync(Socket caller)
    {
        // A member redials its peers many times a second, and those handshakes would slow down the ones that count.
        if (_outcome.Task.IsCompleted)
        {
            caller.Dispose();
            return;
        }

        try
        {
            await using var stream = new SslStream(new NetworkStream(caller, ownsSocket: true));
            await stream.AuthenticateAsServerAsync(new SslServerAuthenticationOptions
            {
                ServerCertificateContext = _certificate,
                EncryptionPolicy = CertificateKind.AnyStrength,
                ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11],
            }, _ending.Token);
            Note(await stream.ReadAsync(new byte[1], _ending.Token) == 1);
        }
        catch (Exception error) when (error is AuthenticationException or IOException)
        {
            Note(isAccepted: false);
        }
        catch (OperationCanceledException)
        {
            // The test has ended.
        }
    }

    private void Note(bool isAccepted)
    {
        if (isAccepted || Interlocked.Decrement(ref _refusals) <= 0)
        {
            _outcome.TrySetResult(isAccepted);
        }
    }
}
