using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>
/// Tests HashKV on a store that was restored with <c>--bump-revision --mark-compacted</c>. Such a restore writes a database row
/// with the new revision but no key (spec 05 §13.3). The expected hashes were recorded from etcd 3.5.30 after the same requests.
/// </summary>
public sealed class BumpedStoreTests
{
    /// <summary>The hashes are compared before and after each of several compactions.</summary>
    [Fact]
    public void HashKV_returns_the_same_hashes_as_etcd_after_a_revision_bump()
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        store.Put("a", "1");
        store.Put("b", "2");
        Delete(store, "a");
        store.JumpTo(104);
        Assert.Equal((104, 104), (store.Keyspace.Revision, store.Keyspace.CompactedRevision));
        Assert.Equal([(2811356613, 104), (2811356613, 104)], Hashes(store, 0, 104));

        store.Put("c", "3");
        store.Put("b", "4");
        Delete(store, "b");
        Assert.Equal([(2811356613, 104), (2436078089, 104), (4232666086, 104), (3384122492, 104), (3384122492, 104)],
            Hashes(store, 104, 105, 106, 107, 0));

        store.Compact(105);
        Assert.Equal([(2436078089, 104), (4232666086, 105), (3384122492, 105)], Hashes(store, 105, 106, 0));

        Delete(store, "c");
        store.Compact(108);
        Assert.Equal([(451812486, 105), (3050698592, 108)], Hashes(store, 108, 0));

        store.Put("d", "5");
        store.Compact(109);
        Assert.Equal([(2956799852, 108), (2956799852, 109)], Hashes(store, 109, 0));
        RangeResponse all = store.Read("\0", "\0");
        Assert.Equal((1, "d"), (all.Count, all.Kvs.Single().Key.ToStringUtf8()));
    }

    private static void Delete(TestStore store, string key) =>
        store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = TestStore.Bytes(key) });

    private static IEnumerable<(long Hash, long Compacted)> Hashes(TestStore store, params long[] revisions) =>
        revisions.Select(store.Keyspace.HashKv).Select(hash => ((long)hash.Hash, hash.CompactRevision));
}
