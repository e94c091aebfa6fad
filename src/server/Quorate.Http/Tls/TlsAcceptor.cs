using System.IO.Pipelines;
using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Quorate.Diagnostics.Logging;
using Quorate.Http.Listening;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// Performs the TLS handshake of incoming connections, refuses unauthorised ones, and logs the reason (spec 06 §10.2).
/// </summary>
/// <param name="side">
/// "client" or "peer", for the log. With "peer", repeated warnings are limited, a refused caller gets a note that says so, no
/// connection ends with its certificate, and those of members that hold the cluster secret are never aborted.
/// </param>
/// <param name="checksAddress">Whether a certificate must be valid for the address from which its owner connects (§10.3).</param>
internal sealed class TlsAcceptor(TlsFiles tls, string side, bool checksAddress, EtcdLog log)
{
    private static readonly TimeSpan s_handshakeTime = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_lingerTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_drainTime = TimeSpan.FromSeconds(10);
    private static readonly PeerAddressCheck s_addressRule = new();

    private readonly IReadOnlyList<TlsCipherSuite> _suites = CipherSuiteNames.Parse(tls.CipherSuites);
    private readonly RejectionLogLimiter _repeated = new(TimeProvider.System);

    /// <summary>Whether the listener refuses HTTP/2 on purpose, so that attempts at it are not worth a warning.</summary>
    public bool RefusesHttp2 { get; init; }

    /// <summary>
    /// Whether connections with client certificates may share an OpenSSL context. .NET keeps one shared context for each server
    /// certificate in the process, and <see cref="HandshakeAlerts"/> turns session resumption off in it. So this may be set only
    /// if no other listener needs to resume sessions with the same certificate.
    /// </summary>
    public bool SharesContext { get; init; }

    /// <summary>
    /// The memory in bytes of a connection's own OpenSSL context, or 0 if it has none. .NET may create one for each connection if
    /// client certificates are required or cipher suites are configured.
    /// </summary>
    private int ContextSize => tls.DemandsCertificate || _suites.Count > 0 ? 20 << 10 : 0;

    /// <summary>
    /// Asks a caller in HTTP/1 to reconnect once its connection has been given notice. Only a response can say so. Closing the
    /// idle connection instead would fail a request that is on its way.
    /// </summary>
    public static Task PassOnNoticeAsync(HttpContext http, RequestDelegate next)
    {
        if (http.Request.IsHttps && !HttpProtocol.IsHttp2(http.Request.Protocol)
            && http.Features.Get<IConnectionItemsFeature>()?.Items[typeof(TlsHandshakeState)] is TlsHandshakeState attempt)
        {
            attempt.IsHttp1 = true;
            if (attempt.HasNotice)
            {
                http.Response.Headers.Connection = "close";
            }
        }

        return next(http);
    }

    public void Guard(ListenOptions endpoint)
    {
        endpoint.Use(next => connection => RunHandshakeAsync(connection, next));
        endpoint.UseHttps(new TlsHandshakeCallbackOptions
        {
            HandshakeTimeout = s_handshakeTime,
            OnConnection = context => new ValueTask<SslServerAuthenticationOptions>(OptionsFor(context)),
        });
        endpoint.Use(next => connection => AdmitAsync(connection, next));
    }

    /// <summary>
    /// Runs the rest of the connection's pipeline, which performs the handshake and then serves the connection. If the connection
    /// was not admitted, logs the reason.
    /// </summary>
    private async Task RunHandshakeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        ConnectionCapacity? memory = connection.Features.Get<ConnectionLimit>()?.Memory;
        var attempt = new TlsHandshakeState { Caller = connection.RemoteEndPoint, Memory = memory };
        TlsHandshakeState.Current.Value = attempt;
        connection.Items[typeof(TlsHandshakeState)] = attempt;
        connection.Transport = RefusesHttp2 ? new AlpnAlertFilter(connection.Transport) : connection.Transport;
        IDuplexPipe transport = connection.Transport;
        if (tls.DemandsCertificate)
        {
            attempt.Verify = sent => IsAccepted(attempt, sent, chain: null);
            connection.Transport = new AlertInstallingPipe(transport, attempt);
        }

