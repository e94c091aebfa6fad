using System.Collections.Concurrent;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>Keeps collecting the serial numbers of the certificates that members present on their two ports.</summary>
internal sealed class SerialNumbers : IAsyncDisposable
{
    private readonly PeriodicTimer _timer = new(TimeSpan.FromMilliseconds(520));
    private readonly Dictionary<Uri, ConcurrentBag<string>> _seen;
    private readonly Task _collector;

    public SerialNumbers(IEnumerable<ClusterMember> members)
    {
        _seen = members.SelectMany(member => (string[])[member.Host.ClientUrl, member.Host.PeerUrl])
            .ToDictionary(url => new Uri(url), _ => new ConcurrentBag<string>());
        _collector = Task.Run(CollectAsync);
    }

    private IEnumerable<int> Counts => _seen.Values.Select(serials => serials.Distinct().Count());

    /// <summary>Waits until each port has presented this many different certificates.</summary>
    public Task ReachAsync(int count) => Eventually.HoldsAsync(() => Task.FromResult(Counts.Min() >= count),
        () => $"certificates on each port: {string.Join(' ', Counts)}", seconds: 240);

    public async ValueTask DisposeAsync()
    {
        _timer.Dispose();
        await _collector;
    }

    private async Task CollectAsync()
    {
        while (await _timer.WaitForNextTickAsync())
        {
            await Task.WhenAll(_seen.Keys.Select(ProbeAsync));
        }
    }

    private async Task ProbeAsync(Uri url)
    {
        using var socket = new TcpClient();
        await socket.ConnectAsync(url.Host, url.Port);
        await using var tls = new SslStream(socket.GetStream(), leaveInnerStreamOpen: false, (_, certificate, _, _) =>
        {
            _seen[url].Add(certificate!.GetSerialNumberString());
            return false;
        });
        try
        {
            await tls.AuthenticateAsClientAsync(url.Host).WaitAsync(TimeSpan.FromMinutes(1));
        }
        catch (Exception error) when (error is AuthenticationException or IOException)
        {
            // The probe ends each handshake once it has seen the certificate.
        }
    }
}
