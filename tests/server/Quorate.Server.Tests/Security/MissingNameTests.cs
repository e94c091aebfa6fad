using System.Net.Security;
using System.Net.Sockets;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Tests.Security;

/// <summary>What a member logs when a client refuses its certificate, as Go's clients do.</summary>
[LinuxOnly]
public sealed class MissingNameTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-names").FullName;
    private readonly Place _place = Place.Find();

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(true, "lb.example", "the client calls lb.example, and the server's certificate lacks that name: add it to "
        + "--cluster-secret-hosts")]
    [InlineData(true, "192.0.2.1", "add it to --cluster-secret-hosts on all members. Otherwise check the client's CA")]
    [InlineData(true, "known.example", null)]
    [InlineData(false, "lb.example", "lacks that name: issue the certificate in --cert-file with it")]
    public async Task The_log_names_the_flag_unless_the_certificate_has_the_name(bool hasSecret, string host, string? remedy)
    {
        await using RunningServer server =
            await RunningServer.StartAsync(_directory, _place, hasSecret ? WriteSecret() : WriteCertificate());

        using var socket = new TcpClient();
        await socket.ConnectAsync(_place.Address, _place.ClientPort, TestContext.Current.CancellationToken);
        byte[] refusal = [.. await HelloAsync(host), 21, 3, 3, 0, 2, 2, TlsAlert.BadCertificate];
        await socket.GetStream().WriteAsync(refusal, TestContext.Current.CancellationToken);

        await server.Log.LineAsync("rejected connection on client endpoint", "bad certificate", remedy ?? host);
        Assert.Equal(remedy is not null, server.Log.Text.Contains("the client calls", StringComparison.Ordinal));
    }

    /// <summary>Returns the first message of a client. .NET itself cannot send the alert that follows it.</summary>
    private static async Task<byte[]> HelloAsync(string host)
    {
        using var sent = new MemoryStream();
        await using var stream = new SslStream(sent);
        await Assert.ThrowsAsync<IOException>(() => stream.AuthenticateAsClientAsync(host));
        return sent.ToArray();
    }

    private string[] WriteSecret()
    {
        var secret = ClusterSecret.Create(DateTimeOffset.UtcNow, TimeSpan.FromDays(365), [], []);
        File.WriteAllText($"{_directory}/secret", secret.Export());
        return [$"--cluster-secret={_directory}/secret", "--cluster-secret-hosts=known.example"];
    }

    private string[] WriteCertificate()
    {
        using var authority = new TestAuthority(_directory);
        authority.Sign("server", _place.Address).Dispose();
        return [$"--cert-file={_directory}/server.crt", $"--key-file={_directory}/server.key", "--peer-auto-tls"];
    }
}
