using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Quorate.Server.Logging;
using Quorate.Server.Security;
using Quorate.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// Performs the TLS handshake of incoming connections, refuses unauthorised ones, and logs the reason (spec 06 §10.2).
/// </summary>
/// <param name="side">"client" or "peer", for the log.</param>
/// <param name="checksAddress">Whether a certificate must be valid for the address from which its owner connects (§10.3).</param>
internal sealed class TlsGate(TlsFiles tls, string side, bool checksAddress, EtcdLog log)
{
    private static readonly TimeSpan s_handshakeTime = TimeSpan.FromSeconds(10);

    private readonly IReadOnlyList<TlsCipherSuite> _suites = CipherSuiteNames.Parse(tls.CipherSuites);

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

    /// <summary>Runs the handshake and logs the reason if the connection was refused.</summary>
    private async Task RunHandshakeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var attempt = new TlsAttempt { Caller = connection.RemoteEndPoint };
        TlsAttempt.Current.Value = attempt;
        connection.Items[typeof(TlsAttempt)] = attempt;
        await next(connection).ConfigureAwait(false);
        if (!attempt.IsAdmitted)
        {
            LogRejection(attempt);
            if (side == "peer" && attempt is { IsChecked: true, Refusal: not null })
            {
                await connection.Transport.Output.WriteAsync(RefusalNoteStream.Note).ConfigureAwait(false);
            }
        }
    }

    private SslServerAuthenticationOptions OptionsFor(TlsHandshakeCallbackContext context)
    {
        var attempt = (TlsAttempt)context.Connection.Items[typeof(TlsAttempt)]!;
        attempt.ServerName = context.ClientHelloInfo.ServerName;
        return new SslServerAuthenticationOptions
        {
            ServerCertificateContext = OwnCertificate(attempt),
            EnabledSslProtocols = TlsVersions.Available(tls.Protocols),
            CipherSuitesPolicy = CipherSuiteNames.ToPolicy(_suites),
            ClientCertificateRequired = tls.DemandsCertificate,
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
            CertificateChainPolicy = tls.DemandsCertificate ? tls.Trust.CreatePolicy() : null,

            // Do not resume sessions with client certificates: a resumed session lacks the intermediate certificates, which are
            // needed to verify the client again.
            AllowTlsResume = !tls.DemandsCertificate,
            RemoteCertificateValidationCallback = (_, certificate, chain, _) =>
                IsAccepted(attempt, certificate as X509Certificate2, chain),
        };
    }

    private SslStreamCertificateContext OwnCertificate(TlsAttempt attempt)
    {
        try
        {
            return tls.Own.Read();
        }
        catch (IOException error)
        {
            bool isUnreadable = error.InnerException is IOException or UnauthorizedAccessException;
            log.Warn(isUnreadable ? "failed to find peer cert files" : "failed to create peer certificate",
                ("cert-file", tls.CertFile), ("key-file", tls.KeyFile), ("error", error.Message));
            attempt.Refusal = error.Message;
            throw;
        }
    }

    private bool IsAccepted(TlsAttempt attempt, X509Certificate2? certificate, X509Chain? chain)
    {
        attempt.IsChecked = true;
        if (certificate is null)
        {
            attempt.Refusal = tls.DemandsCertificate ? "tls: client didn't provide a certificate" : null;
            return attempt.Refusal is null;
        }

        attempt.Refusal = tls.GetClientValidationError(certificate, chain!);
        if (attempt.Refusal is null && tls.CrlFile.Length > 0)
        {
            attempt.Refusal =
                CertificateRevocationFile.GetValidationError(tls.CrlFile, [certificate, .. chain!.ChainPolicy.ExtraStore]);
        }

        if (attempt.Refusal is not null || checksAddress)
        {
            attempt.Certificate = CallerCertificate.Of(certificate);
        }

        return attempt.Refusal is null;
    }

    /// <summary>Checks the address of a peer. This happens after the handshake, because it may need DNS queries.</summary>
    private async Task AdmitAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var attempt = (TlsAttempt)connection.Items[typeof(TlsAttempt)]!;
        TlsAttempt.Current.Value = null;
        if (checksAddress && !tls.SkipsAddressCheck && attempt.Certificate is { } certificate
            && connection.RemoteEndPoint is IPEndPoint caller)
        {
            attempt.Refusal = await CallerAddressRule
                .GetValidationErrorAsync(certificate, caller.Address, connection.ConnectionClosed).ConfigureAwait(false);
        }

        if (attempt.Refusal is null)
        {
            attempt.IsAdmitted = true;
            await next(connection).ConfigureAwait(false);
        }
    }

    private void LogRejection(TlsAttempt attempt)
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

        // Port scanners and health checks open and close connections without a handshake. Log them at debug level only.
        log.Write(attempt.WasAbandoned ? LogLevel.Debug : LogLevel.Warn, $"rejected connection on {side} endpoint", fields);
    }
}
