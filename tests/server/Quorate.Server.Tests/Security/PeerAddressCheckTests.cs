using System.Net;
using System.Net.Sockets;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport.NameResolution;

namespace Quorate.Server.Tests.Security;

/// <summary>Matching the DNS names of a peer's certificate with its address, on made-up resolvers (spec 06 §10.3).</summary>
public sealed class PeerAddressCheckTests
{
    private static readonly IPAddress s_caller = IPAddress.Parse("10.0.0.1");

    [Theory]
    [InlineData("*.etcd.test", "", "pod.clients.test. m1.etcd.test.", true)]
    [InlineData("*.etcd.test", "", "pod.clients.test. m1.notetcd.test. etcd.test.", false)]
    [InlineData("*.etcd.test", "10.0.0.1 m1\tm1.etcd.test", "", true)]
    [InlineData("*.etcd.test", "10.0.0.1 m1\n::ffff:10.0.0.1 a.m1.etcd.test", "", true)]
    [InlineData("*.etcd.test", "10.0.0.1 m1 # m1.etcd.test\n10.0.0.11 m2.etcd.test", "", false)]
    [InlineData("*.etcd.test", "10.0.0.1 m1", "m1.etcd.test.", false)]
    [InlineData("0.0.0.0 :: missing.test forward.test", "", "", true)]
    [InlineData("0.0.0.0", "", "", false)]
    [InlineData("10.0.0.1", "", "", true)]
    [InlineData("", "", "", false)]
    [InlineData("forward.test", "", null, true)]
    public async Task Any_name_of_the_address_may_match_any_name_of_the_certificate(
        string certified, string hostsFile, string? records, bool isAccepted)
    {
        var notFound = new SocketException((int)SocketError.HostNotFound);
        var rule = new PeerAddressCheck
        {
            ReadHostsFile = address => ReverseLookup.InHostsFile(address, hostsFile.Split('\n')),

            // Without records, the name server never responds.
            QueryNames = (_, _) => records is null ? new TaskCompletionSource<IReadOnlyList<string>>().Task
                : Task.FromResult<IReadOnlyList<string>>(records.Split(' ', StringSplitOptions.RemoveEmptyEntries)),
            ResolveAddress = (_, _) => throw notFound,
            ResolveName = (name, cancellation) => name switch
            {
                "forward.test" or "" => Task.FromResult<IPAddress[]>([IPAddress.IPv6Loopback, s_caller]),
                _ when IPAddress.TryParse(name, out _) => HostLookup.FindAsync(name, cancellation),
                _ => throw notFound,
            },
        };

        string? error = await rule.GetValidationErrorAsync(
            new CallerCertificate("", [], certified.Split(' ')), s_caller.MapToIPv6(), CancellationToken.None);

        Assert.Equal(isAccepted ? null : $"tls: \"10.0.0.1\" does not match any of DNSNames [\"{certified}\"]", error);
    }
}
