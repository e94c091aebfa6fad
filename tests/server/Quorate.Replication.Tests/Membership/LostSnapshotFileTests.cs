using Quorate.Mvcc.Backing;
using Quorate.Replication.Tests.Members;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Tests.Membership;

/// <summary>Starts of a restored member whose .snap file is lost.</summary>
public sealed class LostSnapshotFileTests
{
    private readonly VirtualCluster _cluster = new("a");
    private readonly MemberOptions _options;
    private readonly string _snapshots;

    public LostSnapshotFileTests()
    {
        _options = _cluster[0].Options(joins: false);
        _snapshots = Path.GetDirectoryName(_options.DatabasePath)!;
        IFileSystem files = _options.Files;
        files.CreateDurableDirectory(_snapshots);
        Backend.Open(files, _options.DatabasePath).Dispose();
        RestoredMember.Write(files, _snapshots, _options.LogDirectory, 1,
            [new(1, [_cluster[0].PeerUrl], "a", [], false), new(2, ["http://10.0.0.2:2380"], "b", [], false)], 0, (_, _) => { });
        files.Delete($"{_snapshots}/0000000000000001-0000000000000002.snap");
    }

    [Fact]
    public void A_member_starts_if_its_database_lists_the_members_that_the_log_has_recorded()
    {
        _cluster[0].Start();

        Assert.Equal([1UL, 2UL], _cluster[0].Running.Cluster.Sorted.Select(member => member.Id));
    }

    /// <summary>The tools of etcd 3.4 leave the members of the old cluster in a restored database.</summary>
    [Fact]
    public void A_member_does_not_become_a_cluster_of_one_because_its_database_lists_only_itself()
    {
        using (Backend backend = Backend.Open(_options.Files, _options.DatabasePath))
        {
            backend.Delete(Buckets.Members, [.. "2"u8]);
            backend.Put(Buckets.Members, [.. "1"u8], new ClusterMember(1, [_cluster[0].PeerUrl], "a", ["http://a"], false).ToJson());
            backend.Commit();
        }

        BootstrapException error = Assert.Throws<BootstrapException>(() => _cluster[0].Start());

        Assert.Contains($"{_snapshots}/0000000000000001-0000000000000002.snap is missing", error.Message);
    }
}
