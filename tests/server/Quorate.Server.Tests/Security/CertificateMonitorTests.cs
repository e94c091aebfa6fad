using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Issuing;

namespace Quorate.Server.Tests.Security;

/// <summary>How a member follows certificate files from any CA while it runs.</summary>
[LinuxOnly]
public sealed class CertificateMonitorTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-expiry").FullName;
    private readonly Place _place = Place.Find();
    private readonly TestAuthority _authority;

    public CertificateMonitorTests()
    {
        _authority = new TestAuthority(_directory);
        _authority.Sign("member", _place.Address);
    }

    public void Dispose()
    {
        _authority.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task An_expiry_is_first_advice_and_then_a_fault_until_the_file_is_renewed()
    {
        X509Certificate2 expiring = _authority.Sign("member", _place.Address, days: 1);
        await using RunningServer server = await StartAsync();

        Assert.False((await server.ConcernAsync(ConcernKind.CertificateExpiring, "\"CN=member\"")).IsFault);
        string metric = server.Member.Options.Metrics.ToString().Split('\n').Single(line => line.StartsWith(
            "quorate_certificate_expiry_timestamp_seconds{subject=\"CN=member\",use=\"peer\"}", StringComparison.Ordinal));
        Assert.Equal(new DateTimeOffset(expiring.NotAfter).ToUnixTimeSeconds(), double.Parse(metric.Split(' ')[1]));

        _authority.Sign("member", _place.Address, days: -1);
        Assert.True((await server.ConcernAsync(ConcernKind.CertificateExpired, "member.crt of m expired at")).IsFault);
        await server.Log.LineAsync("needs attention", "certificate_expired");

        _authority.Sign("member", _place.Address);
        await Eventually.HoldsAsync(() => server.Member.Verdict.Concerns.Count == 0);
    }

    [Fact]
    public async Task A_CA_of_a_bundle_is_reported_once_it_is_in_use_even_beside_a_newer_one_of_its_name()
    {
        var other = CertificateAuthority.Create("authority", DateTimeOffset.UtcNow, TimeSpan.FromHours(1), []);
        File.AppendAllText(_authority.CaFile, "\n" + other.Certificate.ExportCertificatePem());
        await using RunningServer server = await StartAsync();
        Assert.Empty(server.Member.Verdict.Concerns);

        CertificateWithKey client = other.Issue(new Identity("a", "a"), DateTimeOffset.UtcNow, TimeSpan.FromHours(1));
        await server.ConnectAsync(_place.ClientPort,
            X509Certificate2.CreateFromPem(CertificateWithKey.ToPem(client.Chain), client.Key));

        await server.ConcernAsync(ConcernKind.CertificateExpiring, "\"CN=authority\"");
    }

    [Fact]
    public async Task A_new_CA_needs_no_restart_and_a_half_written_bundle_keeps_it()
    {
        await using RunningServer server = await StartAsync();
        using var added = new TestAuthority(_directory, "added");
        X509Certificate2 caller = added.Sign("caller", _place.Address);
        string bundle = CertificateWithKey.ToPem([_authority.Certificate, added.Certificate]);
        await server.AssertRejectsAsync(_place.PeerPort, "unknown certificate authority", "unknown authority", caller);

        foreach (string content in (string[])[bundle, "", bundle[..^100]])
        {
            File.WriteAllText(_authority.CaFile, content);
            await server.ConnectAsync(_place.PeerPort, caller);
            await server.ConnectAsync(_place.ClientPort, caller);
        }

        await server.ConcernAsync(ConcernKind.TlsFileInvalid, "authority.crt ends within a PEM block");
        File.WriteAllBytes(_authority.CaFile, File.ReadAllBytes(added.CaFile));
        await server.ConcernAsync(ConcernKind.TlsFileInvalid, "no longer verifies its own");
    }

    [Fact]
    public async Task A_renewed_peer_certificate_without_the_usage_for_clients_is_reported()
    {
        await using RunningServer server = await StartAsync();
        await server.Member.AddMemberAsync([$"https://{_place.Address}:{Place.Find().PeerPort}"], isLearner: true,
            TestContext.Current.CancellationToken);

        _authority.Sign("member", _place.Address, isForClients: false);

        await server.ConcernAsync(ConcernKind.TlsFileInvalid, "member.crt lacks the extended key usage clientAuth");
    }

    [Fact]
    public async Task A_member_without_peers_needs_no_usage_for_clients()
    {
        _authority.Sign("member", _place.Address, days: 1, isForClients: false);
        await using RunningServer server = await StartAsync();

        await server.ConcernAsync(ConcernKind.CertificateExpiring, "\"CN=member\"");

        Assert.DoesNotContain(server.Member.Verdict.Concerns, each => each.Kind == ConcernKind.TlsFileInvalid);
    }

    private Task<RunningServer> StartAsync() => RunningServer.StartAsync(_directory, _place,
    [
        .. ((string[])["--", "--peer-"]).SelectMany(side => (string[])[$"{side}cert-file={_directory}/member.crt",
            $"{side}key-file={_directory}/member.key", $"{side}trusted-ca-file={_authority.CaFile}"]),
    ]);
}
