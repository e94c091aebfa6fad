using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>Tests the exceptions that the client throws when a TLS connection fails.</summary>
[LinuxOnly]
public sealed class TlsErrorTests
{
    [Fact]
    public async Task An_untrusted_server_certificate_causes_a_permanent_error_that_names_the_cause()
    {
        await using WebApplication server = await ServeAsync(ClientCertificateMode.NoCertificate);
        await using EtcdClient client = Patient.Client(server.Urls.Single());
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        Assert.StartsWith("no member can be reached: ", error.Detail);
        Assert.Contains("certificate", error.Message);
        Assert.DoesNotContain("inner exception", error.Message);
        Assert.Equal((false, false), (error.IsTransient, error.MayHaveHappened));
        Assert.IsType<AuthenticationException>(error.GetBaseException());

        // A watch fails at once instead of waiting for its call timeout, because the error is permanent.
        await using var patient = new EtcdClient(Patient.Options with
        {
            Endpoints = [server.Urls.Single()],
            CallTimeout = TimeSpan.FromMinutes(5),
        });
        error = await Assert.ThrowsAsync<EtcdException>(() => patient.StartWatchAsync("k")).WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Contains("certificate", error.Message);
        Assert.False(error.IsTransient);
    }

    [Theory]
    [InlineData(null, SslPolicyErrors.None)]
    [InlineData("other.test", SslPolicyErrors.RemoteCertificateNameMismatch)]
    public async Task TLS_options_of_the_caller_name_the_server_and_judge_its_certificate(string? name, SslPolicyErrors expected)
    {
        await using WebApplication server = await ServeAsync(ClientCertificateMode.NoCertificate);
        (SslPolicyErrors Errors, bool DownloadsNothing) seen = default;
        var tls = new SslClientAuthenticationOptions
        {
            TargetHost = name,
            RemoteCertificateValidationCallback = (_, _, chain, errors) =>
            {
                seen = (errors, chain!.ChainPolicy.DisableCertificateDownloads);
                return false;
            },
        };
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [server.Urls.Single()],
            Tls = tls,
            ConnectTimeout = TimeSpan.FromMinutes(1),
            CallTimeout = TimeSpan.FromMinutes(1),
        });

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));

        Assert.IsType<AuthenticationException>(error.GetBaseException());
        Assert.Equal((expected | SslPolicyErrors.RemoteCertificateChainErrors, true), seen);
        Assert.Null(tls.ApplicationProtocols); // The client works on a copy.
    }

    [Fact]
    public async Task The_error_for_a_wrong_URL_scheme_suggests_the_correct_scheme()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient secure = Patient.Client(member.Endpoint.Insert(member.Endpoint.IndexOf(':'), "s"));
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => secure.PutAsync("k", "v"));
        Assert.Contains("http://", error.Message);
        Assert.False(error.MayHaveHappened);
        await using WebApplication server = await ServeAsync(ClientCertificateMode.NoCertificate);
        await using EtcdClient plain = Patient.Client(server.Urls.Single().Replace("https:", "http:", StringComparison.Ordinal));
        error = await Assert.ThrowsAsync<EtcdException>(() => plain.GetAsync("k"));
        Assert.Contains("https://", error.Message);
    }

    /// <summary>
    /// With TLS 1.3 the server rejects a missing client certificate only after the client has finished its handshake and begun to
    /// send requests.
    /// </summary>
    [Fact]
    public async Task A_missing_client_certificate_always_causes_an_EtcdException()
    {
        await using WebApplication server = await ServeAsync(ClientCertificateMode.RequireCertificate);
        await using var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [server.Urls.Single()],
            Tls = EtcdTls.FromFiles(skipsVerification: true),
        });
        for (int call = 0; call < 10; call++)
        {
            EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.GetAsync("k"));
            Assert.True(error.Message.Contains("certificate", StringComparison.Ordinal), error.ToString());
            await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        }
    }

    /// <summary>
    /// The server is "openssl s_server", which sends a TLS alert as Go servers do. A .NET server closes the connection without an
    /// alert.
    /// </summary>
    [Fact]
    public async Task The_error_for_a_missing_client_certificate_includes_the_servers_TLS_alert()
    {
        const string OpenSsl = "/usr/bin/openssl";
        Assert.SkipUnless(File.Exists(OpenSsl), "needs openssl");
        string directory = Directory.CreateTempSubdirectory("quorate-tls-").FullName;
        using X509Certificate2 certificate = CreateCertificate();
        string pem = Path.Combine(directory, "server.pem");
        await File.WriteAllTextAsync(pem,
            $"{certificate.ExportCertificatePem()}\n{certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem()}\n");
        using Process server = Process.Start(new ProcessStartInfo(OpenSsl,
            ["s_server", "-accept", "127.0.0.1:0", "-cert", pem, "-alpn", "h2", "-Verify", "1", "-verify_return_error"])
        { RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true })!;
        try
        {
            string? line;
            while ((line = await server.StandardOutput.ReadLineAsync()) is not null
                && !line.StartsWith("ACCEPT ", StringComparison.Ordinal))
            {
            }

            await using var client = new EtcdClient(Patient.Options with
            {
                Endpoints = [$"https://{line!["ACCEPT ".Length..]}"],
                Tls = EtcdTls.FromFiles(skipsVerification: true),
            });
            EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
            Assert.Equal("the member refused the connection: remote error: tls: certificate required", error.Detail);
            Assert.Equal((false, false), (error.IsTransient, error.MayHaveHappened));
        }
        finally
        {
            server.Kill();
            Directory.Delete(directory, recursive: true);
        }
    }

    private static X509Certificate2 CreateCertificate()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=server", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
    }

    private static async Task<WebApplication> ServeAsync(ClientCertificateMode mode)
    {
        X509Certificate2 certificate = CreateCertificate();
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, 0, endpoint =>
            endpoint.UseHttps(new HttpsConnectionAdapterOptions
            {
                ServerCertificate = certificate,
                ClientCertificateMode = mode
            })));
        builder.Services.AddGrpc();
        WebApplication application = builder.Build();
        application.MapGrpcService<Keys>();
        await application.StartAsync();
        return application;
    }

    private sealed class Keys : KV.KVBase;
}
