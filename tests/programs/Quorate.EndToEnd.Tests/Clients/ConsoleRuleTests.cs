using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>Tests the rules that hold for all pages of the web console.</summary>
public sealed class ConsoleRuleTests
{
    [Fact]
    [Interop]
    public Task Pages_write_only_what_was_asked_and_say_what_is_pending_or_stale() => RunAsync(Programs.Etcd,
        "showingAddsNobody", "leasesStay", "pendingWrites", "overdueMembers", "rewoundCluster", "localTimes", "longLists",
        "oldComparison", "jsonWarnings", "unrecordedRoot", "emptyKey", "sameValue", "surprisingNames", "memberWarnings",
        "hostReturns", "retryAndTyping", "lateMembers", "scrollStays");

    [Fact]
    [Interop]
    public Task Every_kind_of_plan_has_a_way_back_that_lasts_and_is_whole() => RunAsync(Programs.Etcd,
        "enableAuthentication member", "everyWayBack", "changeBetweenRuns", "lastingWayBack", "changesBehindTheCut");

    [Fact]
    [Interop]
    public async Task Every_page_is_marked_while_its_member_hangs_or_lacks_a_quorum_and_recovers_by_itself()
    {
        await ConsoleBrowser.RequireAsync();
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        int[] processes = [.. cluster.Members.Select(member => member.Program!.Id)];
        await ConsoleBrowser.RunAsync(cluster.Members[0].Host.ClientUrl,
            [$"frozenMember {processes[2]}", $"everyOutage {string.Join(' ', processes)}"]);
    }

    [Fact]
    [Interop]
    public Task A_member_offers_each_user_only_what_that_user_may_do() => RunAsync(Programs.Etcd,
        "enableAuthentication member", "everyRole quorate", "demotion", "adjoiningPermissions", "lockTable", "logOut",
        "cancelledLogin");

    /// <summary>Go etcd has no observers, and some of its releases tell their status only to root.</summary>
    [Fact]
    [Interop]
    public Task Etcdctl_offers_each_user_of_Go_etcd_only_what_that_user_may_do() => RunAsync(GoEtcd.Newest.Etcd,
        "enableAuthentication etcdctl", "everyRole go sizes members maintenance", "demotion", "adjoiningPermissions");

    [Theory]
    [Interop]
    [InlineData("member", "quorate")]
    [InlineData("etcdctl", "quorate")]
    [InlineData("etcdctl", "go")]
    public Task A_reserved_role_gets_its_actions_or_learns_why_Go_etcd_gives_it_none(string host, string kind) =>
        RunAsync(kind == "go" ? GoEtcd.Newest.Etcd : Programs.Etcd, $"enableAuthentication {host}", $"reservedRoles {kind}");

    private static async Task RunAsync(string program, params string[] scenarios)
    {
        await ConsoleBrowser.RequireAsync();
        await using TestCluster cluster = await TestCluster.StartAsync([program], "--bcrypt-cost=4");
        await ConsoleBrowser.RunAsync(cluster.Members[0].Host.ClientUrl, scenarios);
    }
}
