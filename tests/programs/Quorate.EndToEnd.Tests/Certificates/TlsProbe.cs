using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Quorate.Transport.Tls;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>
/// A port that shows one certificate and notes whether a caller continues behind the handshake. It understands nothing of what he
/// says then.
/// </summary>
public sealed class TlsProbe : IAsyncDisposable
{
    private readonly TcpListener _listener;
    private readonly CertificatePair _pair;
    private readonly CancellationTokenSource _ending = new();
    private readonly Task _serving;
    private readonly TaskCompletionSource<bool> _outcome = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _refusals;

    /// <param name="refusals">So many callers must go away before that counts as a refusal: one may have lost his
    /// patience.</param>
    public TlsProbe(IPAddress address, string certFile, string keyFile, int refusals = 1)
    {
        _refusals = refusals;
        _pair = new CertificatePair(certFile, keyFile);
        _pair.Read();
        _listener = new TcpListener(address, 0);
        _listener.Start();
        _serving = ServeAsync();
    }

    public IPEndPoint Address => (IPEndPoint)_listener.LocalEndpoint;

    public string Url => $"https://{Address}";

    /// <summary>Whether callers accept the certificate.</summary>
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
                // The test is over, or the caller has gone.
            }
        }
    }

    private async Task AnswerAsync(Socket caller)
    {
        try
        {
            await using var stream = new SslStream(new NetworkStream(caller, ownsSocket: true));
            await stream.AuthenticateAsServerAsync(new SslServerAuthenticationOptions
            {
                ServerCertificateContext = _pair.Read(),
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
            // The test is over.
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
