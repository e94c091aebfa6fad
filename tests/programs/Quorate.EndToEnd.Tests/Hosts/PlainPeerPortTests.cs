using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>A member with --join and TLS for clients, but no peer flags, on a host that others can reach.</summary>
[Interop]
public sealed class PlainPeerPortTests
{
    [Fact]
    public async Task A_new_member_is_refused_and_one_with_data_is_reported()
    {
        await using TestBed bed = await TestBed.CreateAsync();
        BedHost host = await bed.AddHostAsync("m1", 10);
        string[] member = [Programs.Etcd, "--name=m1", $"--join={host.IPv4}", "--auto-tls", "--join-insecure-skip-tls-verify"];
        string[] ctl = [Programs.Etcdctl, $"--endpoints=https://{host.IPv4}:2379", "--insecure-skip-tls-verify"];
        string remedy = $"--listen-peer-urls=http://{host.IPv4}:2380";

        RunningProgram refused = host.Start(member);
        Assert.Equal(1, await refused.ExitAsync());
        Assert.Contains(remedy, refused.Output);

        RunningProgram intended = host.Start([.. member, remedy]);
        await host.RetryAsync([.. ctl, "cluster", "init"]);
        await host.RetryAsync([.. ctl, "put", "key", "value"]);
        Assert.DoesNotContain(remedy, (await host.RunAsync([.. ctl, "member", "status"])).Output);
        await intended.StopAsync();

        host.Start(member);
        Assert.Equal("key\nvalue\n", await host.RetryAsync([.. ctl, "get", "key"]));
        Assert.Contains(remedy, (await host.RunAsync([.. ctl, "member", "status"])).Output);
    }
}
