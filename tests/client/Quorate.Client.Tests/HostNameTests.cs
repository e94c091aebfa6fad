using System.Net;
using System.Net.Sockets;
using Grpc.Core;

namespace Quorate.Client.Tests;

/// <summary>Tests endpoints whose names have several addresses, change them, or cannot be resolved.</summary>
public sealed class HostNameTests
{
    private static readonly IPAddress s_first = IPAddress.Parse("127.44.0.1");
    private static readonly IPAddress s_second = IPAddress.Parse("127.44.0.2");
    private static readonly Task<IPAddress[]> s_silence = new TaskCompletionSource<IPAddress[]>().Task;

    private volatile Task<IPAddress[]> _response = Task.FromResult<IPAddress[]>([s_first]);

    [Fact]
    [LinuxOnly]
    public async Task Calls_are_spread_over_the_addresses_of_a_name()
    {
        await using TestMember one = await TestMember.StartAsync(), other = await TestMember.StartAsync();
        await using Relay first = At(one, s_first, 0), second = At(other, s_second, first.Port);
        _response = Task.FromResult<IPAddress[]>([s_first, s_second]);
        await using var client = new EtcdClient(Options($"member.test:{first.Port}"));
        Assert.Equal((2, 2), (await client.PutAsync("k", "v"), await client.PutAsync("k", "v")));
    }

    [Fact]
    [LinuxOnly]
    public async Task A_member_that_returns_at_a_new_address_is_found_by_the_next_dial()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using Relay before = At(member, s_first, 0), after = At(member, s_second, before.Port);
        await using var client = new EtcdClient(Options($"member.test:{before.Port}") with { WaitsForMember = true });
        await client.PutAsync("k", "v");
        _response = Task.FromResult<IPAddress[]>([s_second]);
        before.Cut();
        Assert.Equal((1, 1), (await client.CountAsync("k"), after.Connections));
    }

    [Theory]
    [LinuxOnly]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_last_known_address_is_dialed_while_the_name_server_is_down(bool isSilent)
    {
        await using TestMember member = await TestMember.StartAsync();
        await using Relay relay = At(member, s_first, 0);
        await using var client = new EtcdClient(Options($"member.test:{relay.Port}") with
        {
            AttemptDelay = TimeSpan.FromMilliseconds(10),
            WaitsForMember = true,
        });
        await client.PutAsync("k", "v");
        _response = isSilent ? s_silence : Task.FromException<IPAddress[]>(new SocketException((int)SocketError.TryAgain));
        relay.Cut();
        Task<long> count = client.CountAsync("k");
        await Eventually.HoldsAsync(() => relay.Connections > 5);
        relay.Reconnect();
        Assert.Equal(1, await count);
    }

    [Fact]
    [LinuxOnly]
    public async Task A_connection_survives_a_lookup_that_returns_only_the_other_IP_version()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using Relay relay = At(member, s_first, 0);
        using var log = new RecordingLogs();
        await using var client = new EtcdClient(Options($"member.test:{relay.Port}") with
        {
            AddressRefresh = TimeSpan.Zero,
            LoggerFactory = log,
        });
        await client.PutAsync("k", "v");
        _response = Task.FromResult<IPAddress[]>([s_second.MapToIPv6()]);
        await Eventually.HoldsAsync(async () => await client.CountAsync("k") == 1
            && log.Lines.Any(line => line.Contains("Endpoints are now", StringComparison.Ordinal)));
        Assert.Equal((3, 1), (await client.PutAsync("k", "v"), relay.Connections));
    }

    [Fact]
    public async Task A_name_that_DNS_does_not_answer_does_not_stop_the_other_endpoints()
    {
        await using TestMember member = await TestMember.StartAsync();
        _response = s_silence;
        await using var client = new EtcdClient(Options("a.test", member.Endpoint, "b.test") with { AttemptDelay = default });
        Assert.Equal(2, await client.PutAsync("k", "v"));
    }

    [Fact]
    public async Task The_call_timeout_covers_the_lookup_for_calls_and_streams()
    {
        _response = s_silence;
        await using var client = new EtcdClient(Options("a.test") with { CallTimeout = TimeSpan.FromMilliseconds(100) });
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        Assert.Equal((StatusCode.DeadlineExceeded, false), (error.Code, error.MayHaveHappened));
        Assert.True((await Assert.ThrowsAsync<EtcdException>(() => client.StartWatchAsync("k"))).IsTransient);
        Assert.True((await Assert.ThrowsAsync<EtcdException>(() => client.RenewLeaseAsync(1))).IsTransient);
        Assert.True((await Assert.ThrowsAsync<EtcdException>(() => client.OpenSnapshotAsync())).IsTransient);
    }

    [Fact]
    public async Task An_unknown_name_fails_a_call_with_the_error_of_the_lookup()
    {
        _response = Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound, "no such host"));
        await using var client = new EtcdClient(Options("a.test"));
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        Assert.Equal("no member can be reached: no such host", error.Detail);
    }

    private static Relay At(TestMember member, IPAddress address, int port) =>
        new(member.Endpoint, new IPEndPoint(address, port));

    private EtcdClientOptions Options(params string[] endpoints) =>
        BalancingTests.InOrder(endpoints) with { AddressRefresh = TimeSpan.FromDays(1), Lookup = (_, _) => _response };
}
