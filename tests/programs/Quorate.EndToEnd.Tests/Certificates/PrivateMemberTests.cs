using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>Handshakes that fail if .NET drops a private member that Quorate sets, or stops reading it.</summary>
[LinuxOnly]
public sealed class PrivateMemberTests
{
    [Fact]
    public async Task A_certificate_off_the_local_path_is_sent()
    {
        Issuer leaf = Issuer.Root("root").Sign("leaf"), cross = Issuer.Root("other").Sign("cross", Issuer.Authority());
        Assert.Equal([leaf.Pem, cross.Pem], await ReceiveAsync(leaf, cross));
    }

    [Fact]
    public async Task An_Ed25519_key_signs_a_handshake()
    {
        var leaf = Issuer.Sign(Issuer.Root("root"), "leaf", new Ed25519Key(), (-1, 1));
        Assert.Equal([leaf.Pem], await ReceiveAsync(leaf));
    }

    /// <summary>Returns the certificates that a client receives from a server with this chain.</summary>
    private static async Task<List<string>> ReceiveAsync(params Issuer[] chain)
    {
        SslStreamCertificateContext context =
            CertificateContexts.Create([.. chain.Select(each => each.Certificate)], chain[0].KeyPem, announced: null);
        Assert.Equal(chain[0].Pem, context.TargetCertificate.ExportCertificatePem());
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var caller = new TcpClient();
        await caller.ConnectAsync((IPEndPoint)listener.LocalEndpoint, limit.Token);
        using TcpClient accepted = await listener.AcceptTcpClientAsync(limit.Token);
        await using SslStream server = new(accepted.GetStream()), client = new(caller.GetStream());
        List<string> received = [];
        await Task.WhenAll(
            server.AuthenticateAsServerAsync(new() { ServerCertificateContext = context }, limit.Token),
            client.AuthenticateAsClientAsync(new TlsClient(null, null).CreateOptions("leaf", accepted: Record), limit.Token));
        return received;

        void Record(IReadOnlyList<X509Certificate2> sent) => received.AddRange(sent.Select(each => each.ExportCertificatePem()));
    }
}
