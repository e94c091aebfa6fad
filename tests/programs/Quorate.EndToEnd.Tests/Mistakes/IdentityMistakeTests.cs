using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mistakes;

/// <summary>Mistakes with which a member takes the wrong identity, or founds the wrong cluster.</summary>
public sealed class IdentityMistakeTests
{
    [Fact]
    public async Task A_store_from_an_earlier_start_is_given_up_and_not_the_one_with_the_keys()
    {
        await using var mistake = new Mistake("The new member has an empty store from an earlier start");
        ClusterMember holder = mistake.Add("m1");
        await mistake.FoundAsync();
        ClusterMember newcomer = mistake.Add("m2");
        newcomer.Start(newcomer.PeerEntry);
        await mistake.CtlOf(newcomer).UntilAsync(_ => true, "get", "key");
        await newcomer.Program!.StopAsync();
        string printed = await mistake.CtlOf(holder).RunAsync("member", "add", "m2", $"--peer-urls={newcomer.Host.PeerUrl}");
        newcomer.Start(mistake.Cluster.InitialCluster, "existing");

        string remedy = await mistake.LoggedByAsync(holder);

        Assert.Matches($"the server at {newcomer.Host.PeerUrl} has never stored a key.* Stop that server, move its data "
            + "directory away, and start it with --initial-cluster-state=existing", remedy);
        await newcomer.Program!.StopAsync();
        newcomer.Join(printed);
        await mistake.AssertMendedAsync();
    }

    [Fact]
    public async Task A_copied_name_is_changed_and_the_namesake_stays()
    {
        await using var mistake = new Mistake("The new member has a copied name");
        ClusterMember first = mistake.Add("m1");
        mistake.Add("m2");
        await mistake.FoundAsync();
        await mistake.Cluster.HealthyAsync();
        ClusterMember copy = mistake.Add("m3");
        await mistake.CtlOf(first).UntilAsync(_ => true, "member", "add", "m3", $"--peer-urls={copy.Host.PeerUrl}");
        copy.ExtraArguments.Add("--name=m2");
        copy.Start(mistake.Cluster.InitialCluster, "existing");

        string remedy = (await copy.FailureAsync())["remedy"];

        mistake.AssertShownIn(remedy);
        copy.ExtraArguments.Add(Assert.Single(Remedies.Quoted(remedy)));
        copy.Restart();
        await mistake.AssertMendedAsync();
    }

    [Fact]
    public async Task Members_with_different_tokens_start_again_with_one()
    {
        await using var mistake = new Mistake("The founding members have different tokens");
        ClusterMember[] members = [mistake.Add("m1"), mistake.Add("m2")];
        foreach (ClusterMember member in members)
        {
            member.ExtraArguments.Add($"--initial-cluster-token={member.Name}");
            member.Start(mistake.Cluster.InitialCluster);
        }

        await StartAgainAsAdvisedAsync(mistake, members);
    }

    [Fact]
    public async Task Members_with_different_lists_start_again_with_one()
    {
        await using var mistake = new Mistake("The founding members have different lists");
        ClusterMember[] members = [mistake.Add("m1"), mistake.Add("m2")];
        members[0].Start(mistake.Cluster.InitialCluster);
        members[1].Start($"{mistake.Cluster.InitialCluster},m3={Host.Loopback().PeerUrl}");

        await StartAgainAsAdvisedAsync(mistake, members);
    }

    private static async Task StartAgainAsAdvisedAsync(Mistake mistake, ClusterMember[] members)
    {
        foreach (ClusterMember member in members)
        {
            Assert.EndsWith($"move {member.DataDirectory} away, and start it with the same --initial-cluster and "
                + "--initial-cluster-token as all other members", await mistake.LoggedByAsync(member));
        }

        foreach (ClusterMember member in members)
        {
            await member.KillAsync();
            member.Wipe();
            member.ExtraArguments.Clear();
            member.Start(mistake.Cluster.InitialCluster);
        }

        await mistake.AssertMendedAsync();
    }
}
