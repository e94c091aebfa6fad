using System.Net;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Time.Testing;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport.Issuing;

namespace Quorate.Server.Tests.Security;

/// <summary>What a member remembers of callers that have left or were refused.</summary>
public sealed class CallerMemoryTests
{
    private static readonly DateTimeOffset s_now = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly IPEndPoint s_source = new(IPAddress.Loopback, 1);

    private readonly FakeTimeProvider _time = new(s_now);
    private readonly CertificateAuthority _issuer = CreateIssuer();
    private readonly CallerCertificateRegistry _callers;

    public CallerMemoryTests() => _callers = new CallerCertificateRegistry(TimeSpan.FromMinutes(10), _time);

    [Fact]
    public void A_nightly_job_with_an_expiring_certificate_is_remembered_until_its_next_run_but_delays_no_retirement()
    {
        Connect(daysLeft: 20).Dispose();

        _time.Advance(TimeSpan.FromHours(24));
        Assert.Equal("job", Assert.Single(_callers.ListExpiring()).Owner);
        Assert.Empty(_callers.ListCutOffBy(new(CreateIssuer().Anchors), admitsExternal: true));

        _time.Advance(TimeSpan.FromHours(2));
        Assert.Empty(_callers.ListExpiring());
    }

    [Fact]
    public void A_renewed_certificate_ends_the_warning_even_if_the_old_connection_closes_later()
    {
        Connect(daysLeft: 20).Dispose();
        Connect(daysLeft: 365).Dispose();
        Assert.Empty(_callers.ListExpiring());

        IDisposable old = Connect(daysLeft: 20);
        using IDisposable renewed = Connect(daysLeft: 365);
        Assert.Single(_callers.ListExpiring());
        old.Dispose();
        Assert.Empty(_callers.ListExpiring());
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 0)]
    public void An_expired_certificate_is_remembered_only_if_the_own_CA_has_signed_it(bool isOwn, int expected)
    {
        _callers.AddRefused([Issue(isOwn ? _issuer : CreateIssuer(), daysLeft: -1).Certificate], s_source, new(_issuer.Anchors));

        Assert.Equal(expected, _callers.ListExpiring().Count);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Only_a_genuine_short_lived_certificate_that_is_presented_again_and_again_is_reported(bool isGenuine)
    {
        CertificateWithKey expired =
            (isGenuine ? _issuer : CreateIssuer()).Issue(new Identity("job", "job"), s_now.AddHours(-2), TimeSpan.FromHours(1));
        int PresentAfter(int seconds)
        {
            _time.Advance(TimeSpan.FromSeconds(seconds));
            _callers.AddRefused([expired.Certificate], s_source, new(_issuer.Anchors));
            return _callers.Lapsed.List().Count;
        }

        Assert.Equal([0, 0, isGenuine ? 1 : 0], [PresentAfter(0), PresentAfter(5), PresentAfter(120)]);
        Connect(daysLeft: 365).Dispose();
        Assert.Empty(_callers.Lapsed.List());

        Assert.Equal([0, isGenuine ? 1 : 0], [PresentAfter(0), PresentAfter(30)]);
        _time.Advance(TimeSpan.FromMinutes(4));
        Assert.Empty(_callers.Lapsed.List());
    }

    [Fact]
    public void A_renewal_counts_for_the_same_holder_and_is_kept_only_while_that_has_a_connection()
    {
        var renewals = new RenewalTable();
        DateTime first = DateTime.UtcNow.AddDays(1);
        AdmittedCertificate Shown(int hours, string ca, string name = "job", IPAddress? address = null) =>
            new(new(new(name, IsUri: false)) { CaKey = ca },
                new(name, address ?? IPAddress.Loopback, ca, new(first.AddHours(hours), first.AddHours(hours)), false), new([]));
        DateTime EndOf(string withdrawn = "") => renewals.EndOf(Shown(0, "a").Holder, each => each.Standing.CaKey != withdrawn);
        IDisposable connection = renewals.Open(Shown(0, "a"));

        renewals.Extend(Shown(1, "a", address: IPAddress.IPv6Loopback));
        renewals.Extend(Shown(1, "a", "other"));
        Assert.Equal(first, EndOf());

        renewals.Open(Shown(2, "a")).Dispose();
        renewals.Open(Shown(1, "a")).Dispose();
        renewals.Extend(Shown(3, "b"));
        Assert.Equal((first.AddHours(3), first.AddHours(2)), (EndOf(), EndOf(withdrawn: "b")));
        connection.Dispose();
        Assert.Equal(default, EndOf());
    }

    [Fact]
    public void The_same_rejection_is_logged_three_times_a_minute()
    {
        var rejections = new RejectionLogLimiter(_time);
        bool IsLogged(string reason) => !rejections.IsRepeated(new TlsHandshakeState { Caller = s_source, Refusal = reason });

        Assert.Equal(3, Enumerable.Range(0, 50).Count(second => IsLogged($"expired at {second}")));
        Assert.True(IsLogged("revoked"));
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.True(IsLogged("expired at 0"));
    }

    private static CertificateAuthority CreateIssuer() =>
        CertificateAuthority.Create("Quorate client CA 1", s_now.AddYears(-2), TimeSpan.FromDays(3650), []);

    private static CertificateWithKey Issue(CertificateAuthority issuer, int daysLeft) =>
        issuer.Issue(new Identity("job", "job"), s_now.AddDays(daysLeft - 365), TimeSpan.FromDays(365));

    private IDisposable Connect(int daysLeft)
    {
        X509Certificate2 certificate = Issue(_issuer, daysLeft).Certificate;
        return _callers.Add(CallerCertificateRegistry.Caller.Of(certificate, s_source), new([certificate]), () => { });
    }
}
