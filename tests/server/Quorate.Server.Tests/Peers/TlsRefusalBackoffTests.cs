using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Quorate.Protocol.Transport.Tls;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class TlsRefusalBackoffTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly TlsRefusalBackoff _backoff;

    public TlsRefusalBackoffTests() => _backoff = new TlsRefusalBackoff(_time);

    [Fact]
    public void Only_refusals_of_TLS_start_the_backoff_and_a_stop_of_the_peer_ends_it()
    {
        Exception[] errors =
        [
            new IOException(), new OperationCanceledException(), new SocketException((int)SocketError.ConnectionReset),
            new TlsAlertException(TlsAlert.BadCertificate), new SocketException((int)SocketError.ConnectionRefused),
        ];

        Assert.Equal([false, false, false, true, false], Array.ConvertAll(errors, IsActiveAfterMany));
    }

    [Theory]
    [InlineData(false, 4000)]
    [InlineData(true, 100)]
    public async Task A_pause_ends_after_four_seconds_or_with_the_next_step_after_a_reset(bool isReset, int milliseconds)
    {
        IsActiveAfterMany(new TlsAlertException(TlsAlert.BadCertificate));
        Task pause = _backoff.WaitAsync(TimeSpan.FromMilliseconds(100), TestContext.Current.CancellationToken);
        Assert.False(pause.IsCompleted);
        if (isReset)
        {
            _backoff.Reset();
        }

        _time.Advance(TimeSpan.FromMilliseconds(milliseconds));

        await Eventually.HoldsAsync(() => pause.IsCompletedSuccessfully);
    }

    private bool IsActiveAfterMany(Exception error)
    {
        for (int dial = 0; dial < 100; dial++)
        {
            _backoff.NoteFailure(new HttpRequestException("failed", error));
        }

        return _backoff.IsActive;
    }
}
