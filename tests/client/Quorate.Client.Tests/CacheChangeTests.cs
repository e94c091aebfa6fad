namespace Quorate.Client.Tests;

/// <summary>What a reader of a cache has to visit in order to follow it.</summary>
public sealed class CacheChangeTests
{
    [Fact]
    public void A_reader_that_skips_views_stays_exact_and_visits_about_as_many_keys_as_have_changed()
    {
        const int Changes = 5000;
        var random = new Random(1);
        var view = new CacheView(1, CacheView.Empty);
        CacheView? read = null;
        Dictionary<EtcdBytes, EtcdPair?> copy = [];
        int visited = 0;
        for (long revision = 2; revision < Changes; revision++)
        {
            EtcdPair pair = EtcdModelFactory.EtcdPair($"{random.Next(500)}", "", revision, revision);
            view = view.With(new WatchBatch(revision, [new WatchEvent(random.Next(4) == 0, pair, null)]));
            if (random.Next(3) == 0)
            {
                foreach ((EtcdBytes key, EtcdPair? now) in view.ChangesSince(read))
                {
                    copy[key] = now;
                    visited++;
                }

                read = view;
                Assert.Equal(view.Pairs.ToList(),
                    copy.Values.OfType<EtcdPair>().OrderBy(each => each.KeyText, StringComparer.Ordinal));
            }
        }

        Assert.InRange(visited, 0, 3 * Changes);
    }
}
