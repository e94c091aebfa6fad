using System.Collections.Immutable;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Quorate.Http.Callers;

/// <summary>
/// The client of a connection whose certificate was verified. It takes the place of the connection's TLS feature, and so reaches
/// each request, whichever protocol carries it. It is thread-safe.
/// </summary>
/// <param name="tls">Null for a call that the member makes on the client's behalf, without its certificate.</param>
internal sealed class VerifiedCaller(ITlsConnectionFeature? tls, CallerStanding standing) : ITlsConnectionFeature
{
    private ImmutableList<(ServerCallContext Call, Task Ended)> _finishing = [];
    private CancellationTokenSource _expiryNotice = new();

    /// <summary>It changes if the CAs do.</summary>
    public CallerStanding Standing { get; set; } = standing;

    /// <summary>Null unless Quorate's HTTP/2 server has the connection.</summary>
    public IRunningCalls? Http2 { get; set; }

    /// <summary>The running calls that may outlast the certificate.</summary>
    public ImmutableList<(ServerCallContext Call, Task Ended)> Finishing => _finishing.RemoveAll(each => each.Ended.IsCompleted);

    /// <summary>Cancelled and replaced shortly before each expiry that ends the calls unless the caller has renewed.</summary>
    public CancellationToken ExpiryNotice => Volatile.Read(ref _expiryNotice).Token;

    public X509Certificate2? ClientCertificate
    {
        get => tls?.ClientCertificate;
        set => throw new NotSupportedException();
    }

    /// <summary>Returns null if the client has shown no certificate.</summary>
    public static VerifiedCaller? Of(IFeatureCollection features) => features.Get<ITlsConnectionFeature>() as VerifiedCaller;

    public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) =>
        Task.FromResult(ClientCertificate);

    public Task GiveExpiryNoticeAsync() => Interlocked.Exchange(ref _expiryNotice, new()).CancelAsync();

    /// <summary>Lets a call finish even if the certificate expires meanwhile. The call must be authorised, and finite.</summary>
    public void LetFinish(ServerCallContext call, Task ended) =>
        ImmutableInterlocked.Update(ref _finishing, all => all.RemoveAll(each => each.Ended.IsCompleted).Add((call, ended)));
}
