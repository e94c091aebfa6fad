using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>
/// When etcd's gRPC proxy adds a client to a shared watch, the create response has the current revision plus one. The next
/// response can have a lower revision, which the client must not mistake for a restore from a backup.
/// </summary>
public sealed class WatchHistoryTests : MemberTests
{
    [Fact]
    public async Task A_response_one_revision_behind_the_watch_create_response_is_not_mistaken_for_a_cluster_restore()
    {
        long now = await Etcd.PutAsync("k", "v");
        WatchHistory history = await ConfirmAsync(KeyRange.Prefix("k"), now + 1);
        Assert.False(await history.IsReplacedAsync(new ResponseHeader { Revision = now }, default));
    }

    [Fact]
    public async Task A_watch_on_one_key_resumes_after_a_compaction_if_the_key_is_unchanged_even_if_the_client_never_read_it()
    {
        long now = await Etcd.PutAsync("k", "v");
        WatchHistory history = await ConfirmAsync("k", now + 1);
        await Etcd.PutAsync("other", "");
        long compacted = await Etcd.PutAsync("other", "");
        await Etcd.CompactAsync(compacted);
        Assert.Equal(compacted + 1, await history.SkipCompactionAsync(now + 1, compacted, default));
    }

    private async Task<WatchHistory> ConfirmAsync(KeyRange range, long revision)
    {
        var history = new WatchHistory(Etcd, range);
        var confirmation = new WatchResponse { Created = true, Header = new ResponseHeader { Revision = revision } };
        Assert.False(await history.IsReplacedAsync(confirmation.Header, default));
        history.Record(confirmation);
        return history;
    }
}