        attempt.CountNative(ContextSize, handshakes: 1);
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            attempt.CountNative(0);
        }

        if (!attempt.IsAdmitted)
        {
            LogRejection(attempt);
            await CloseRefusedAsync(transport, attempt).ConfigureAwait(false);
        }
    }

    private async Task CloseRefusedAsync(IDuplexPipe transport, TlsHandshakeState attempt)
    {
        if (side == "peer" && attempt is { IsChecked: true, Refusal: not null })
        {
            await transport.Output.WriteAsync(CertRefusalDetectingStream.Note).ConfigureAwait(false);
        }

        // If the handshake failed over a refused or missing client certificate, read and discard input for a moment before
        // closing. A TLS 1.3 client is already sending its request, and if that arrived at a closed socket, the client would
        // report a TCP reset instead of the alert.
        if (attempt.Failure is { } failure && (attempt.IsChecked || OpenSslReason.Of(failure) == OpenSslReason.NoPeerCertificate))
        {
            using var limit = new CancellationTokenSource(s_lingerTime);
            await transport.Input.CopyToAsync(Stream.Null, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private SslServerAuthenticationOptions OptionsFor(TlsHandshakeCallbackContext context)
    {
        var attempt = (TlsHandshakeState)context.Connection.Items[typeof(TlsHandshakeState)]!;
        attempt.ServerName = context.ClientHelloInfo.ServerName;
        attempt.Stream = context.SslStream;
        return new SslServerAuthenticationOptions
        {
            ServerCertificateContext = ReadOwnCertificate(),
            EnabledSslProtocols = TlsVersions.Available(tls.Protocols),
            CipherSuitesPolicy = CipherSuiteNames.ToPolicy(_suites),
            ClientCertificateRequired = tls.DemandsCertificate,
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
            CertificateChainPolicy = tls.DemandsCertificate ? tls.Trust.CreatePolicy() : null,

            // Sessions with client certificates must not be resumed: a resumed session lacks the intermediate certificates, which
            // are needed to verify the client again. However, .NET shares an OpenSSL context between connections only if this
            // option is true. So it is set where HandshakeAlerts can turn resumption off in OpenSSL itself.
            AllowTlsResume = !tls.DemandsCertificate || (SharesContext && OpenSslConnection.IsAvailable),
            RemoteCertificateValidationCallback = (_, certificate, chain, _) =>
                IsAccepted(attempt, certificate is X509Certificate2 leaf ? CertificateTrust.Sent(leaf, chain!) : [], chain),
        };
    }

    private SslStreamCertificateContext ReadOwnCertificate()
    {
        SslStreamCertificateContext own = tls.Own.Read();
        if (tls.Issued is null && tls.Own.Error is { } error)
        {
            bool isUnreadable = error.InnerException is IOException or UnauthorizedAccessException;
            log.Warn(isUnreadable ? "failed to find peer cert files" : "failed to create peer certificate",
                ("cert-file", tls.CertFile), ("key-file", tls.KeyFile), ("error", error.Message));
        }

        return own;
    }

    private bool IsAccepted(TlsHandshakeState attempt, IReadOnlyList<X509Certificate2> sent, X509Chain? chain)
    {
        attempt.IsChecked = true;
        if (sent is not [var certificate, ..])
        {
            attempt.Refusal = tls.DemandsCertificate ? TlsHandshakeState.NoCertificate : null;
            return attempt.Refusal is null;
        }

        // Where HandshakeAlerts is installed, this method is called twice for the same certificate, first by OpenSSL during the
        // handshake and then by .NET. Skip the second verification.
        if (attempt.Accepted is { } accepted && certificate.RawDataMemory.Span.SequenceEqual(accepted))
        {
            return true;
        }

        attempt.Refusal = tls.GetClientValidationError(sent, chain, out bool isExternal);
        attempt.Accepted = attempt.Refusal is null ? certificate.RawData : null;

        // Only a cluster secret ensures that nobody else has the subject of its holders.
        bool isShortLived = side == "client" && CallerLifetime.IsShort(certificate)
            && !(tls.Issued is not null && Identity.IsOfHolder(certificate));
        attempt.End = isShortLived ? certificate.NotAfter.ToUniversalTime() : null;
        if (attempt.Refusal is null && tls.Callers is not null)
        {
            var caller = CallerCertificateRegistry.Caller.Of(certificate, attempt.Caller);
            attempt.Registration =
                (caller with { IsExternal = isExternal, IsShortLived = isShortLived }, [.. sent.Select(each => each.RawData)]);
        }
        else if (!isShortLived)
        {
            tls.Callers?.AddRefused(sent, attempt.Caller, tls.Issued!.Issuer.Anchors);
        }

        if (attempt.Refusal is not null || checksAddress)
        {
            attempt.Certificate = CallerCertificate.Of(certificate);
        }

        return attempt.Refusal is null;
    }

    /// <summary>
    /// Serves a connection after its handshake, unless a required certificate is missing or is not valid for the caller's
    /// address. The address is checked only now, because that may need DNS queries.
    /// </summary>
    private async Task AdmitAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var attempt = (TlsHandshakeState)connection.Items[typeof(TlsHandshakeState)]!;
        TlsHandshakeState.Current.Value = null;
        OpenSslConnection.ReleaseIdleBuffers(attempt.Stream);
        attempt.CountNative(ContextSize);
        attempt.Refusal ??= tls.DemandsCertificate && attempt.Accepted is null ? TlsHandshakeState.NoCertificate : null;
        if (checksAddress && attempt.Certificate is { } certificate && tls.ChecksAddressOf(certificate)
            && connection.RemoteEndPoint is IPEndPoint caller)
        {
            attempt.Refusal = await s_addressRule
                .GetValidationErrorAsync(certificate, caller.Address, connection.ConnectionClosed).ConfigureAwait(false);
        }

        if (attempt.Refusal is null)
        {
            attempt.IsAdmitted = true;
            await (attempt is { Registration: null, End: null } ? next(connection)
                : ServeWhileValidAsync(connection, next, attempt)).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Serves a connection until the CA of its certificate is no longer trusted, or until shortly before a short-lived
    /// certificate expires. The connection is then asked to close gracefully, so that a caller with new credentials reconnects
    /// without a failed call. If it is still open ten seconds later or at the expiry, it is aborted. Connections between members
    /// that hold the cluster secret are not aborted, because the proposals in flight would be lost.
    /// </summary>
    private async Task ServeWhileValidAsync(ConnectionContext connection, ConnectionDelegate next, TlsHandshakeState attempt)
    {
        TimeSpan Left() => TimeSpan.FromTicks(Math.Max(((attempt.End ?? DateTime.MaxValue) - DateTime.UtcNow).Ticks, 0));
        static TimeSpan AtMostDrainTime(TimeSpan time) => time < s_drainTime ? time : s_drainTime;

        var distrusted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using IDisposable? registration =
            attempt.Registration is var (caller, chain) ? tls.Callers!.Add(caller, chain, distrusted.SetResult) : null;
        IConnectionLifetimeNotificationFeature? lifetime = connection.Features.Get<IConnectionLifetimeNotificationFeature>();
        Task serving = next(connection);

        // A caller that has not renewed yet comes back with the same certificate. The notice takes at most a quarter of the time
        // that is left, so it gets further chances to move, but only a few.
        TimeSpan left = Left();
        Task undisturbed = Task.WhenAny(serving, distrusted.Task)
            .WaitAsync(attempt.End is null ? Timeout.InfiniteTimeSpan : left - AtMostDrainTime(left / 4));
        await undisturbed.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!serving.IsCompleted)
        {
            attempt.HasNotice = true;
            if (!attempt.IsHttp1)
            {
                lifetime?.RequestClose();
            }

            await serving.WaitAsync(AtMostDrainTime(Left())).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!serving.IsCompleted && !(side == "peer" && attempt.Registration is { Caller.HoldsSecret: true }))
            {
                connection.Abort();
            }
        }

        await serving.ConfigureAwait(false);
    }

    private void LogRejection(TlsHandshakeState attempt)
    {
        var fields = new List<(string, object?)>
        {
            ("remote-addr", attempt.Caller?.ToString() ?? ""),
            ("server-name", attempt.ServerName),
        };
        if (attempt.Certificate is { } certificate)
        {
            fields.Add(("ip-addresses", certificate.Addresses.Select(address => address.ToString())));
            fields.Add(("dns-names", certificate.Names));
            fields.Add(("certificate", certificate.Description));
        }

        fields.Add(("error", attempt.Reason));

        // Port scanners and health checks open and close connections without a handshake, and some listeners refuse HTTP/2 on
        // purpose. Log both cases at debug level only.
        bool isExpected = attempt.WasAbandoned
            || (RefusesHttp2 && OpenSslReason.Of(attempt.Failure) == OpenSslReason.NoApplicationProtocol);
        bool isQuiet = isExpected || (side == "peer" && _repeated.IsRepeated(attempt));
        log.Write(isQuiet ? LogLevel.Debug : LogLevel.Warn, $"rejected connection on {side} endpoint", fields);
    }
}
