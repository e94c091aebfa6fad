using Quorate.Client;
using Quorate.Etcdctl.Commands;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

public sealed class MirrorProgressTests
{
    [Fact]
    public async Task A_revision_is_reached_when_no_change_up_to_it_is_left_to_write()
    {
        CancellationToken stop = TestContext.Current.CancellationToken;
        await using EtcdTestCluster cluster = await EtcdTestCluster.StartAsync();
        await using EtcdClient source = Patient.Client([.. cluster.Endpoints]);
        KeyRange range = KeyRange.Prefix("/a/");
        await source.PutAsync("/a/old", "2", cancellation: stop);
        MirrorProgress progress = await MirrorProgress.BeginAsync(source, range, 2);
        await using IAsyncEnumerator<IGrouping<long, WatchEvent>> changes = source
            .WatchAsync(range, new() { StartRevision = 3 }, stop)
            .SelectMany(batch => batch.Events.GroupBy(change => change.Pair.ModRevision)).GetAsyncEnumerator(stop);

        await source.PutAsync("/other", "3", cancellation: stop);
        await ExpectAsync(3);
        await source.DeleteAsync("/a/old", cancellation: stop);
        await ExpectAsync(3);
        await source.PutAsync("/a/new", "5", cancellation: stop);
        await ExpectAsync(3);
        await MirrorAsync(whileWriting: 3);

        // The range now looks as it did at revision 4, but the mirror still has to create and delete a key.
        await source.DeleteAsync("/a/new", cancellation: stop);
        await source.PutAsync("/other", "7", cancellation: stop);
        await progress.CheckAsync(stop);
        await MirrorAsync(whileWriting: 4);
        await MirrorAsync(whileWriting: 5);
        await ExpectAsync(7);

        async Task MirrorAsync(long whileWriting)
        {
            Assert.True(await changes.MoveNextAsync());
            await progress.TrackAsync(changes.Current, () => ExpectAsync(whileWriting));
        }

        async Task ExpectAsync(long revision)
        {
            await progress.CheckAsync(stop);
            await progress.CheckAsync(stop);
            Assert.Equal(revision, progress.Reached);
        }
    }
}
