using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>Checks the test bed itself. If it lost a property, the scenarios would still pass, but prove less.</summary>
[Interop]
public sealed class TestBedTests
{
    [Fact]
    public async Task Names_have_several_addresses_and_follow_a_host_that_moves()
    {
        await using TestBed bed = await TestBed.CreateAsync();
        BedHost first = await bed.AddHostAsync("one", 10, isServer: true);
        BedHost second = await bed.AddHostAsync("two", 11, isServer: true);
        await bed.MoveAsync(second, 12);

        Assert.Equal("192.168.10.12 2001:db8::12", (await second.ShellAsync("hostname --all-ip-addresses")).Trim());
        Assert.Equal("192.168.10.12 2001:db8::12\n", await AddressesAsync("two"));
        Assert.Equal("192.168.10.10 192.168.10.12 2001:db8::10 2001:db8::12\n", await AddressesAsync(TestBed.ServiceName));
        Assert.Equal("127.0.1.1\n", await AddressesAsync("$(hostname)"));
        Assert.Matches(@"^\S+ +ip-12\.", await first.ShellAsync($"getent hosts {second.IPv4}"));
        Assert.Matches(@"^\S+ +ip-12\.", await first.ShellAsync($"getent hosts {second.IPv6}"));
        Assert.Empty(await first.ShellAsync("ip -4 route show default; ip -6 route show default"));

        Task<string> AddressesAsync(string name) => first.ShellAsync($"getent ahosts {name} | cut -d' ' -f1 | sort -u | xargs");
    }

    [Fact]
    public async Task A_failed_scenario_leaves_no_process_and_no_file()
    {
        string folder = "";
        string orphan = "";
        Exception error = await Assert.ThrowsAsync<InvalidOperationException>(() => Comparison.RunAsync(async (bed, _) =>
        {
            folder = bed.Folder;
            BedHost host = await bed.AddHostAsync("one", 10, isServer: true);
            orphan = (await host.ShellAsync("sleep 600 >/dev/null 2>&1 & echo $!")).Trim();
            throw new TimeoutException();
        }, Programs.Etcd));

        Assert.IsType<TimeoutException>(error.InnerException);
        Assert.False(Directory.Exists(folder));
        Assert.False(Directory.Exists($"/proc/{orphan}/root"));
    }

    [Fact]
    public void A_fault_on_Go_etcd_excuses_only_the_same_fault_of_another_projects_client() => Assert.Equal(
        ["on Quorate, new: 4", "on Quorate, ours: 5", "on Go etcd, ours: 2"],
        Comparison.Worse(
            [new("shared", false, "1"), new("ours", true, "2"), new("old", false, "")],
            [new("shared", false, "3"), new("new", false, "4"), new("ours", true, "5")]));
}
