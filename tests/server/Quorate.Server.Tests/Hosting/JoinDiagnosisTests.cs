using Quorate.Replication.Start.Joining;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Joining;
using Quorate.Server.Hosting.Network;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>What a joining member makes of a running member that it cannot call.</summary>
[LinuxOnly]
public sealed class JoinDiagnosisTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-join-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task Each_mistake_with_TLS_is_reported_as_a_wrong_flag()
    {
        using TestAuthority authority = new(_directory), other = new(_directory, "other");
        var place = Place.Find();
        authority.Sign("member", place.Address).Dispose();
        string cert = Path.Combine(_directory, "member.crt"), key = Path.Combine(_directory, "member.key");
        await using RunningServer server = await RunningServer.StartAsync(_directory, place, $"--cert-file={cert}",
            $"--key-file={key}", $"--trusted-ca-file={authority.CaFile}", $"--peer-cert-file={cert}", $"--peer-key-file={key}");

        Assert.Contains("signed by unknown authority", await DiagnoseAsync(place.ClientPort, other));
        Assert.Equal("remote error: tls: certificate required", await DiagnoseAsync(place.ClientPort, authority));
        Assert.Equal("this is not the client port of a member", await DiagnoseAsync(place.PeerPort, authority));

        async Task<string> DiagnoseAsync(int port, TestAuthority trusted)
        {
            var options = EtcdOptions.FromCommandLine([$"--join-cacert={trusted.CaFile}"], new Dictionary<string, string>());
            var network = new JoinNetwork(options.Join, [], new TlsSettingsFactory(options, server.Log.Log).Join,
                new OwnIdsExpectedByPeers(TimeProvider.System));
            return (await Assert.ThrowsAsync<JoinFlagException>(() => network.ListAsync(new($"https://{place.Address}:{port}"),
                isLinearizable: false, TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken))).Message;
        }
    }

    [Theory]
    [InlineData(true, "remote error: tls: certificate required")]
    [InlineData(false, "signed by unknown authority")]
    public async Task A_refusal_at_the_peer_port_by_either_side_needs_an_operator(bool trustsVoter, string cause)
    {
        using TestAuthority authority = new(_directory), other = new(_directory, "other");
        var place = Place.Find();
        authority.Sign("member", place.Address).Dispose();
        string url = $"http://{place.Address}:{place.ClientPort}";
        await using RunningServer voter = await RunningServer.StartAsync(_directory, place, $"--listen-client-urls={url}",
            $"--advertise-client-urls={url}", $"--peer-cert-file={_directory}/member.crt",
            $"--peer-key-file={_directory}/member.key", $"--peer-trusted-ca-file={authority.CaFile}");
        var own = Place.Find();
        string[] flags =
        [
            "--name=joiner", $"--data-dir={_directory}/joiner", $"--join={url}",
            $"--listen-client-urls=http://{own.Address}:{own.ClientPort}",
            $"--listen-peer-urls=http://{own.Address}:{own.PeerPort}",
            $"--peer-trusted-ca-file={(trustsVoter ? authority : other).CaFile}",
        ];
        var log = new RecordedLog();
        using var stop = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        Task joining = new EtcdServerStarter(EtcdOptions.FromCommandLine(flags, new Dictionary<string, string>()), log.Log)
            .RunAsync(stop.Token);

        await log.LineAsync("waiting for an operator, because TLS with the peer URLs of the voters fails", cause);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => joining);
    }
}
