using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>
/// When etcd's gRPC proxy adds a client to a shared watch, the create response has the current revision plus one. The next
/// response can have a lower revision. The client must not conclude from this that the cluster was restored from a backup.
/// </summary>
public sealed class WatchResumeCheckTests : MemberTests
{
    /// <summary>The watch's create response has revision N + 1, and the next response has revision N.</summary>
    [Fact]
    public async Task A_watch_does_not_assume_a_cluster_restore_if_the_header_revision_drops_by_one_after_watch_creation()
    {
        long now = await Etcd.PutAsync("k", "v");
        WatchResumeCheck history = await ConfirmAsync(KeyRange.Prefix("k"), now + 1);
        Assert.False(await history.IsReplacedAsync(new ResponseHeader { Revision = now }, default));
    }

    /// <summary>
    /// The client has never read the watched key. After the compaction, it must still find out that the key is unchanged.
    /// </summary>
    [Fact]
    public async Task A_watch_on_one_key_resumes_after_a_compaction_if_the_key_is_unchanged()
    {
        long now = await Etcd.PutAsync("k", "v");
        WatchResumeCheck history = await ConfirmAsync("k", now + 1);
        await Etcd.PutAsync("other", "");
        long compacted = await Etcd.PutAsync("other", "");
        await Etcd.CompactAsync(compacted);
        Assert.Equal(compacted + 1, await history.SkipCompactionAsync(now + 1, compacted, default));
    }

    private async Task<WatchResumeCheck> ConfirmAsync(KeyRange range, long revision)
    {
        var history = new WatchResumeCheck(Etcd, range);
        var confirmation = new WatchResponse { Created = true, Header = new ResponseHeader { Revision = revision } };
        Assert.False(await history.IsReplacedAsync(confirmation.Header, default));
        history.Record(confirmation);
        return history;
    }
}
