using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>Tests TLS connections whose client and server certificates are loaded from files.</summary>
[LinuxOnly]
public sealed class TlsTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-tls-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    /// <summary>Also checks that the client verifies the server's certificate against the CA file.</summary>
    [Fact]
    public async Task The_client_uses_a_renewed_client_certificate_for_its_next_connection()
    {
        using X509Certificate2 authority = Authority("ca"), untrusted = Authority("untrusted");
        using X509Certificate2 server = Issue(authority, "server", "127.0.0.1");
        Issue(authority, "ann", null).Dispose();
        string callers = "";
        await using WebApplication application = await ServeAsync(server, name => callers += name);
        string endpoint = application.Urls.Single();
        await using (var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [endpoint],
            Tls = EtcdTls.FromFiles(File("ca.crt"), File("ann.crt"), File("ann.key")),
        }))
        {
            await client.GetAsync("k");

            // The next connection uses the renewed certificate in the same file.
            Issue(authority, "ben", null).Dispose();
            System.IO.File.Copy(File("ben.key"), File("ann.key"), overwrite: true);
            System.IO.File.Copy(File("ben.crt"), File("ann.crt"), overwrite: true);
            System.IO.File.SetLastWriteTimeUtc(File("ann.crt"), DateTime.UtcNow.AddMinutes(1));
            await using var next = new EtcdClient(client.Options);
            await next.GetAsync("k");
        }

        Assert.Equal("annben", callers);
        await using var distrustful = new EtcdClient(Patient.Options with
        {
            Endpoints = [endpoint],
            Tls = EtcdTls.FromFiles(File("untrusted.crt"), File("ann.crt"), File("ann.key")),
        });
        await Assert.ThrowsAsync<EtcdException>(() => distrustful.GetAsync("k"));

        // The CA file is read again too.
        System.IO.File.Copy(File("ca.crt"), File("untrusted.crt"), overwrite: true);
        await using var trusting = new EtcdClient(distrustful.Options);
        Assert.Null(await trusting.GetAsync("k"));
        Assert.Throws<CryptographicException>(() => EtcdTls.FromFiles(null, File("ann.crt"), File("server.key")));
    }

    /// <summary>An alert would make the server log a warning for each of the client's attempts.</summary>
    [Fact]
    public async Task A_refused_server_gets_neither_an_alert_nor_data()
    {
        using X509Certificate2 authority = Authority("ca"), untrusted = Authority("untrusted");
        using X509Certificate2 certificate = Issue(authority, "server", "127.0.0.1");
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        await using var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [$"https://{listener.LocalEndpoint}"],
            Tls = EtcdTls.FromFiles(File("untrusted.crt"), null, null),
        });
        Task<EtcdPair?> call = client.GetAsync("k");
        using TcpClient connection = await listener.AcceptTcpClientAsync();
        listener.Stop();
        await using var server = new SslStream(connection.GetStream());

        // Session tickets would find the connection closed.
        await server.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions { ServerCertificate = certificate, AllowTlsResume = false });

        Assert.Equal(0, await server.ReadAsync(new byte[1]));
        await Assert.ThrowsAsync<EtcdException>(() => call);
    }

    /// <summary>For a Unix socket, the server certificate must contain the socket's file name in place of a host name.</summary>
    [Fact]
    public async Task The_server_certificate_must_match_the_host_or_the_configured_server_name()
    {
        using X509Certificate2 authority = Authority("ca"), server = Issue(authority, "server", "etcd.example");
        string socket = File("etcd.example"), other = File("other.example");
        await using WebApplication application = await ServeAsync(server, _ => { }, asksForCertificate: false, socket);
        System.IO.File.CreateSymbolicLink(other, socket);
        string port = application.Urls.Single(url => url.StartsWith("https://127", StringComparison.Ordinal));
        foreach ((string endpoint, string? name, bool isAccepted) in ((string, string?, bool)[])
        [
            (port, "etcd.example", true), (port, null, false), (port, "other.example", false),
            ($"unixs://{socket}", null, true), ($"unix://{socket}", null, true), ($"unixs://{other}", null, false),
            ($"unixs://{other}", "etcd.example", true),
        ])
        {
            await using var client = new EtcdClient(new EtcdClientOptions
            {
                Endpoints = [endpoint],
                Tls = EtcdTls.FromFiles(File("ca.crt"), serverName: name),
                CallTimeout = TimeSpan.FromSeconds(60),
                ConnectTimeout = TimeSpan.FromSeconds(60),
            });
            if (isAccepted)
            {
                Assert.Null(await client.GetAsync("k"));
            }
            else
            {
                EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.GetAsync("k"));
                Assert.Contains("x509: ", error.Message);
            }
        }
    }

    /// <summary>An overloaded server may accept connections without answering.</summary>
    [Fact]
    public async Task A_put_fails_over_when_a_TLS_handshake_hangs()
    {
        using X509Certificate2 authority = Authority("ca"), server = Issue(authority, "server", "127.0.0.1");
        Issue(authority, "ann", null).Dispose();
        await using WebApplication application = await ServeAsync(server, _ => { });
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [$"https://{silent.LocalEndpoint}", application.Urls.Single()],
            Tls = EtcdTls.FromFiles(File("ca.crt"), File("ann.crt"), File("ann.key")),
            ConnectTimeout = TimeSpan.FromSeconds(1),
            CallTimeout = TimeSpan.FromSeconds(60),
            WaitsForMember = true,
        });
        Assert.Equal(2, await client.PutAsync("k", "v"));
    }

    private static async Task<WebApplication> ServeAsync(X509Certificate2 certificate, Action<string> called,
        bool asksForCertificate = true,
        string? socket = null)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        var tls = new HttpsConnectionAdapterOptions
        {
            ServerCertificate = certificate,
            ClientCertificateMode = asksForCertificate ? ClientCertificateMode.RequireCertificate
                : ClientCertificateMode.NoCertificate,
            ClientCertificateValidation = (caller, _, _) =>
            {
                called(caller.GetNameInfo(X509NameType.SimpleName, false));
                return true;
            },
        };
        builder.WebHost.UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel =>
        {
            kestrel.Listen(IPAddress.Loopback, 0, endpoint => endpoint.UseHttps(tls));
            if (socket is not null)
            {
                kestrel.ListenUnixSocket(socket, endpoint => endpoint.UseHttps(tls));
            }
        });
        builder.Services.AddGrpc();
        WebApplication application = builder.Build();
        application.MapGrpcService<Keys>();
        await application.StartAsync();
        return application;
    }

    private string File(string name) => Path.Combine(_directory, name);

    private X509Certificate2 Authority(string name)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        return Write(name, request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(2)), key);
    }

    private X509Certificate2 Issue(X509Certificate2 authority, string name, string? address)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        if (address is not null)
        {
            var names = new SubjectAlternativeNameBuilder();
            if (IPAddress.TryParse(address, out IPAddress? parsed))
            {
                names.AddIpAddress(parsed);
            }
            else
            {
                names.AddDnsName(address);
            }

            request.CertificateExtensions.Add(names.Build());
        }

        byte[] serial = RandomNumberGenerator.GetBytes(8);
        using X509Certificate2 issued = request.Create(authority, DateTimeOffset.UtcNow.AddDays(-1),
            DateTimeOffset.UtcNow.AddDays(1), serial);
        return Write(name, issued.CopyWithPrivateKey(key), key);
    }

    private X509Certificate2 Write(string name, X509Certificate2 certificate, ECDsa key)
    {
        System.IO.File.WriteAllText(File($"{name}.crt"), certificate.ExportCertificatePem());
        System.IO.File.WriteAllText(File($"{name}.key"), key.ExportPkcs8PrivateKeyPem());
        return certificate;
    }

    private sealed class Keys : KV.KVBase
    {
        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            Task.FromResult(new RangeResponse { Header = new ResponseHeader { Revision = 1 } });

        public override Task<PutResponse> Put(PutRequest request, ServerCallContext context) =>
            Task.FromResult(new PutResponse { Header = new ResponseHeader { Revision = 2 } });
    }
}
