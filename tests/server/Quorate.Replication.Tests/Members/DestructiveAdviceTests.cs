using Quorate.Server.Replication;

namespace Quorate.Replication.Tests.Members;

/// <summary>Advice to remove a member, or to give up a data directory, needs the proof that nothing is lost.</summary>
public sealed class DestructiveAdviceTests
{
    private VirtualCluster _cluster = VirtualCluster.Started("a");

    [Theory]
    [InlineData(false, false, "Stop that server, move its data directory away")]
    [InlineData(true, false, "keep both data directories")]
    [InlineData(false, true, "keep both data directories")]
    public void A_member_with_keys_tells_only_a_blank_newcomer_to_start_again(bool hasKeys, bool runsGo, string remedy)
    {
        _cluster.Put(_cluster[0], "key", "value");
        VirtualMember newcomer = _cluster.AddMachine("b");
        newcomer.Adjust = options => options with { InitialCluster = [("b", [newcomer.PeerUrl])] };
        newcomer.ImitatesGo = runsGo;
        newcomer.Start();
        _cluster.Until(() => newcomer.Running.IsReady);
        if (hasKeys)
        {
            _cluster.Put(newcomer, "other", "value");
        }

        _cluster.Wait(_cluster[0].Running.AddMemberAsync([newcomer.PeerUrl], isLearner: false, default));
        _cluster.RunFor(TimeSpan.FromSeconds(20));

        Assert.Contains(remedy, _cluster[0].Lines.Last(line => line.Contains("cluster ID mismatch")));
        Assert.DoesNotContain(_cluster[0].Lines, line => line.Contains("/data away"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_corrected_list_leads_to_a_new_start_only_if_the_cluster_has_never_formed(bool hasFormed)
    {
        _cluster = hasFormed ? VirtualCluster.Started("a", "b") : new VirtualCluster("a", "b");
        VirtualMember first = _cluster[0];
        if (hasFormed)
        {
            _cluster.Put(first, "key", "value");
            _cluster[1].Stop();
        }
        else
        {
            first.Start();
            _cluster.RunFor(TimeSpan.FromSeconds(3));
        }

        first.Stop();
        _cluster.InitialCluster = [("a", [first.PeerUrl]), ("b", ["http://10.0.0.9:2380"])];
        first.Start();
        _cluster.RunFor(TimeSpan.FromSeconds(20));

        string advice = first.Lines.Last(line => line.Contains("reaches no majority"));
        Assert.Contains(hasFormed ? "start these members" : "Stop it, move /data away", advice);
    }

    [Fact]
    public void A_member_is_not_blank_while_its_log_has_a_write_that_it_has_not_applied()
    {
        _cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember follower = _cluster.Machines.First(machine => machine != _cluster.Leader);
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.True(follower.Running.Report.IsBlank);

        follower.MayRun = loop => loop != "applier";
        _cluster.Put(_cluster.Leader, "key", "value");
        _cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.Equal((1, false), (follower.Running.Keyspace.Revision, follower.Running.Report.IsBlank));
    }

    [Theory]
    [InlineData(true, true, true, "which is running. Give this member a --name")]
    [InlineData(true, true, false, "which is running. Give this member a --name")]
    [InlineData(true, false, true, "which is running. Give this member a --name")]
    [InlineData(false, false, true, "but this member advertises")]
    public void Copied_flags_never_lead_to_the_removal_of_their_owner(bool ownerRuns, bool copiesUrl, bool joins, string remedy)
    {
        _cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember owner = _cluster[1], copy = _cluster.AddMachine("d");
        copy.Adjust = options => options with
        {
            Name = owner.Name,
            PeerUrls = copiesUrl ? [owner.PeerUrl] : options.PeerUrls,
            InitialCluster = [.. options.InitialCluster.SkipLast(1)],
        };
        if (!ownerRuns)
        {
            owner.Stop();
        }

        string advice = Assert.Throws<BootstrapException>(() => copy.Start(joins)).Advice!;

        Assert.Contains(remedy, advice);
        Assert.DoesNotContain("remove", advice);
    }
}
