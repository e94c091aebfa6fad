using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Client.Tests;

/// <summary>Tests when a server is refused, with options that a user has created.</summary>
public sealed class TlsResumptionTests
{
    /// <summary>A completed handshake can leave a session, which a second attempt might resume without a check.</summary>
    [Theory]
    [InlineData(true, false)]
    [InlineData(false, false)]
    [InlineData(true, true)]
    [InlineData(false, true)]
    public async Task The_callback_decides_each_attempt_and_a_refused_server_completes_no_resumable_handshake(bool resumes,
        bool accepts)
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-tls-");
        try
        {
            using var authority = new TestAuthority(folder.FullName);
            using X509Certificate2 signed = authority.Sign("server");
            using X509Certificate2 certificate = X509CertificateLoader.LoadPkcs12(signed.Export(X509ContentType.Pkcs12), null);
            var context = SslStreamCertificateContext.Create(certificate, null, offline: true);
            for (int attempt = 0; attempt < 2; attempt++)
            {
                Assert.Equal((accepts, accepts || !resumes), await ConnectAsync(context, resumes, accepts));
            }
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private static async Task<(bool IsAccepted, bool IsCompleted)> ConnectAsync(SslStreamCertificateContext certificate,
        bool resumes, bool accepts)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var socket = new TcpClient();
        await socket.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using TcpClient accepted = await listener.AcceptTcpClientAsync();
        await using var server = new SslStream(accepted.GetStream());
        await using var client = new SslStream(socket.GetStream());
        Task serving = server.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions { ServerCertificateContext = certificate });
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = $"server-{resumes}-{accepts}",
            AllowTlsResume = resumes,
            RemoteCertificateValidationCallback = (_, _, _, _) => accepts,
        };

        Exception? error = await Record.ExceptionAsync(() => TlsClient.HandshakeAsync(client, options, default));

        Assert.True(error is null or AuthenticationException, $"{error}");
        bool isCompleted = client.IsAuthenticated;
        socket.Close();
        await serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return (error is null, isCompleted);
    }
}
